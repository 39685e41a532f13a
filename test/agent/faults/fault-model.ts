// What a set of kernel faults must look like in the agents' lists, in their metrics and to probe traffic, and what it
// does look like. Both are sorted lines, so that a difference reads well.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { KernelNetwork } from '../../support/kernel-network.ts';

export const DELAY_MS = 200;

/** One entry of an agent's list. Loss and duplication hit every datagram, so one probe shows them. */
export interface Part {
  readonly cluster: KernelNetwork;
  readonly kind: 'partition' | 'loss' | 'delay' | 'duplicate';
  readonly node: number;
  readonly peer: number | null;
  readonly direction: 'in' | 'out' | 'both';
}

export function actsOn({ node, peer, direction }: Part, from: number, to: number): boolean {
  const isOut = direction !== 'in' && node === from && (peer ?? to) === to;
  return isOut || (direction !== 'out' && node === to && (peer ?? from) === from);
}

/** Each direction between two servers, once for each address of the receiver. */
export function linksOf(cluster: KernelNetwork) {
  const { nodes, port } = cluster.options;
  const pairs = nodes.flatMap((from) => nodes.filter((to) => to !== from).map((to) => ({ from, to })));
  return pairs.flatMap(({ from, to }) => {
    const ends = { sender: cluster.namespaceOf(from), receiver: cluster.namespaceOf(to) };
    return cluster
      .hostsOf(to)
      .map((host) => ({ ...ends, from, to, host, port, name: `${port} n${from} to ${host}` }));
  });
}

const peerOf = ({ peer }: Part): string => (peer === null ? 'all' : `n${peer}`);
const placeOf = ({ cluster, node }: Pick<Part, 'cluster' | 'node'>): string =>
  `${cluster.options.port} n${node}`;
const labelsOf = (part: Part): string => `${part.kind} ${peerOf(part)} ${part.direction}`;
const activeLine = (part: Part): string => `${placeOf(part)} active ${labelsOf(part)} 1`;

function metricLines(part: Part): string[] {
  const towards = (name: string, value: number) => `${placeOf(part)} ${name} ${peerOf(part)} ${value}`;
  if (part.direction === 'in' || part.kind === 'duplicate') return [activeLine(part)];
  return [
    activeLine(part),
    part.kind === 'delay' ? towards('delay_seconds', DELAY_MS / 1_000) : towards('loss_ratio', 1),
  ];
}

/** On `blockedNode`, another program owns the root qdisc, so faults are listed there but have no effect. */
export function expectedLines(
  clusters: readonly KernelNetwork[],
  parts: readonly Part[],
  blockedNode: number | null,
): string[] {
  const effective = parts.filter(({ node }) => node !== blockedNode);
  const traffic = clusters.flatMap((cluster) =>
    linksOf(cluster).map(({ from, to, name }) => {
      const has = (kind: Part['kind']): boolean =>
        effective.some((part) => part.cluster === cluster && part.kind === kind && actsOn(part, from, to));
      const copies = has('partition') || has('loss') ? 0 : has('duplicate') ? 2 : 1;
      return `${name}: ${Array(copies).fill(has('delay') ? 'late' : 'prompt')}`;
    }),
  );
  const listed = parts.map(
    (part) => `${placeOf(part)} ${effective.includes(part) ? 'listed' : 'idle'} ${labelsOf(part)}`,
  );
  return [...listed, ...new Set(effective.flatMap(metricLines)), ...traffic].sort();
}

/** `prefix` runs a command where the faults act, if that is not this machine. */
export async function observedLines(
  clusters: readonly KernelNetwork[],
  prefix: readonly string[] = [],
): Promise<string[]> {
  const reports = await Promise.all(
    clusters.flatMap((cluster) => cluster.options.agents.map((node) => reportedLines(cluster, node))),
  );
  const links = clusters.flatMap(linksOf);
  const probe = [...prefix, 'python3', '-S', join(import.meta.dirname, 'probe.py'), String(DELAY_MS)];
  const probing = promisify(execFile)('env', probe);
  probing.child.stdin?.end(JSON.stringify(links));
  const arrivals = JSON.parse((await probing).stdout) as string[][];
  return [...reports.flat(), ...links.map(({ name }, index) => `${name}: ${arrivals[index]}`)].sort();
}

async function reportedLines(cluster: KernelNetwork, node: number): Promise<string[]> {
  const listed = (await cluster.faults(node)).map(
    ({ idle, kind, peer, direction }) => `${idle ? 'idle' : 'listed'} ${kind} ${peer ?? 'all'} ${direction}`,
  );
  const samples = (await cluster.metrics(node)).matchAll(
    /^bramble_fault_(active|delay_seconds|loss_ratio)(\S+) (?!0$)(.+)$/gm,
  );
  const exported = [...samples].map(
    ([, name, labels, value]) =>
      `${name} ${labels?.match(/(?<=(?:kind|peer|direction)=")\w+/g)?.join(' ')} ${value}`,
  );
  return [...listed, ...exported].map((line) => `${placeOf({ cluster, node })} ${line}`);
}
