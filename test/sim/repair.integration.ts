// A simulated cluster repairs its damaged records, and reports those that are lost.

import test from 'ava';
import { RefusedError } from '#core/base/errors.ts';
import { DISK_CHECK_EVERY_MS } from '#core/base/timeouts.ts';
import type { Client } from '#core/client/client.ts';
import { runSeed } from '#sim/cli/run-seed.ts';
import { DATA, type ServerProcess } from '#sim/world/server-process.ts';
import { Cluster, inCluster, simulated } from '../support/simulated.ts';

const SETTINGS = { snapshotAfterEntries: 20 } as const;
const TEXTS = Array.from({ length: 60 }, (_, at) => `r${String(at).padStart(3, '0')}`);

async function fill(cluster: Cluster, client: Client): Promise<void> {
  await client.logs.create('old');
  for (const text of TEXTS) await client.append('old', text);
  await cluster.pause(2_000);
}

function damage({ disk }: ServerProcess, ...offsets: number[]): void {
  for (const offset of offsets) disk.read(`${DATA}/files/old`)!.fill(0, 4 * offset, 4 * offset + 1);
}

const isWhole = ({ disk }: ServerProcess): boolean =>
  Buffer.from(disk.read(`${DATA}/files/old`) ?? []).toString() === TEXTS.join('');

const metric = ({ server }: ServerProcess, wanted: string): number | undefined =>
  server?.status().metrics.find(({ name }) => name === wanted)?.value;

const textsOf = async (client: Client, from = 0): Promise<unknown[]> =>
  (await client.read('old', { from })).records.map(({ text }) => text);

test('after a power cut with a damaged record on every server, locks work and each server repairs itself', (t) =>
  inCluster(async ({ cluster, a, until }) => {
    await fill(cluster, a);
    const ids = cluster.servers.map(({ diskId }) => diskId);
    for (const [at, server] of cluster.servers.entries()) {
      server.powerCut('synced');
      damage(server, 5 + at);
    }
    cluster.start();
    await a.lock('any');
    await until(() => cluster.servers.every(isWhole));
    t.deepEqual(
      cluster.servers.map(({ diskId }) => diskId),
      ids,
    );
  }, SETTINGS));

test('a read of a damaged record waits for its repair, and the leader stays', (t) =>
  inCluster(async ({ cluster, a }) => {
    await fill(cluster, a);
    const { term, leader } = cluster;
    damage(leader!, 0, 30);
    t.deepEqual(await textsOf(a), TEXTS);
    t.is(cluster.term, term);
    t.is(metric(leader!, 'disk_repairs'), 2);
  }, SETTINGS));

test('while the only intact copy is on a server that is down, a read fails as unavailable and nothing is lost', (t) =>
  inCluster(async ({ cluster, a }) => {
    await fill(cluster, a);
    const [away, other] = cluster.followers as [ServerProcess, ServerProcess];
    away.kill();
    for (const server of [cluster.leader!, other]) damage(server, 7);
    await t.throwsAsync(textsOf(a), { code: 5, message: /not yet repaired/ });
    t.deepEqual(
      [metric(cluster.leader!, 'damaged_records'), metric(cluster.leader!, 'lost_records')],
      [1, 0],
    );
    away.start();
    t.deepEqual(await textsOf(a), TEXTS);
  }, SETTINGS));

test('a new follower gets a whole copy although every other server has damage', (t) =>
  inCluster(async ({ cluster, a, until }) => {
    await fill(cluster, a);
    const [fresh, other] = cluster.followers as [ServerProcess, ServerProcess];
    fresh.wipe();
    damage(cluster.leader!, 3, 40);
    damage(other, 4, 41);
    fresh.start();
    await t.notThrowsAsync(until(() => isWhole(fresh)));
  }, SETTINGS));

test('the last intact copy of a record is taken from quarantined data', (t) =>
  inCluster(async ({ cluster, a, until }) => {
    await fill(cluster, a);
    const [quarantined, other] = cluster.followers as [ServerProcess, ServerProcess];
    quarantined.powerCut('synced');
    for (const [path, node] of quarantined.disk.names) if (path.endsWith('.snapshot')) node.bytes.fill(0);
    quarantined.disk.isDamaged = true;
    for (const server of [cluster.leader!, other]) damage(server, 9);
    quarantined.start();
    await until(
      () => quarantined.storage?.recovered.fresh && isWhole(quarantined) && isWhole(cluster.leader!),
    );
    t.deepEqual(await textsOf(a), TEXTS);
  }, SETTINGS));

test('a reader, a consumer and a queue stop at lost records, or skip exactly those', (t) =>
  inCluster(async ({ cluster, a }) => {
    await fill(cluster, a);
    for (const server of cluster.servers) damage(server, 0, 10, 11);
    const intact = TEXTS.filter((_, at) => ![0, 10, 11].includes(at));
    const readers: Record<
      string,
      (seen: unknown[], onGap?: (error: RefusedError) => void) => Promise<unknown>
    > = {
      read: async (seen, onGap) =>
        seen.push(...(await a.read('old', { onGap })).records.map(({ text }) => text)),
      consumer: (seen, onGap) =>
        a.consumers.consume('old', 'c', (records) => seen.push(...records.map(({ text }) => text)), {
          batch: 25,
          follow: false,
          onGap,
        }),
      queue: (seen, onGap) =>
        a.queues.work('old', 'q', ({ text }) => void seen.push(text), { follow: false, onGap }),
    };
    for (const [name, read] of Object.entries(readers)) {
      const [seen, gaps]: [unknown[], unknown[]] = [[], []];
      t.like(await t.throwsAsync(read(seen)), { reason: 'records-lost', lost: { from: 0, to: 1 } }, name);
      await read(seen, ({ lost }) => gaps.push(lost));
      t.deepEqual(seen.sort(), intact, name);
      t.deepEqual(
        gaps,
        [
          { from: 0, to: 1 },
          { from: 10, to: 12 },
        ],
        name,
      );
    }
  }, SETTINGS));

test('a record that no member has is lost: reads and backups name it, and a new follower waits for a trim', (t) =>
  inCluster(async ({ cluster, a, pause, until }) => {
    await fill(cluster, a);
    const [fresh] = cluster.followers as [ServerProcess];
    for (const server of cluster.servers) damage(server, 10, 11);
    fresh.wipe();
    fresh.start();
    await pause(10_000);
    const error = await t.throwsAsync(textsOf(a), {
      instanceOf: RefusedError,
      message: /"old".*records 10 to 11/,
    });
    t.like(error, { reason: 'records-lost', lost: { from: 10, to: 12 } });
    t.is((await a.read('old', { limit: 10 })).records.length, 10);
    t.deepEqual(await textsOf(a, 12), TEXTS.slice(12));
    t.deepEqual([metric(cluster.leader!, 'lost_from.old'), metric(cluster.leader!, 'lost_to.old')], [10, 12]);
    t.is(fresh.server?.inside.appliedIndex, 0);
    await a.logs.trim('old', 12);
    await until(() => fresh.raft?.role === 'follower' && fresh.server!.inside.appliedIndex > 0);
    t.is(metric(cluster.leader!, 'lost_records'), 0);
  }, SETTINGS));

test('retention by size continues past lost records, and removes them', (t) =>
  inCluster(async ({ cluster, a, until }) => {
    await fill(cluster, a);
    const lost = Array.from({ length: 30 }, (_, at) => 20 + at);
    for (const server of cluster.servers) damage(server, ...lost);
    await a.logs.trim('old', 5);
    await a.logs.keep('old', { bytes: 160 });
    await until(() => cluster.leader?.server?.inside.machine.log('old')?.start === 50);
    t.deepEqual(await textsOf(a, 50), TEXTS.slice(50));
  }, SETTINGS));

test('a check on command finds the damage that no read has met, and waits for its repair', (t) =>
  inCluster(async ({ cluster, a }) => {
    await fill(cluster, a);
    const [{ node }] = cluster.followers as [ServerProcess];
    damage(cluster.followers[0]!, 20);
    const result = (await a.checkDisks()).find((it) => it.node === node);
    t.deepEqual(result, { node, repaired: 1, damaged: 0, lost: 0, problem: null });
    t.true(cluster.servers.every(isWhole));
  }, SETTINGS));

test('a server that has missed the deletion of a log does not take its damaged records for lost', (t) =>
  inCluster(async ({ cluster, a, pause }) => {
    await fill(cluster, a);
    const [removed] = cluster.followers as [ServerProcess];
    await a.members.remove(removed.node);
    await a.logs.delete('old');
    damage(removed, 7);
    removed.storage!.integrity.check();
    await pause(3_000);
    t.deepEqual([metric(removed, 'damaged_records'), metric(removed, 'lost_records')], [1, 0]);
  }, SETTINGS));

test('a lone server starts with a damaged record, and serves the others', (t) =>
  inCluster(
    async ({ cluster, a }) => {
      await fill(cluster, a);
      const [server] = cluster.servers as [ServerProcess];
      server.powerCut('synced');
      damage(server, 10);
      server.start();
      t.like(await t.throwsAsync(textsOf(a)), { reason: 'records-lost', lost: { from: 10, to: 11 } });
      t.deepEqual(await textsOf(a, 11), TEXTS.slice(11));
    },
    { ...SETTINGS, size: 1 },
  ));

test('after a week, an idle server finds a damaged snapshot and WAL, and rewrites them without a new entry', (t) =>
  simulated(() => {
    const cluster = Cluster.formed(1, SETTINGS);
    cluster.run(async (client) => {
      await fill(cluster, client);
      await client.close();
    });
    const [server] = cluster.followers as [ServerProcess];
    const { disk, diskId } = server;
    for (const [path, node] of disk.names) if (/\d\.(wal|snapshot)$/.test(path)) node.bytes.fill(0, 0, 1);
    // Simulating every heartbeat of a week would take too long. Without its peers, the server gets no entry.
    for (const { life } of cluster.servers) life!.paused = true;
    cluster.advance(DISK_CHECK_EVERY_MS);
    cluster.events.resume(server.life!);
    cluster.advance(5_000);
    t.true((metric(server, 'disk_repairs') ?? 0) >= 2);
    server.powerCut('synced');
    server.start();
    cluster.advance(1_000);
    t.is(server.diskId, diskId);
  }));

test('a server that fetches its first snapshot knows no members, and so reports no damaged record as lost', async (t) => {
  for (const seed of [1_578_391_861_076, 1_578_391_861_136])
    t.is((await runSeed(seed, { scenarios: ['damage'] })).failure, null);
});
