// A client with many locks renews them all with one request. Production servers and clients, in simulated time.

import test from 'ava';
import type { LockHandle } from '#core/index.ts';
import { Cluster, simulated } from '../support/simulated.ts';

const LOCK_COUNT = 200;
const RENEW_EVERY_MS = 500;

/** A cluster in which the host `client-1` holds LOCK_COUNT locks, every second one with a TTL of a minute. */
function scene() {
  const cluster = Cluster.formed(1, { syncMs: [0.5, 2] });
  const { holder, locks } = cluster.run(async (client) => {
    const lock = (_: unknown, at: number) => client.lock(`lock-${at}`, { ttlMs: at % 2 ? 60_000 : 2_000 });
    return { holder: client, locks: await Promise.all(Array.from({ length: LOCK_COUNT }, lock)) };
  });
  cluster.advance(2 * RENEW_EVERY_MS);
  const requests = (type: string): number =>
    cluster.leader?.server?.counters.entries().find(({ name }) => name === `request.${type}`)?.value ?? 0;
  const lost = (): string[] => locks.filter(({ held }) => !held).map(({ name }) => name);
  return { cluster, locks, holder, requests, lost };
}

test('renewal group: one request per interval renews every lock and calls its listeners', (t) =>
  simulated(() => {
    const { cluster, locks, requests, lost } = scene();
    const deadlines: number[] = [];
    locks[0]?.onRenewed((deadline) => deadlines.push(deadline));
    const before = requests('renew-group');
    let isGranted = false;
    cluster.run(async (rival) => void rival.lock('lock-0').then(() => (isGranted = true)));
    cluster.advance(10 * RENEW_EVERY_MS);
    t.deepEqual([requests('renew-group') - before, requests('renew')], [10, 0]);
    t.deepEqual([new Set(deadlines).size, deadlines.at(-1)], [10, locks[0]?.deadline]);
    t.deepEqual(lost(), []);
    t.false(isGranted);
  }));

test('renewal group: a release does not make the other locks join again', (t) =>
  simulated(() => {
    const { cluster, locks, requests, lost } = scene();
    const before = requests('renew-group');
    cluster.run(async () => locks[0]?.release({ durable: true }));
    cluster.advance(4 * RENEW_EVERY_MS);
    t.is(requests('renew-group') - before, 4);
    t.deepEqual(lost(), ['lock-0']);
  }));

test('renewal group: a lock without autoRenew expires among renewed ones', (t) =>
  simulated(() => {
    const { cluster, holder, lost } = scene();
    let isHeldTwice = true;
    cluster.run(async (rival) => {
      const manual = await holder.lock('manual', { autoRenew: false });
      await rival.lock('manual');
      isHeldTwice = manual.held;
    });
    t.false(isHeldTwice);
    t.deepEqual(lost(), []);
  }));

test('renewal group: the holder learns of a force-release at its next renewal, and keeps the other locks', (t) =>
  simulated(() => {
    const { cluster, locks, lost } = scene();
    cluster.run((client) => client.locks.forceRelease('lock-7'));
    cluster.advance(RENEW_EVERY_MS + 20);
    t.true(locks[7]?.signal.aborted);
    cluster.advance(5_000);
    t.deepEqual(lost(), ['lock-7']);
  }));

test('renewal group: all locks survive a leader crash, and join the group of the next leader', (t) =>
  simulated(() => {
    const { cluster, requests, lost } = scene();
    cluster.leader?.kill();
    cluster.advance(3_000);
    const before = requests('renew-group');
    cluster.advance(6 * RENEW_EVERY_MS);
    t.deepEqual([requests('renew-group') - before, requests('renew')], [6, 0]);
    t.deepEqual(lost(), []);
  }));

test('renewal group: a partitioned holder loses each lock at its own deadline, before the next holder gets it', (t) =>
  simulated(() => {
    const { cluster, locks, lost } = scene();
    const [short] = locks as [LockHandle];
    let abortedAt = 0;
    short.signal.addEventListener('abort', () => (abortedAt = cluster.events.now));
    for (const { node } of cluster.servers) cluster.network.cut('client-1', node, 1);
    cluster.run((rival) => rival.lock('lock-0'));
    t.true(abortedAt > 0 && Math.abs(abortedAt - short.deadline) < 0.01, `${abortedAt} ${short.deadline}`);
    for (const { node } of cluster.servers) cluster.network.cut('client-1', node, -1);
    cluster.advance(20_000);
    t.deepEqual(
      lost(),
      locks.filter(({ ttlMs }) => ttlMs === 2_000).map(({ name }) => name),
    );
    t.true((locks[1]?.remainingMs ?? 0) > 45_000);
  }));
