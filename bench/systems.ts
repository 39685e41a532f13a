// Starts bramble, etcd and NATS clusters, with real disks.

import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { identityOfCheckout } from '../deploy/build/identity.ts';
import { randomFreePorts } from '../lab/local/ports.ts';
import { localServers, serverArguments } from '../lab/local/servers.ts';
import { ETCD, NATS } from './baselines.ts';
import { connectWithCounters } from './client.ts';
import { Cluster } from './cluster.ts';
import { Disk, type DiskOptions } from './disks.ts';
import { LOOPBACK, type Network } from './network.ts';
import type { Program } from './processes.ts';
import type { SystemName } from './results.ts';
import { SEPARATE_SYNCS, withSlowSyncs } from './slow-syncs.ts';
import { brambleSyncs, etcdSyncs } from './syncs.ts';

const SOURCE_ENTRY = fileURLToPath(new URL('../bin/main.js', import.meta.url));

export interface SystemOptions {
  /** Loopback by default. */
  readonly network?: Network;
  /** The delay added to each sync. */
  readonly syncMs?: number;
  /** Gives each server a disk of its own. */
  readonly disk?: DiskOptions;
  /** For bramble: the single binary. Without it the servers run from source. */
  readonly binary?: string;
  /** For bramble: the cluster's size. */
  readonly servers?: number;
  /** For bramble from source. */
  readonly nodeFlags?: readonly string[];
}

/** The benchmark measures the program as it is shipped. A server that runs from source needs more memory. */
export async function buildBinary(): Promise<string> {
  const { builtProgram } = await import('../deploy/build/program.ts');
  const target = process.arch === 'arm64' ? 'linux-arm64' : 'linux-x64';
  // Without the commit, the cached binary stays valid until the code changes.
  return builtProgram(target, { ...identityOfCheckout(), commit: '' });
}

export async function startSystem(
  name: SystemName,
  folder: string,
  options: SystemOptions = {},
): Promise<Cluster> {
  mkdirSync(folder, { recursive: true });
  const { disk, servers = 3 } = options;
  const disks =
    disk === undefined ? [] : await Promise.all(Array.from({ length: servers }, () => Disk.create(disk)));
  const places: Places = { folder, disks, dataFolder: (index, id) => join(disks[index]?.path ?? folder, id) };
  if (name === 'NATS') return startNats(places, options);
  return name === 'bramble' ? startBramble(places, options) : startEtcd(name, places, options);
}

/** Where a cluster keeps its files. */
interface Places {
  /** For keys and configuration. */
  readonly folder: string;
  readonly disks: readonly Disk[];
  dataFolder(index: number, id: string): string;
}

async function startBramble({ folder, disks, dataFolder }: Places, options: SystemOptions): Promise<Cluster> {
  const { binary, servers: count = 3, syncMs = 0, network = LOOPBACK } = options;
  // Slow syncs need a preloaded module, which the single binary does not accept.
  const nodeFlags = [...(options.nodeFlags ?? []), ...(syncMs === 0 ? [] : ['--import', SEPARATE_SYNCS])];
  const command = (...args: string[]): Program =>
    binary === undefined || nodeFlags.length > 0
      ? { command: process.execPath, args: [...nodeFlags, SOURCE_ENTRY, ...args] }
      : { command: binary, args };
  const peers = localServers(folder, await randomFreePorts(count)).map((peer, index) => {
    const address = peer.address.replace('127.0.0.1', network.host(index));
    return { ...peer, address, listen: address, dataDir: dataFolder(index, peer.id) };
  });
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
  const readStatus = async () => {
    const { client } = await connectWithCounters(servers, keyFile, 3_000);
    return client.status().finally(() => client.close());
  };
  const findLeader = async (): Promise<number> => {
    const { leader, members } = await readStatus();
    const isHealthy = members.length === count && members.every(({ voter, reachable }) => voter && reachable);
    return leader === null || !isHealthy ? -1 : Number(leader.slice(1)) - 1;
  };
  const readSyncs = async () => {
    const { servers: found } = await readStatus();
    return servers.map((wanted) => {
      const status = found.find(({ address }) => address === wanted)?.status;
      if (!status) throw new Error(`${wanted} did not report its status`);
      return brambleSyncs(status.metrics);
    });
  };
  return Cluster.start({
    name: 'bramble',
    network,
    disks,
    target: { servers, keyFile, tls: false },
    server,
    command,
    findLeader,
    readSyncs,
  });
}

/** The servers' addresses for clients, then those for peers, then those for monitoring. */
async function threeAddressesEach(network: Network): Promise<string[]> {
  return (await randomFreePorts(9)).map((port, index) => `${network.host(index % 3)}:${port}`);
}

/** With TLS, etcd generates self-signed certificates and encrypts both client and peer traffic, as bramble does. */
async function startEtcd(
  name: SystemName,
  { disks, dataFolder }: Places,
  options: SystemOptions,
): Promise<Cluster> {
  const { syncMs = 0, network = LOOPBACK } = options;
  const tls = name === 'etcd with TLS';
  const addresses = await threeAddressesEach(network);
  const url = (index: number): string => `${tls ? 'https' : 'http'}://${addresses[index]}`;
  const metricsUrl = (index: number): string => `http://${addresses[index + 6]}`;
  const server = (index: number): Program => {
    const flags = {
      name: `e${index}`,
      'data-dir': dataFolder(index, `e${index}`),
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
      command: ETCD.server,
      args: Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`),
    };
    return syncMs === 0 ? program : withSlowSyncs(program, syncMs);
  };
  const readMetrics = (): Promise<string[]> =>
    Promise.all([0, 1, 2].map(async (index) => (await fetch(`${metricsUrl(index)}/metrics`)).text()));
  const findLeader = async (): Promise<number> =>
    (await readMetrics()).findIndex((page) => /^etcd_server_is_leader 1$/m.test(page));
  const readSyncs = async () => (await readMetrics()).map(etcdSyncs);
  const target = { servers: addresses.slice(0, 3), keyFile: null, tls };
  return Cluster.start({ name, network, disks, target, server, command: null, findLeader, readSyncs });
}

/** What a NATS server reports about JetStream. Each stream has a Raft group of its own, beside that of the metadata. */
interface JetStreamReport {
  readonly meta_cluster?: { readonly leader?: string };
  readonly account_details?: readonly {
    readonly stream_detail?: readonly {
      readonly name: string;
      readonly cluster?: { readonly leader?: string };
    }[];
  }[];
}

/** The streams that the failover and idle rows use. While one exists, its leader counts as the cluster's. */
const LEADING_STREAMS = ['watch', 'KV_held'];

/** With `sync_interval: always`, JetStream syncs every write before it acknowledges it, as the other systems do. */
async function startNats(
  { folder, disks, dataFolder }: Places,
  { syncMs = 0, network = LOOPBACK }: SystemOptions,
): Promise<Cluster> {
  const addresses = await threeAddressesEach(network);
  const server = (index: number): Program => {
    const file = join(folder, `nats${index}.json`);
    const routes = addresses.slice(3, 6).map((address) => `nats://${address}`);
    const config = {
      server_name: `nats${index}`,
      listen: addresses[index],
      http: addresses[index + 6],
      jetstream: { store_dir: dataFolder(index, `nats${index}`), sync_interval: 'always' },
      cluster: { name: 'bench', listen: addresses[index + 3], routes },
    };
    writeFileSync(file, JSON.stringify(config, null, 1));
    const program = { command: NATS.server, args: ['--config', file] };
    return syncMs === 0 ? program : withSlowSyncs(program, syncMs);
  };
  const findLeader = async (): Promise<number> => {
    const checks = await Promise.all(addresses.slice(6).map((address) => fetch(`http://${address}/healthz`)));
    await Promise.all(checks.map((response) => response.text()));
    if (!checks.every(({ ok }) => ok)) return -1;
    const response = await fetch(`http://${addresses[6]}/jsz?accounts=true&streams=true`);
    const { meta_cluster, account_details = [] } = (await response.json()) as JetStreamReport;
    const streams = account_details.flatMap(({ stream_detail = [] }) => stream_detail);
    const group = streams.find(({ name }) => LEADING_STREAMS.includes(name))?.cluster ?? meta_cluster;
    return group?.leader ? Number(group.leader.slice('nats'.length)) : -1;
  };
  const target = { servers: addresses.slice(0, 3), keyFile: null, tls: false };
  return Cluster.start({
    name: 'NATS',
    network,
    disks,
    target,
    server,
    command: null,
    findLeader,
    readSyncs: async () => [],
  });
}
