// Idle holders renew at common moments of the wall clock. Production servers and clients, in simulated time.

import test from 'ava';
import {
  CLOCK_DRIFT_MAX,
  PROMPT_RENEWAL_MS,
  RENEW_FRACTION,
  RENEWAL_ADVANCE_FRACTION,
  RENEWAL_JOIN_MS_MIN,
  TTL_DEFAULT_MS,
} from '#core/base/limits.ts';
import type { LockHandle } from '#core/index.ts';
import { Cluster, simulated } from '../support/simulated.ts';

const INTERVAL_MS = TTL_DEFAULT_MS * RENEW_FRACTION;
const STEP_MS = INTERVAL_MS * RENEWAL_ADVANCE_FRACTION;
/** Holders with the default TTL have reached the common moments after this time. */
const JOINED_MS = RENEWAL_JOIN_MS_MIN + 7 * INTERVAL_MS;
const START_MS = Date.UTC(2027, 0, 1);
const HOST = 'holders';

interface Holder {
  readonly locks: LockHandle[];
  /** When the client sent the acquire and each confirmed renewal of its first lock, in simulated time. */
  readonly sentAt: number[];
}

/** Starts a client that holds one lock for each TTL. `wallMs` turns the simulated time into its wall clock. */
function startHolder(cluster: Cluster, ttlsMs = [TTL_DEFAULT_MS], wallMs = (now: number) => now): Holder {
  const { events, prng } = cluster;
  const now = (): number => Math.floor(START_MS + wallMs(events.now));
  const { client, life } = cluster.connect({ host: { name: HOST, now } });
  const holder: Holder = { locks: [], sentAt: [] };
  events.after(prng.fraction() * INTERVAL_MS, life, async () => {
    for (const ttlMs of ttlsMs) holder.locks.push(await client.lock(`lock-${prng.fraction()}`, { ttlMs }));
    const lock = holder.locks[0]!;
    const record = (): void => void holder.sentAt.push(lock.deadline - lock.ttlMs * (1 - CLOCK_DRIFT_MAX));
    record();
    lock.onRenewed(record);
  });
  return holder;
}

const intervalsMs = ({ sentAt }: Holder): number[] => sentAt.slice(1).map((at, index) => at - sentAt[index]!);
const isHeld = ({ locks }: Holder): boolean => locks.length > 0 && locks.every(({ held }) => held);
const hasJoined = ({ sentAt }: Holder): boolean => (sentAt.at(-1)! + 3) % STEP_MS < 6;
const isWhole = (intervalMs: number): boolean => Math.abs(intervalMs - INTERVAL_MS) < 0.01;

/** Advances the time, and counts the datagrams between the servers. */
function serverDatagrams(cluster: Cluster, forMs: number): number {
  const { network, addresses } = cluster;
  let count = 0;
  network.onSent = (_datagram, { from, to }) => {
    if (addresses.includes(from) && addresses.includes(to)) count++;
  };
  cluster.advance(forMs);
  return count;
}

test('renewal phase: ten idle holders share the heartbeat rounds that confirm their renewals', (t) =>
  simulated(() => {
    const [apart, together] = [47, 0].map((errorMs) => {
      const cluster = Cluster.formed();
      for (let at = 0; at < 10; at++) startHolder(cluster, undefined, (now) => now + at * errorMs);
      cluster.advance(JOINED_MS);
      return serverDatagrams(cluster, 10 * INTERVAL_MS);
    });
    t.true(together! < 0.9 * apart!, `${together} datagrams, and ${apart} with clocks that disagree`);
  }));

test('renewal phase: groups and other TTLs join the common moments, and then renew no more often', (t) =>
  simulated(() => {
    const cluster = Cluster.formed();
    const ttlsMs = [[2_000], [2_000, 2_000], [2_000, 60_000], [4_000], [10_000, 12_000]];
    const holders = ttlsMs.map((ttls) => startHolder(cluster, ttls));
    cluster.advance(RENEWAL_JOIN_MS_MIN + 25_000);
    for (const [at, holder] of holders.entries()) {
      t.true(isHeld(holder) && hasJoined(holder), `holder ${at}`);
      t.true(Math.abs(intervalsMs(holder).at(-1)! - ttlsMs[at]![0]! * RENEW_FRACTION) < 2, `holder ${at}`);
    }
  }));

test('renewal phase: the first renewal of a lock is never early, so a short hold needs none', (t) =>
  simulated(() => {
    const cluster = Cluster.formed();
    const { client } = cluster.connect({ host: { name: HOST, now: () => START_MS + cluster.events.now } });
    const renewalsWithin = async (holdMs: number): Promise<number> => {
      let renewals = 0;
      await using lock = await client.lock('lock');
      lock.onRenewed(() => renewals++);
      await cluster.pause(holdMs);
      return renewals;
    };
    t.true(cluster.run(() => renewalsWithin(JOINED_MS), 2 * JOINED_MS) > 0);
    for (let count = 0; count < 20; count++)
      t.is(
        cluster.run(() => renewalsWithin(INTERVAL_MS - 40)),
        0,
      );
  }));

test('renewal phase: no wall clock delays a renewal, or brings it forward by more than the limit', (t) =>
  simulated(() => {
    const cluster = Cluster.formed();
    const { prng } = cluster;
    const clocks: Record<string, (now: number) => number> = {
      'is set at every reading': () => (prng.fraction() - 0.5) * 1e10,
      'jumps back every 3 s': (now) => now - 3_600_123 * Math.floor(now / 3_000),
      'jumps ahead every 3 s': (now) => now + 3_600_123 * Math.floor(now / 3_000),
      'is slow': (now) => 0.99 * now,
      'is fast': (now) => 1.01 * now,
      'has stopped': () => 200,
      'is before 1970': (now) => now - 2 * START_MS,
      'is not a number': () => Number.NaN,
    };
    const holders = Object.entries(clocks).flatMap(([title, clock]) =>
      [[2_000], [2_000, 5_000]].map((ttlsMs) => ({ title, holder: startHolder(cluster, ttlsMs, clock) })),
    );
    cluster.advance(JOINED_MS + 10_000);
    for (const { title, holder } of holders) {
      t.true(isHeld(holder), title);
      t.true(Math.max(...intervalsMs(holder)) < INTERVAL_MS + 0.01, title);
      t.true(Math.min(...intervalsMs(holder)) > INTERVAL_MS * (1 - RENEWAL_ADVANCE_FRACTION) - 0.01, title);
    }
  }));

test('renewal phase: a holder on a slow link keeps its whole interval', (t) =>
  simulated(() => {
    const cluster = Cluster.formed();
    for (const { host } of cluster.servers)
      cluster.network.links.set(`${HOST}>${host}`, { delayMs: PROMPT_RENEWAL_MS, loss: 0, bytesPerMs: 1e6 });
    const holder = startHolder(cluster);
    cluster.advance(2 * JOINED_MS);
    t.true(isHeld(holder));
    t.true(intervalsMs(holder).slice(5).every(isWhole));
  }));

test('renewal phase: holders on a narrow link do not overflow it', (t) =>
  simulated(() => {
    const cluster = Cluster.formed();
    const holders = Array.from({ length: 60 }, () => startHolder(cluster));
    // The clients discover the members first, with a burst of their own.
    cluster.advance(5 * INTERVAL_MS);
    for (const { host } of cluster.servers)
      cluster.network.links.set(`${HOST}>${host}`, { delayMs: 1, loss: 0, bytesPerMs: 30, queueMs: 100 });
    let dropped = 0;
    cluster.network.onSent = (_datagram, _route, arrivesAt) => void (dropped += Number(arrivesAt === null));
    cluster.advance(JOINED_MS);
    t.is(dropped, 0);
    t.true(holders.every(isHeld));
    t.false(holders.every(hasJoined));
  }));

test('renewal phase: holders that have joined keep most of their lease when their link suddenly narrows', (t) =>
  simulated(() => {
    const cluster = Cluster.formed();
    const holders = Array.from({ length: 60 }, () => startHolder(cluster));
    cluster.advance(JOINED_MS);
    t.true(holders.every(hasJoined));
    for (const { host } of cluster.servers)
      for (const link of [`${HOST}>${host}`, `${host}>${HOST}`])
        cluster.network.links.set(link, { delayMs: 1, loss: 0, bytesPerMs: 28, queueMs: 1_000 });
    let leastMs = TTL_DEFAULT_MS;
    for (let elapsedMs = 0; elapsedMs < 6 * INTERVAL_MS; elapsedMs += 10) {
      cluster.advance(10);
      leastMs = Math.min(leastMs, ...holders.map(({ locks }) => locks[0]!.deadline - cluster.events.now));
    }
    t.true(leastMs > TTL_DEFAULT_MS - 1.3 * INTERVAL_MS, `${leastMs} ms`);
  }));

test('renewal phase: holders keep their locks if the leader dies just before a common moment, and join again', (t) =>
  simulated(() => {
    const cluster = Cluster.formed();
    const holders = Array.from({ length: 10 }, () => startHolder(cluster));
    cluster.advance(JOINED_MS);
    t.true(holders.every(hasJoined));
    cluster.advance(2 * INTERVAL_MS - (cluster.events.now % INTERVAL_MS) - 5);
    cluster.leader!.kill();
    cluster.advance(2 * TTL_DEFAULT_MS);
    t.false(holders.every(hasJoined));
    cluster.advance(JOINED_MS + RENEWAL_JOIN_MS_MIN);
    t.true(holders.every(isHeld) && holders.every(hasJoined));
  }));
