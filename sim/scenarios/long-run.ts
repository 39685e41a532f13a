/**
 * Scenarios that outlast a normal run: crashed waiters, a lease that is never renewed, an unresponsive session, and a
 * session sustained only by keep-alives. Some runs end with a minute of these on an otherwise idle cluster.
 */

import { CLOCK_DRIFT_MAX, SESSION_TIMEOUT_MS } from '../../core/base/limits.ts';
import type { Life } from '../world/events.ts';
import { waitOnBusyMachine } from './busy-machine.ts';
import { stallCluster } from './cluster-stall.ts';
import type { ScenarioContext, Steps } from './context.ts';
import { countLeaderPolls } from './leader-polling.ts';

/** Longer than the session timeout, so that only this lease keeps the session alive. */
const TTL_MS = SESSION_TIMEOUT_MS + 5_000;
/** Time to commit an entry or two, and for the leader to check its sessions. */
const SLACK_MS = 3_000;
const ELECTION_MS_MAX = 60_000;
const LOCK = 'files';
const SHORT_LOCK = 'ledger';
/**
 * A waiter retransmits three times within this TTL. The leader drops a crashed waiter before the holder's lease
 * expires.
 */
const SHORT_TTL_MS = 1_600;

export function* longRun(context: ScenarioContext): Steps {
  const { isServing, advance } = context;
  yield* advance(ELECTION_MS_MAX, isServing);
  yield* crashWaiter(context);
  yield* waitBehindWriter(context);
  yield* waitForLongLease(context);
  yield* stallCluster(context);
  yield* countLeaderPolls(context);
  yield* waitOnBusyMachine(context);
}

/**
 * The leader must neither revoke a grant on behalf of a crashed waiter nor grant that waiter the lock. A try-lock must
 * succeed once the holder's lease has expired.
 */
function* crashWaiter(context: ScenarioContext): Steps {
  const { leader, startClient, advance, fail } = context;
  const tokens = (): string =>
    Array.from(leader()?.server?.inside.machine.grants(SHORT_LOCK) ?? [], ({ token }) => token).join();
  let isQueued = false;
  const holder = startClient(({ client }) => client.lock(SHORT_LOCK, { ttlMs: SLACK_MS, autoRenew: false }));
  if (!(yield* advance(SLACK_MS, () => holder.isDone)))
    return fail(`no client gets lock ${SHORT_LOCK} on a healthy cluster`);
  holder.dead = true;
  const onQueued = (): void => {
    isQueued = true;
  };
  const waiter = startClient(({ client }) => client.lock(SHORT_LOCK, { ttlMs: SHORT_TTL_MS, onQueued }));
  yield* advance(SLACK_MS, () => isQueued);
  waiter.dead = true;
  const heldTokens = tokens();
  const term = (): number | undefined => leader()?.server?.inside.raft.term;
  const crashedInTerm = term();
  yield* advance(2 * SLACK_MS);
  // A new leader gives every waiter time to find it, so it may take the crashed one for alive.
  if (term() === crashedInTerm && (heldTokens === '' || tokens() !== heldTokens))
    return fail(`token ${heldTokens} of lock ${SHORT_LOCK} was revoked on behalf of a crashed waiter`);
  const next = startClient(({ client }) => client.lock(SHORT_LOCK, { ttlMs: SHORT_TTL_MS }));
  if (!(yield* advance(SHORT_TTL_MS / 2, () => next.isDone)))
    fail(`lock ${SHORT_LOCK} has expired but is not granted to the only live waiter`);
  next.dead = true;
  yield* advance(2 * SLACK_MS);
  // The try-lock must succeed. If the crashed holder's expired grant still blocked it, the rejection would fail the
  // run.
  const tryLocker = startClient(({ client }) => client.lock(SHORT_LOCK, { try: true }));
  yield* advance(SLACK_MS, () => tryLocker.isDone);
  tryLocker.dead = true;
}

/**
 * A reader holds a lock, a writer waits for it, and a second reader waits behind the writer. The second reader must not
 * overtake the writer, and must get the lock once the writer has crashed, although no grant ends.
 */
function* waitBehindWriter(context: ScenarioContext): Steps {
  const { leader, startClient, advance, fail } = context;
  let arrivedCount = 0;
  const onQueued = (): void => {
    arrivedCount += 1;
  };
  const holder = startClient(({ client }) => client.lock(SHORT_LOCK, { shared: true }).then(onQueued));
  yield* advance(SLACK_MS, () => arrivedCount === 1);
  const writer = startClient(({ client }) => client.lock(SHORT_LOCK, { onQueued }));
  yield* advance(SLACK_MS, () => arrivedCount === 2);
  const reader = startClient(({ client }) => client.lock(SHORT_LOCK, { shared: true, onQueued }));
  if (!(yield* advance(SLACK_MS, () => arrivedCount === 3)))
    return fail(`only ${arrivedCount} of three clients hold or wait for lock ${SHORT_LOCK}`);
  if (yield* advance(SLACK_MS, () => reader.isDone))
    return fail(`a reader got lock ${SHORT_LOCK} ahead of a waiting writer`);
  writer.dead = true;
  if (!(yield* advance(SLACK_MS, () => reader.isDone)))
    return fail(`a reader of lock ${SHORT_LOCK} is blocked by a crashed writer`);
  const grants = [...(leader()?.server?.inside.machine.grants(SHORT_LOCK) ?? [])];
  if (grants.length !== 2)
    return fail(`two readers share lock ${SHORT_LOCK}, but it has ${grants.length} grants`);
  // The first reader's lease expires, while the second keeps renewing its own.
  holder.dead = true;
  const next = startClient(({ client }) => client.lock(SHORT_LOCK));
  if (yield* advance(SLACK_MS, () => next.isDone))
    fail(`a reader of lock ${SHORT_LOCK} lost it because another reader's lease expired`);
  for (const life of [reader, next]) life.dead = true;
}

function* waitForLongLease(context: ScenarioContext): Steps {
  const { events, leader, startClient, advance, fail } = context;
  let heldUntil = 0;
  const holder = startClient(async ({ client, clock }) => {
    const handle = await client.lock(LOCK, { ttlMs: TTL_MS, autoRenew: false });
    heldUntil = clock.toWorld(handle.deadline);
  });
  if (!(yield* advance(SLACK_MS + TTL_MS, () => heldUntil > 0)))
    return fail(`no client gets lock ${LOCK} on a healthy cluster`);
  holder.dead = true;

  const sessions = (): number[] => leader()?.server?.inside.machine.sessions() ?? [];
  const existingSessions = new Set(sessions());
  let grantedAt = 0;
  let secondGrantedAt = 0;
  let secondWaiter: Life | null = null;
  const onQueued = (): void => {
    secondWaiter ??= startClient(async ({ client }) => {
      await client.lock(LOCK);
      secondGrantedAt = events.now;
    });
  };
  const waiter = startClient(async ({ client }) => {
    await client.lock(LOCK, { onQueued });
    grantedAt = events.now;
  });
  const idleClient = startClient(({ client }) => client.kv.put('idle', 'yes'));
  const newSessions = (): number[] => sessions().filter((session) => !existingSessions.has(session));
  yield* advance(SLACK_MS, () => newSessions().length === 3);
  const openedSessions = newSessions();
  if (openedSessions.length !== 3)
    return fail(`three clients connected, but the sessions are ${openedSessions.join(', ')}`);

  const isGranted = yield* advance(TTL_MS * (1 + 2 * CLOCK_DRIFT_MAX) + SLACK_MS, () => grantedAt > 0);
  if (!isGranted)
    return fail(`lock ${LOCK} is not granted to the waiter after a lease of ${TTL_MS} ms has expired`);
  if (grantedAt < heldUntil)
    return fail(
      `lock ${LOCK} is granted to the waiter ${(heldUntil - grantedAt).toFixed(3)} ms before its holder's deadline`,
    );
  const liveSessions = (): string => sessions().join(', ');
  if (!(yield* advance(SLACK_MS, () => liveSessions() === openedSessions.join(', '))))
    return fail(
      `only the sessions ${openedSessions.join(', ')} are alive, but the leader has ${liveSessions() || 'none'}`,
    );
  // A new leader has not heard from any client yet, and must not expire their sessions for that reason.
  const administrator = startClient(async ({ client }) => {
    // The leader refuses this if the faults have left only one server.
    await client.members.transferLeader('').catch(() => {});
    await client.close();
  });
  yield* advance(SLACK_MS, () => administrator.isDone);
  yield* advance(SLACK_MS);
  if (liveSessions() !== openedSessions.join(', '))
    return fail(
      `after a leader change, the sessions ${openedSessions.join(', ')} should exist, but the leader has ${liveSessions() || 'none'}`,
    );
  if (secondGrantedAt > 0) return fail(`lock ${LOCK} was revoked although its holder renews it`);
  for (const life of [waiter, secondWaiter as Life | null, idleClient]) if (life !== null) life.dead = true;
}
