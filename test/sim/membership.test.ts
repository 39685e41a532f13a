import test from 'ava';
import type { ServerProcess } from '#sim/world/server-process.ts';
import { inCluster } from '../support/simulated.ts';

test('PeerService: a removed server can rejoin although it never learned of its removal', (t) =>
  inCluster(async ({ cluster, a, b, pause }) => {
    // By then no server remembers the join requests from when the cluster formed.
    await pause(10_000);
    const { node, address } = cluster.followers[0]!;
    await a.members.remove(node);
    await t.notThrowsAsync(b.members.add(node, address));
  }));

test('PeerService: a removed server logs its removal once, with the remedy', (t) =>
  inCluster(async ({ cluster, a, pause, logged }) => {
    await pause(2_000);
    const { node } = cluster.followers[0]!;
    await a.members.remove(node);
    logged.length = 0;
    await pause(10_000);
    const lines = logged.filter((line) => line.startsWith(node));
    t.is(lines.length, 1, lines.join('\n'));
    t.regex(lines[0]!, /was removed from the cluster .*bramble members add n\d=10\.0\.0\.\d:7700/);
  }));

test('Peers: servers whose addresses have all changed find each other and log the remedy', (t) =>
  inCluster(async ({ cluster, pause, logged }) => {
    await pause(2_000);
    // As after a router change: each server's peer list is correct, but the cluster configuration is outdated.
    for (const { node } of cluster.servers) {
      await cluster.connect().client.members.add(node, `10.9.9.${node.slice(1)}:7700`);
      await pause(5_000);
    }
    for (const server of cluster.servers) server.kill();
    logged.length = 0;
    cluster.start();
    await cluster.connect({ timeoutMs: 9_000 }).client.kv.put('key', 'value');
    t.regex(
      logged.join('\n'),
      /n2 is at 10\.0\.0\.2:7700, and the cluster has it at 10\.9\.9\.2:7700 .*members add n2=10\.0\.0\.2:7700"/,
    );
  }));

test('PeerService: an empty server catches up from a leader whose disk and address are both newer than the log’s start', (t) =>
  inCluster(async ({ cluster, a, pause, until }) => {
    await pause(2_000);
    const [replaced, empty] = cluster.followers as [ServerProcess, ServerProcess];
    const renew = async (server: ServerProcess): Promise<void> => {
      server.kill();
      server.wipe();
      server.start();
      await a.members.add(server.node, server.address);
      await pause(5_000);
      await until(() => server.raft?.commitIndex === cluster.leader?.raft?.commitIndex, 10_000);
    };
    // The empty server gets this configuration many appends before the current one.
    await a.members.add(replaced.node, '10.9.9.9:7700');
    await a.logs.create('bulk');
    for (let count = 0; count < 12; count++) await a.append('bulk', new Uint8Array(20_000));
    await renew(replaced);
    await a.members.transferLeader(replaced.node);
    await t.notThrowsAsync(renew(empty));
    t.is(cluster.leader, replaced);
  }));
