// Which callers a server takes for members of another cluster, and how long the first day of a cluster lasts.

import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { OtherServer } from '#core/base/other-cluster.ts';
import { SILENT_LOGGER } from '#core/base/ports.ts';
import type { ServerStatus } from '#core/index.ts';
import { FirstDay } from '#node-manager/server/first-day.ts';
import { OtherCallers } from '#node-manager/server/other-callers.ts';
import { serverFacts } from '../../../problems/server-facts.ts';
import { A, B, C, pass } from '../../support/fake-servers.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { temporaryFolder } from '../../support/processes.ts';

const HOUR_MS = 3_600_000;

function statusOf(node: string, clusterId: string, members: Record<string, string>): ServerStatus {
  const progress = { voter: true, reachable: true, commitIndex: 1, appliedIndex: 1, durableIndex: 1 };
  return {
    ...{ node, clusterId, cluster: 'bramble', version: '', leader: null, term: 1 },
    ...{ health: 'ok', insecure: true, uptimeMs: 1, metrics: [] },
    members: Object.entries(members).map(([id, address]) => ({ id, address, role: 'follower', ...progress })),
  };
}

/** n1 runs at A, and the server at B sends it a hello every 100 ms for `forMs`. */
async function called(caller: ServerStatus | null, forMs = 2_000, listenAddress = A) {
  const clock = new ManualClock();
  const own = statusOf('n1', 'new', { n1: listenAddress });
  const found: OtherServer[] = [];
  let queries = 0;
  const callers = new OtherCallers({
    clock,
    listenAddress,
    ownStatus: () => own,
    queryStatus: async () => (++queries > 0 ? caller : null),
    onFound: (server) => void found.push(server),
  });
  for (let ms = 0; ms < forMs; ms += 100) {
    callers.onHello(B);
    await pass(clock, 100, 100);
  }
  const reported = () =>
    serverFacts({ ...own, metrics: callers.metrics().map(([name, value]) => ({ name, value })) })
      .otherCallers;
  return { clock, found, queries, reported };
}

test('OtherCallers: reports a member of another cluster that has this address, for as long as it calls', async (t) => {
  const { clock, found, queries, reported } = await called(statusOf('n2', 'old', { n1: A, n2: B }));
  const expected = [{ node: 'n2', address: B, relation: 'unknown' }];
  t.deepEqual([found, queries, reported()], [expected, 1, expected]);
  clock.advance(5_000);
  t.is(reported(), undefined);
});

test('OtherCallers: a server on all interfaces has the address of each', async (t) => {
  const foundAt = async (n1: string) =>
    (await called(statusOf('n2', 'old', { n1, n2: B }), 1_000, '0.0.0.0:7700')).found.length;
  t.deepEqual([await foundAt('127.0.0.1:7700'), await foundAt('127.0.0.1:7701')], [1, 0]);
});

test('OtherCallers: ignores a cluster that has removed this address, its own cluster, and a client', async (t) => {
  const callers = [statusOf('n2', 'old', { n1: C, n2: B }), statusOf('n2', 'new', { n1: A, n2: B }), null];
  for (const caller of callers) {
    const { found, queries, reported } = await called(caller);
    t.deepEqual([found, queries, reported()], [[], 1, undefined]);
  }
  t.is((await called(null, 300)).queries, 0, 'an ordinary handshake causes no query');
  t.is((await called(null, 7_000)).queries, 2, 'an unanswered query is repeated');
});

function founded(t: ExecutionContext) {
  const folder = temporaryFolder(t);
  const time = { passedMs: 0, errorMs: 0 };
  const start = () =>
    new FirstDay(folder, {
      clock: { now: () => time.passedMs },
      wallClock: () => 1.8e12 + time.passedMs + time.errorMs,
      logger: SILENT_LOGGER,
    });
  const day = start();
  t.false(day.update(1), 'a directory without the file is exempt');
  day.begin();
  return { folder, time, start, day };
}

test('FirstDay: lasts 24 hours, also across restarts, and then leaves no file', (t) => {
  const { folder, time, start, day } = founded(t);
  time.passedMs = 23 * HOUR_MS;
  t.deepEqual([day.update(1), start().update(1)], [true, true]);
  time.passedMs = 24 * HOUR_MS;
  t.deepEqual([start().update(1), day.update(1), readdirSync(folder)], [false, false, []]);
});

test('FirstDay: ends for good once the cluster has grown', (t) => {
  const { start, day } = founded(t);
  t.deepEqual([day.update(2), day.update(1), start().update(1)], [false, false, false]);
});

test('FirstDay: setting the clock neither ends nor extends it', (t) => {
  for (const errorMs of [1_000 * HOUR_MS, -1_000 * HOUR_MS]) {
    const { time, start, day } = founded(t);
    Object.assign(time, { errorMs, passedMs: HOUR_MS });
    t.deepEqual([day.update(1), start().update(1)], [true, true]);
    time.passedMs = 24 * HOUR_MS;
    t.false(start().update(1));
  }
});

test('FirstDay: remembers the caller, and a damaged file stops no server', (t) => {
  const { folder, start, day } = founded(t);
  day.recordCaller(B);
  t.is(start().caller, B);
  writeFileSync(join(folder, 'first-day'), '\0\0\0');
  t.deepEqual([start().caller, start().update(1)], [null, false]);
});
