import test from 'ava';
import type { ServerProcess } from '#sim/world/server-process.ts';
import { type Cluster, inCluster } from '../support/simulated.ts';

const QUEUES = Array.from({ length: 12 }, (_, number) => `queue-${number}`);
const SETTINGS = { latencyMs: [1, 3], syncMs: [0.5, 5], snapshotAfterEntries: 50 } as const;
const SLOW_LINKS = { latencyMs: [5, 8], snapshotAfterEntries: 50 } as const;

/** Starts a follower. Rejects unless it applies the leader's present entries within five seconds. */
function catchUp(cluster: Cluster, away: ServerProcess): Promise<void> {
  const wanted = cluster.leader!.server!.inside.appliedIndex;
  away.start();
  return cluster.until(() => (away.server?.inside.appliedIndex ?? 0) >= wanted, 5_000);
}

test('SnapshotSender: a follower catches up although each log is trimmed whenever it grows', (t) =>
  inCluster(async ({ cluster, pause, until }) => {
    await until(() => cluster.leader);
    const away = cluster.followers[0]!;
    for (const queue of QUEUES) {
      cluster.client(async (client) => {
        await client.logs.create(queue);
        for (;;) {
          const { offset } = await client.append(queue, 'x');
          if (offset > 10) await client.logs.trim(queue, offset - 10);
        }
      });
    }
    await pause(1_000);
    away.kill();
    await pause(1_000);
    await t.notThrowsAsync(catchUp(cluster, away));
  }, SETTINGS));

test('SnapshotReceiver: a follower whose files are ahead of every snapshot still forms a majority with the new leader', (t) =>
  inCluster(async ({ cluster, a, until }) => {
    await until(() => cluster.leader);
    const leader = cluster.leader!;
    const [away, other] = cluster.followers as [ServerProcess, ServerProcess];
    away.kill();
    for (const log of [...QUEUES, 'first']) {
      await a.logs.create(log);
      for (let count = 0; count < 5; count++) await a.append(log, 'x');
    }
    const { id } = leader.server!.inside.machine.log('first')!;
    away.start();
    await until(() => away.storage?.fileState(id)?.count === 5);
    t.is(away.server?.inside.appliedIndex, 0, 'it has records of a snapshot, and not yet the snapshot');
    leader.kill();
    other.kill();
    other.start();
    await until(() => cluster.leader, 5_000);
  }, SLOW_LINKS));
