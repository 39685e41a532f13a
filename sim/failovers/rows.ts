/**
 * How many locks the failovers of an idle cluster cost, on several kinds of network. The same rows run in simulated
 * time (simulated.ts) and with real processes (test/cluster/failovers).
 */

import { IDLE_AFTER_MS, KILL_GRACE_FRACTION, TTL_DEFAULT_MS } from '../../core/base/limits.ts';
import type { Client } from '../../core/client/client.ts';
import type { LockHandle } from '../../core/client/options/lock-handle.ts';

export interface Row {
  readonly title: string;
  readonly servers: number;
  /** Each direction takes half of it. */
  readonly roundTripMs?: number;
  /** Each direction takes up to this much more or less. */
  readonly jitterMs?: number;
  /** In each direction. */
  readonly loss?: number;
  /** The first leader dies for good, right after a slow response to each holder. */
  readonly hasDeadServer?: boolean;
  /** One follower is this far from the other servers, and the leader stops gracefully. */
  readonly slowFollowerMs?: number;
  /** The fraction of the locks that may be lost. */
  readonly lostMax?: number;
}

export const ROWS: readonly Row[] = [
  { title: 'fast network', servers: 3 },
  { title: '2 % loss', servers: 3, loss: 0.02 },
  { title: 'round trip of 30 ms', servers: 3, roundTripMs: 30 },
  { title: 'round trip of 50 ms with jitter', servers: 3, roundTripMs: 50, jitterMs: 12 },
  { title: 'round trip of 80 ms with jitter', servers: 3, roundTripMs: 80, jitterMs: 20, lostMax: 0.01 },
  { title: 'five servers, one died earlier after a slow response', servers: 5, hasDeadServer: true },
  { title: 'five servers, one slow follower, graceful stop', servers: 5, slowFollowerMs: 1_000 },
];

const HOLDERS = 16;
const SLOW_SYNC_MS = 400;
/** A cluster has slowed its heartbeats after this time. */
const SETTLE_MS = IDLE_AFTER_MS + 1_500;

/** A running cluster on the network of its row. Servers are numbered from 0. */
export interface Testbed {
  now(): number;
  pause(ms: number): Promise<void>;
  fraction(): number;
  /** A client that tries this server first. */
  connect(first: number): Promise<Client>;
  /** Waits until a server leads. */
  leader(): Promise<number>;
  kill(server: number): void;
  stop(server: number): void;
  /** Starts a server again, once its process has ended. */
  start(server: number): Promise<void>;
  slowDisks(syncMs: number, forMs: number): Promise<void>;
  /** Moves this server away from the others, and any earlier one back. */
  distance(server: number, roundTripMs: number): Promise<void>;
  /** Clusters that share a machine wait here for each other, so that one's start-up does not slow another's election. */
  barrier(): Promise<void>;
}

export interface Failover {
  readonly lost: number;
  /** The locks that were kept, but so narrowly that `bramble lock` would have begun to stop its job. */
  readonly late: number;
  /** The least time that any lease had left. */
  readonly marginMs: number;
}

export async function measureRow(row: Row, bed: Testbed, count: number): Promise<Failover[]> {
  const clients = await Promise.all(
    Array.from({ length: HOLDERS }, (_, at) => bed.connect(at % row.servers)),
  );
  let locks: LockHandle[] = [];
  let names = 0;
  // The holders acquire their locks at different moments.
  const acquire = async (client: Client, at: number): Promise<LockHandle> =>
    locks[at]?.held ? locks[at] : bed.pause(31 * at).then(() => client.lock(`job-${names++}`));
  locks = await Promise.all(clients.map(acquire));
  if (row.hasDeadServer) {
    const first = await bed.leader();
    await bed.slowDisks(SLOW_SYNC_MS, 4 * SLOW_SYNC_MS);
    await Promise.all(clients.map((client, at) => client.kv.put(`result/${at}`, 'done')));
    bed.kill(first);
    await bed.pause(TTL_DEFAULT_MS);
  }
  const failovers: Failover[] = [];
  while (failovers.length < count) {
    await bed.barrier();
    locks = await Promise.all(clients.map(acquire));
    const slow = (await bed.leader()) + 1 + (failovers.length % (row.servers - 1));
    if (row.slowFollowerMs) await bed.distance(slow % row.servers, row.slowFollowerMs);
    await bed.pause(SETTLE_MS + 500 * bed.fraction());
    const leader = await bed.leader();
    if (row.slowFollowerMs) bed.stop(leader);
    else bed.kill(leader);
    failovers.push(await watchLocks(bed, locks));
    await bed.barrier();
    await bed.start(leader);
  }
  await Promise.all(clients.map((client) => client.close()));
  return failovers;
}

async function watchLocks(bed: Testbed, locks: readonly LockHandle[]): Promise<Failover> {
  const marginsMs = locks.map(() => TTL_DEFAULT_MS);
  for (const end = bed.now() + TTL_DEFAULT_MS + 100; bed.now() < end; await bed.pause(10))
    for (const [at, lock] of locks.entries())
      marginsMs[at] = Math.min(marginsMs[at] as number, lock.held ? lock.remainingMs : 0);
  const lost = locks.filter((lock) => !lock.held).length;
  const late = marginsMs.filter((marginMs) => marginMs < TTL_DEFAULT_MS * KILL_GRACE_FRACTION).length - lost;
  return { lost, late, marginMs: Math.min(...marginsMs) };
}

const sum = (failovers: readonly Failover[], field: 'lost' | 'late'): number =>
  failovers.reduce((total, failover) => total + failover[field], 0);

export function meetsGoal({ lostMax = 0 }: Row, failovers: readonly Failover[]): boolean {
  const failed = sum(failovers, 'lost') + sum(failovers, 'late');
  return failed === 0 || failed < lostMax * HOLDERS * failovers.length;
}

export const TABLE_HEAD = `| idle cluster, default TTL | failovers | locks lost | kept too late for a command | least time left |
|---|--:|--:|--:|--:|`;

export function formatRow({ title }: Row, failovers: readonly Failover[]): string {
  const marginMs = Math.round(Math.min(...failovers.map((failover) => failover.marginMs)));
  const lost = `${sum(failovers, 'lost')} of ${(HOLDERS * failovers.length).toLocaleString('en-US')}`;
  return `| ${title} | ${failovers.length} | ${lost} | ${sum(failovers, 'late')} | ${marginMs} ms |`;
}
