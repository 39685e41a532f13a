// What a whole node costs while idle: a server, an agent, a gateway, and a virtual address with a health check.

import type { ChildProcess } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster } from './cluster.ts';
import { VIRTUAL_ADDRESS } from './network.ts';
import { type ProcessTime, readProcesses, totalCpuSeconds, treeOf } from './process-tree.ts';
import { readUsage, start, stderrTail, stop } from './processes.ts';
import type { Sample } from './results.ts';

const AGENT_PORT = 7_710;
const GATEWAY = '127.0.0.1:7780';

function startDaemons(cluster: Cluster, index: number, folder: string): ChildProcess[] {
  const { network, target } = cluster;
  const servers = ['--servers', target.servers.join()];
  const agents = target.servers.map((_, other) => `${network.host(other)}:${AGENT_PORT}`);
  const agent = [
    ...[
      '--node',
      `n${index + 1}`,
      '--server',
      target.servers[index] as string,
      '--data',
      join(folder, `agent${index}`),
    ],
    ...['--listen', agents[index] as string, '--agents', agents.join(), '--gateway', `http://${GATEWAY}`],
  ];
  return [
    cluster.command('gateway', ...servers, '--listen', GATEWAY, '--open'),
    cluster.command('agent', ...agent),
    cluster.command(
      'vip',
      VIRTUAL_ADDRESS,
      ...servers,
      '--client-name',
      `n${index + 1}`,
      '--check',
      '/bin/true',
    ),
  ].map((program) => start(network.on(index, program)));
}

export async function measureNodeCost(
  cluster: Cluster,
  folder: string,
  { settleSeconds, seconds, rounds }: Readonly<Record<'settleSeconds' | 'seconds' | 'rounds', number>>,
): Promise<Sample[]> {
  const daemons = cluster.members.map((_, index) => startDaemons(cluster, index, folder));
  const readNodes = () => {
    const processes = readProcesses();
    const nodes = cluster.members.map((member, index) => [member, ...(daemons[index] ?? [])]);
    const ended = nodes.flat().find(({ exitCode, signalCode }) => exitCode !== null || signalCode !== null);
    if (ended !== undefined) throw new Error(`a daemon exited: ${stderrTail(ended)}`);
    return nodes.map((node) => node.flatMap(({ pid }) => treeOf(pid, processes)));
  };
  try {
    await sleep(settleSeconds * 1_000);
    return await sampleNodes(readNodes, { seconds, rounds });
  } finally {
    await Promise.all(daemons.flat().map((daemon) => stop(daemon, 'SIGTERM')));
  }
}

/** Each round gives the mean CPU use of the nodes, and the memory of the largest. */
export async function sampleNodes(
  readNodes: () => ProcessTime[][],
  { seconds, rounds }: Readonly<Record<'seconds' | 'rounds', number>>,
): Promise<Sample[]> {
  const samples: Sample[] = [];
  while (samples.length < rounds) {
    const [before, startedAt] = [readNodes(), performance.now()];
    await sleep(seconds * 1_000);
    const after = readNodes();
    const cpuSeconds = totalCpuSeconds(after.flat()) - totalCpuSeconds(before.flat());
    const privateBytes = after.map((node) => node.reduce((sum, each) => sum + privateBytesOf(each), 0));
    samples.push({
      nodePercent: (100_000 * cpuSeconds) / (performance.now() - startedAt) / after.length,
      privateMebibytes: Math.max(...privateBytes) / 1_048_576,
    });
  }
  return samples;
}

function privateBytesOf(process: { readonly pid: number }): number {
  try {
    return readUsage(process).privateBytes;
  } catch {
    // A health check has ended meanwhile.
    return 0;
  }
}
