/**
 * Scenario: n3 receives the leader's heartbeats, but entries to it are delayed and its responses are lost. The leader
 * n1 compacts its log, regains contact with n3 and sends a snapshot. The delayed entries arrive while n3 is fetching
 * the snapshot's records. They extend beyond the snapshot, so n3 must not install those records.
 */

import type { ScenarioContext, Steps } from './context.ts';

const LOG = 'late';
const WRITERS = 4;
/** A leader has at most 128 appends in flight per follower, so the write rate must be low and snapshots frequent. */
const WRITE_EVERY_MS = 25;
const SNAPSHOT_AFTER_MAX = 25;
/** Longer than any election timeout: the leader then compacts entries that n3 lacks. */
const UNREACHABLE_MS = 600;
const ENTRY_DELAY_MS = 1_200;
/** The snapshot's state arrives this long before the entries, and its records this long after them. */
const STATE_BEFORE_MS = 1;
const RECORDS_AFTER_MS = 20;

export function* deliverDelayedEntries(context: ScenarioContext): Steps {
  const { events, network, servers, snapshotAfterEntries, startClient, advance } = context;
  if (snapshotAfterEntries > SNAPSHOT_AFTER_MAX) return;
  const roles = yield* context.awaitRoles();
  if (roles === null) return;
  const { oldLeader, raft, follower: lagging } = roles;
  let isFinished = false;

  network.cut(lagging.node, oldLeader.node, 1);
  yield* advance(UNREACHABLE_MS);
  const others = servers.filter((candidate) => candidate !== oldLeader && candidate !== lagging);
  const entriesArriveAt = events.now + ENTRY_DELAY_MS;
  const delayUntil = (untilMs: number): void =>
    void network.backlogs.set(lagging.node, { untilMs, clearedMs: 0 });
  delayUntil(entriesArriveAt);
  const lastReceivedIndex = raft.log.lastIndex;
  const creator = startClient(({ client }) => client.logs.create(LOG));
  const writers = Array.from({ length: WRITERS }, () =>
    startClient(async ({ client, clock }) => {
      while (!isFinished) {
        await clock.pause(WRITE_EVERY_MS);
        await client.append(LOG, 'x').catch(() => {});
        // A read makes the leader send a heartbeat, which carries the commit index.
        await client.kv.get('x').catch(() => {});
      }
    }),
  );
  yield* advance(entriesArriveAt - events.now, () => raft.log.snapshotIndex > lastReceivedIndex);
  // The snapshot must not include the last entries in flight, so cut the responses that would commit them.
  const restoreResponses = network.block(others, [oldLeader]);
  yield* advance(2 * WRITE_EVERY_MS);
  network.cut(lagging.node, oldLeader.node, -1);
  const remainingMs = (): number => entriesArriveAt - STATE_BEFORE_MS - events.now;
  const isSnapshotOffered = yield* advance(
    remainingMs(),
    () => raft.progress(lagging.node)?.state === 'snapshot',
  );
  restoreResponses();
  if (isSnapshotOffered) {
    delayUntil(entriesArriveAt - STATE_BEFORE_MS);
    yield* advance(remainingMs());
    delayUntil(entriesArriveAt + RECORDS_AFTER_MS);
  }
  yield* advance(entriesArriveAt + RECORDS_AFTER_MS - events.now);
  network.backlogs.delete(lagging.node);
  isFinished = true;
  yield* advance(UNREACHABLE_MS);
  for (const life of [creator, ...writers]) life.dead = true;
}
