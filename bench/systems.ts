// Starts bramble and etcd clusters on loopback, with real disks.

import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { randomFreePorts } from '../lab/local/ports.ts';
import { localServers, serverArguments } from '../lab/local/servers.ts';
import { connectWithCounters } from './client.ts';
import { Cluster } from './cluster.ts';
import { ETCD_SERVER } from './etcd.ts';
import type { Program } from './processes.ts';
import type { SystemName } from './results.ts';
import { SEPARATE_SYNCS, withSlowSyncs } from './slow-syncs.ts';

const SOURCE_ENTRY = fileURLToPath(new URL('../bin/main.js', import.meta.url));

export interface SystemOptions {
  /** The delay added to each sync. */
  readonly syncMs?: number;
  /** For bramble: the single binary. Without it the servers run from source. */
  readonly binary?: string;
  /** For bramble: the cluster's size. */
  readonly servers?: number;
  /** For bramble from source. */
  readonly nodeFlags?: readonly string[];
}

export function startSystem(name: SystemName, folder: string, options: SystemOptions = {}): Promise<Cluster> {
  mkdirSync(folder, { recursive: true });
  return name === 'bramble' ? startBramble(folder, options) : startEtcd(name, folder, options);
}

async function startBramble(folder: string, options: SystemOptions): Promise<Cluster> {
  const { binary, servers: count = 3, syncMs = 0 } = options;
  // Slow syncs need a preloaded module, which the single binary does not accept.
  const nodeFlags = [...(options.nodeFlags ?? []), ...(syncMs === 0 ? [] : ['--import', SEPARATE_SYNCS])];
  const command = (...args: string[]): Program =>
    binary === undefined || nodeFlags.length > 0
      ? { command: process.execPath, args: [...nodeFlags, SOURCE_ENTRY, ...args] }
      : { command: binary, args };
  const peers = localServers(folder, await randomFreePorts(count));
  const servers = peers.map(({ address }) => address);
  const clusterKey = join(folder, 'cluster.key');
  const keyFile = join(folder, 'client.key');
  for (const step of [
    command('key', 'new', clusterKey),
    command('key', 'derive', clusterKey, keyFile, '--role', 'client'),
  ]) {
    execFileSync(step.command, step.args, { stdio: 'pipe' });
  }
  const server = (index: number): Program => {
    const program = command(...serverArguments(peers[index]!, peers), '--key-file', clusterKey);
    return syncMs === 0 ? program : withSlowSyncs(program, syncMs);
  };
  const findLeader = async (): Promise<number> => {
    const { client } = await connectWithCounters(servers, keyFile, 3_000);
    try {
      const { leader, members } = await client.status();
      const isHealthy =
        members.length === count && members.every(({ voter, reachable }) => voter && reachable);
      return leader === null || !isHealthy ? -1 : Number(leader.slice(1)) - 1;
    } finally {
      await client.close();
    }
  };
  return Cluster.start({
    name: 'bramble',
    target: { servers, keyFile, tls: false },
    server,
    command,
    findLeader,
  });
}

/** With TLS, etcd generates self-signed certificates and encrypts both client and peer traffic, as bramble does. */
async function startEtcd(name: SystemName, folder: string, { syncMs = 0 }: SystemOptions): Promise<Cluster> {
  const tls = name === 'etcd with TLS';
  const addresses = (await randomFreePorts(9)).map((port) => `127.0.0.1:${port}`);
  const url = (index: number): string => `${tls ? 'https' : 'http'}://${addresses[index]}`;
  const metricsUrl = (index: number): string => `http://${addresses[index + 6]}`;
  const server = (index: number): Program => {
    const flags = {
      name: `e${index}`,
      'data-dir': join(folder, `e${index}`),
      'listen-client-urls': url(index),
      'advertise-client-urls': url(index),
      'listen-peer-urls': url(index + 3),
      'initial-advertise-peer-urls': url(index + 3),
      'initial-cluster': [0, 1, 2].map((member) => `e${member}=${url(member + 3)}`).join(','),
      'listen-metrics-urls': metricsUrl(index),
      'auto-tls': tls,
      'peer-auto-tls': tls,
      'log-level': 'error',
    };
    const program = {
      command: ETCD_SERVER,
      args: Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`),
    };
    return syncMs === 0 ? program : withSlowSyncs(program, syncMs);
  };
  const findLeader = async (): Promise<number> => {
    const pages = await Promise.all(
      [0, 1, 2].map(async (index) => (await fetch(`${metricsUrl(index)}/metrics`)).text()),
    );
    return pages.findIndex((page) => /^etcd_server_is_leader 1$/m.test(page));
  };
  const target = { servers: addresses.slice(0, 3), keyFile: null, tls };
  return Cluster.start({ name, target, server, command: null, findLeader });
}
