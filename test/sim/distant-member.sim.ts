// How long a member takes to catch up over a long or reordering link, and how many bytes the leader sends it.

import { readFileSync } from 'node:fs';
import test from 'ava';
import {
  CATCH_UP_FORMULAS,
  catchUpBytesMax,
  catchUpRoundTripsMax,
  doublingRoundTrips,
} from '#sim/checks/catch-up-bounds.ts';
import type { ServerProcess } from '#sim/world/server-process.ts';
import { inCluster, type Scene } from '../support/simulated.ts';

const DEFAULTS = {
  roundTripMs: 400,
  /** Each datagram is delayed by up to this much more, so later ones overtake it. */
  jitterMs: 0,
  /** This share of the datagrams skips the delay, as with the fault `reorder`. */
  overtaking: 0,
  records: 500,
  recordBytes: 2_048,
  logs: 1,
  requestsPerSecond: 0,
  /** After four idle seconds the leader shortens its log, and the member needs a snapshot. */
  awayMs: 500,
  isPartitioned: false,
};
type Case = typeof DEFAULTS;

const CASES: Record<string, Partial<Case>> = {
  'after a restart': {},
  'after a partition': { isPartitioned: true, awayMs: 3_000 },
  'from a snapshot': { awayMs: 12_000 },
  'from a snapshot of 6 MB': { awayMs: 12_000, records: 90, recordBytes: 65_536 },
  'from a snapshot of 40 logs': { awayMs: 12_000, records: 600, logs: 40 },
  'with a round trip of 2 s': { awayMs: 12_000, roundTripMs: 2_000 },
  'under steady load': { requestsPerSecond: 300, awayMs: 1_500 },
  'under steady load after a partition': { requestsPerSecond: 300, awayMs: 3_000, isPartitioned: true },
  'under steady load with jitter': { requestsPerSecond: 300, roundTripMs: 20, jitterMs: 200 },
  'under steady load while datagrams overtake others': {
    requestsPerSecond: 300,
    roundTripMs: 100,
    overtaking: 0.25,
  },
};

/** Makes a follower distant, and lets it miss some records. Returns the function that brings it back. */
async function fallBehind({ cluster, a, b, pause, until }: Scene, given: Case) {
  const { network, prng, servers } = cluster;
  for (let log = 0; log < given.logs; log++) await a.logs.create(`log-${log}`);
  await until(() => cluster.leader?.raft?.configuration.members.every(({ voter }) => voter));
  const leader = cluster.leader!;
  const [near, far] = cluster.followers as [ServerProcess, ServerProcess];
  const link = {
    get delayMs() {
      return prng.chance(given.overtaking) ? 0 : given.roundTripMs / 2 + given.jitterMs * prng.fraction();
    },
    loss: 0,
    bytesPerMs: Number.POSITIVE_INFINITY,
  };
  for (const { host } of servers)
    network.links.set(`${host}>${far.host}`, link).set(`${far.host}>${host}`, link);
  await pause(3_000);
  const { log } = leader.raft!;
  let countedIndex = log.lastIndex;
  let entryBytes = 0;
  /** The size of the entries since the member left. Must be called before the leader drops them. */
  const missingBytes = (): number => {
    if (countedIndex === log.lastIndex) return entryBytes;
    for (const { data } of log.slice(countedIndex + 1, log.lastIndex + 1)) entryBytes += data.length + 16;
    countedIndex = log.lastIndex;
    return entryBytes;
  };
  const comeBack = given.isPartitioned ? network.partition([far], [leader, near]) : () => far.start();
  if (!given.isPartitioned) far.kill();
  void (async () => {
    for (; given.requestsPerSecond > 0; await pause(1_000 / given.requestsPerSecond))
      b.append('log-0', 'y'.repeat(100)).catch(() => {});
  })();
  const record = new Uint8Array(given.recordBytes);
  for (let count = 0; count < given.records; count += 10)
    await Promise.all(
      Array.from({ length: 10 }, (_, at) => a.append(`log-${(count + at) % given.logs}`, record)),
    );
  missingBytes();
  await pause(given.awayMs);
  return { leader, near, far, comeBack, missingBytes };
}

for (const [title, changes] of Object.entries(CASES)) {
  test(`a distant member catches up within the bounds ${title}`, (t) =>
    inCluster(async (scene) => {
      const given = { ...DEFAULTS, ...changes };
      const { cluster, until } = scene;
      const { leader, far, comeBack, missingBytes } = await fallBehind(scene, given);
      const { events, network } = cluster;
      const [raft, returnedAt, backlogBytes] = [leader.raft!, events.now, missingBytes()];
      const { lastIndex } = raft.log;
      const progress = raft.progress(far.node)!;
      let sentBytes = 0;
      network.onSent = ({ length }, { from, to }) => {
        if (from === leader.address && to === far.address) sentBytes += length;
      };
      comeBack();
      await until(() => progress.reportedAt > returnedAt);
      const heardAt = events.now;
      await until(() => progress.matchIndex >= lastIndex);
      const roundTripMs = given.roundTripMs + 2 * given.jitterMs;
      const roundTrips = (events.now - heardAt) / roundTripMs;
      t.true(roundTrips <= catchUpRoundTripsMax(backlogBytes, given.logs), `${roundTrips} round trips`);

      const entriesPerRoundTrip = (given.requestsPerSecond * roundTripMs) / 1_000;
      await until(
        () => raft.log.lastIndex - progress.matchIndex <= 1.5 * entriesPerRoundTrip,
        4 * roundTripMs,
      );
      await scene.pause(2 * roundTripMs);
      const seconds = (events.now - returnedAt) / 1_000;
      const bytesMax = catchUpBytesMax(missingBytes(), raft.log.lastIndex - lastIndex, seconds);
      t.true(sentBytes <= bytesMax, `${sentBytes} bytes exceed ${bytesMax}`);
    }));
}

test('a majority that needs a distant member serves again while the load continues', (t) =>
  inCluster(async (scene) => {
    const { cluster, a, pause } = scene;
    const given = { ...DEFAULTS, requestsPerSecond: 300, awayMs: 3_000 };
    const { near, comeBack, missingBytes } = await fallBehind(scene, given);
    comeBack();
    await pause(1_500);
    near.kill();
    const failedAt = cluster.events.now;
    const roundTripsMax = 2 * doublingRoundTrips(missingBytes());
    await a.kv.put('state', 'on');
    t.true(cluster.events.now - failedAt <= roundTripsMax * given.roundTripMs);
  }));

test('the protocol page states the bounds that the simulation asserts', (t) => {
  const page = readFileSync(new URL('../../docs/internals/protocol.md', import.meta.url), 'utf8');
  for (const formula of CATCH_UP_FORMULAS) t.true(page.includes(formula), formula);
});
