import test from 'ava';
import { Cluster, simulated } from './cluster.ts';

test('PeerService: a removed server can rejoin although it never learned of its removal', async (t) => {
  const done = await simulated(() => {
    const cluster = new Cluster(1, { latencyMs: [0.1, 0.5], syncMs: [0.5, 5] });
    // By then no server remembers the join requests from when the cluster formed.
    cluster.pass(() => false, 10_000);
    const { node, address } = cluster.followers[0] as (typeof cluster.followers)[number];
    const removal = cluster.client(({ members }) => members.remove(node));
    cluster.pass(() => removal.isDone, 10_000);
    const addition = cluster.client(({ members }) => members.add(node, address));
    cluster.pass(() => addition.isDone, 10_000);
    return [removal.isDone, addition.isDone];
  });
  t.deepEqual(done, [true, true]);
});

test('PeerService: a removed server logs its removal once, with the remedy', async (t) => {
  const said = await simulated(() => {
    const lines: string[] = [];
    const cluster = new Cluster(1, {
      latencyMs: [0.1, 0.5],
      syncMs: [0.5, 5],
      log: (who, line) => lines.push(`${who}: ${line}`),
    });
    cluster.pass(() => false, 2_000);
    const removed = cluster.followers[0] as (typeof cluster.followers)[number];
    const removal = cluster.client(({ members }) => members.remove(removed.node));
    cluster.pass(() => removal.isDone, 10_000);
    lines.length = 0;
    cluster.pass(() => false, 10_000);
    return { ...removed, lines: lines.filter((line) => line.startsWith(removed.node)) };
  });
  t.is(said.lines.length, 1, said.lines.join('\n'));
  t.regex(
    said.lines[0] as string,
    /was removed from the cluster .*bramble members add n\d=10\.0\.0\.\d:7700/,
  );
});

test('Peers: servers whose addresses have all changed find each other and log the remedy', async (t) => {
  const { isServed, said } = await simulated(() => {
    const lines: string[] = [];
    const cluster = new Cluster(1, {
      latencyMs: [0.1, 0.5],
      syncMs: [0.5, 5],
      log: (_who, line) => lines.push(line),
    });
    cluster.pass(() => false, 2_000);
    // As after a router change: each server's peer list is correct, but the cluster configuration is outdated.
    for (const { node } of cluster.servers) {
      const change = cluster.client(({ members }) => members.add(node, `10.9.9.${node.slice(1)}:7700`));
      cluster.pass(() => change.isDone, 10_000);
      cluster.pass(() => false, 5_000);
    }
    for (const server of cluster.servers) server.kill();
    lines.length = 0;
    for (const server of cluster.servers) server.start();
    const write = cluster.client(async ({ kv }) => void (await kv.put('key', 'value')));
    cluster.pass(() => write.isDone, 9_000);
    return { isServed: write.isDone, said: lines.join('\n') };
  });
  t.true(isServed);
  t.regex(
    said,
    /n2 is at 10\.0\.0\.2:7700, and the cluster has it at 10\.9\.9\.2:7700 .*members add n2=10\.0\.0\.2:7700"/,
  );
});
