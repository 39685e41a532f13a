/**
 * Scenarios that take longer than a run of faults: waiting clients that are gone, a lease that no client renews, a
 * session that falls silent, and a session that only its keep-alives keep. Now and then a run ends with a minute of
 * this, on a cluster where nothing else happens.
 */

import { CLOCK_DRIFT_MAX, SESSION_TIMEOUT_MS } from '../../core/base/limits.ts';
import type { QuietTime, Steps } from '../run.ts';
import type { Life } from '../world/events.ts';
import { waitOnBusyMachine } from './busy-machine.ts';
import { standStill } from './cluster-stall.ts';
import { askInTurns } from './leader-polling.ts';
import { clientStarter, type StartClient } from './start-client.ts';

/** Longer than a session may be silent, so that only this lease keeps the session. */
const TTL_MS = SESSION_TIMEOUT_MS + 5_000;
/** Time for an entry or two, and for the leader to look at its sessions. */
const SLACK_MS = 3_000;
const ELECTED_MS_MAX = 60_000;
const LOCK = 'files';
const SHORT_LOCK = 'ledger';
/**
 * A waiting client should let itself be heard three times within this. If it is gone, the leader gives it up before the
 * holder's lease is over.
 */
const SHORT_TTL_MS = 1_600;

export function* longRun(options: QuietTime): Steps {
  const { leader, pass } = options;
  yield* pass(ELECTED_MS_MAX, () => leader()?.server?.inside.raft.serving === true);
  const startClient = clientStarter(options);
  yield* waitInVain(options, startClient);
  yield* waitBehindWriter(options, startClient);
  yield* waitLong(options, startClient);
  yield* standStill(options, startClient);
  yield* askInTurns(options, startClient);
  yield* waitOnBusyMachine(options, startClient);
}

/**
 * The leader must not end a grant for a waiting client that is gone, and must not give that client the lock. A client
 * that wants the lock at once or not at all must get it when the holder's lease is over.
 */
function* waitInVain({ leader, pass, fail }: QuietTime, startClient: StartClient): Steps {
  const tokens = (): string =>
    Array.from(leader()?.server?.inside.machine.grants(SHORT_LOCK) ?? [], ({ token }) => token).join();
  let isQueued = false;
  let isHeld = false;
  let isGranted = false;
  const holder = startClient(async ({ client }) => {
    await client.lock(SHORT_LOCK, { ttlMs: SLACK_MS, autoRenew: false });
    isHeld = true;
  });
  if (!(yield* pass(SLACK_MS, () => isHeld))) return fail(`no client gets lock ${SHORT_LOCK} in peace`);
  holder.dead = true;
  const onQueued = (): void => {
    isQueued = true;
  };
  const waiter = startClient(({ client }) =>
    client.lock(SHORT_LOCK, { ttlMs: SHORT_TTL_MS, onQueued }).then(() => {}),
  );
  yield* pass(SLACK_MS, () => isQueued);
  waiter.dead = true;
  const held = tokens();
  yield* pass(2 * SLACK_MS, () => false);
  if (held === '' || tokens() !== held)
    return fail(`token ${held} of lock ${SHORT_LOCK} is ended for one who waits no more`);
  const next = startClient(async ({ client }) => {
    await client.lock(SHORT_LOCK, { ttlMs: SHORT_TTL_MS });
    isGranted = true;
  });
  if (!(yield* pass(SHORT_TTL_MS / 2, () => isGranted)))
    fail(`lock ${SHORT_LOCK} is over, and is not given to the only one who still waits`);
  next.dead = true;
  yield* pass(2 * SLACK_MS, () => false);
  // If the lock were refused because of the client that is gone, the error would fail the run.
  let isTaken = false;
  const hasty = startClient(async ({ client }) => {
    await client.lock(SHORT_LOCK, { try: true });
    isTaken = true;
  });
  yield* pass(SLACK_MS, () => isTaken);
  hasty.dead = true;
}

/**
 * A reader holds a lock, a writer waits for it, and a second reader waits behind the writer. The second reader must not
 * get the lock while the writer waits. It must get the lock once the writer is gone, although no grant ends.
 */
function* waitBehindWriter({ leader, pass, fail }: QuietTime, startClient: StartClient): Steps {
  let arrived = 0;
  let isJoined = false;
  const onQueued = (): void => {
    arrived += 1;
  };
  const holder = startClient(({ client }) => client.lock(SHORT_LOCK, { shared: true }).then(onQueued));
  yield* pass(SLACK_MS, () => arrived === 1);
  const writer = startClient(({ client }) => client.lock(SHORT_LOCK, { onQueued }).then(() => {}));
  yield* pass(SLACK_MS, () => arrived === 2);
  const reader = startClient(async ({ client }) => {
    await client.lock(SHORT_LOCK, { shared: true, onQueued });
    isJoined = true;
  });
  if (!(yield* pass(SLACK_MS, () => arrived === 3)))
    return fail(`of three people, ${arrived} got to lock ${SHORT_LOCK}`);
  if (yield* pass(SLACK_MS, () => isJoined))
    return fail(`a reader got lock ${SHORT_LOCK} before a writer who still waits`);
  writer.dead = true;
  if (!(yield* pass(SLACK_MS, () => isJoined)))
    return fail(`a reader of lock ${SHORT_LOCK} waits for a writer who is gone`);
  const grants = [...(leader()?.server?.inside.machine.grants(SHORT_LOCK) ?? [])];
  if (grants.length !== 2)
    return fail(`two readers share lock ${SHORT_LOCK}, and its grants are ${grants.length}`);
  // The lease of the first reader runs out. The second one goes on reading.
  holder.dead = true;
  let isTaken = false;
  const next = startClient(async ({ client }) => {
    await client.lock(SHORT_LOCK);
    isTaken = true;
  });
  if (yield* pass(SLACK_MS, () => isTaken))
    fail(`a reader of lock ${SHORT_LOCK} loses it, since the lease of another one is over`);
  for (const life of [reader, next]) life.dead = true;
}

function* waitLong({ events, leader, pass, fail }: QuietTime, startClient: StartClient): Steps {
  let heldUntil = 0;
  const holder = startClient(async ({ client, clock }) => {
    const handle = await client.lock(LOCK, { ttlMs: TTL_MS, autoRenew: false });
    heldUntil = clock.toWorld(handle.deadline);
  });
  if (!(yield* pass(SLACK_MS + TTL_MS, () => heldUntil > 0)))
    return fail(`no client gets lock ${LOCK} in peace`);
  holder.dead = true;

  const sessions = (): number[] => leader()?.server?.inside.machine.sessions() ?? [];
  const known = new Set(sessions());
  let grantedAt = 0;
  let takenAt = 0;
  let behind: Life | null = null;
  const onQueued = (): void => {
    behind ??= startClient(async ({ client }) => {
      await client.lock(LOCK);
      takenAt = events.now;
    });
  };
  const waiter = startClient(async ({ client }) => {
    await client.lock(LOCK, { onQueued });
    grantedAt = events.now;
  });
  const idle = startClient(({ client }) => client.kv.put('idle', 'yes').then(() => {}));
  const come = (): number[] => sessions().filter((session) => !known.has(session));
  yield* pass(SLACK_MS, () => come().length === 3);
  const opened = come();
  if (opened.length !== 3) return fail(`three people came, and the sessions are ${opened.join(', ')}`);

  const isGranted = yield* pass(TTL_MS * (1 + 2 * CLOCK_DRIFT_MAX) + SLACK_MS, () => grantedAt > 0);
  if (!isGranted) return fail(`lock ${LOCK} is not passed on when a lease of ${TTL_MS} ms is over`);
  if (grantedAt < heldUntil)
    return fail(
      `lock ${LOCK} is passed on ${(heldUntil - grantedAt).toFixed(3)} ms before its holder's deadline`,
    );
  const left = (): string => sessions().join(', ');
  if (!(yield* pass(SLACK_MS, () => left() === opened.join(', '))))
    return fail(`only the sessions ${opened.join(', ')} were heard, and there are ${left() || 'none'}`);
  // A new leader has not heard any client yet. It must not end their sessions for that.
  let isOver = false;
  startClient(async ({ client }) => {
    // The leader refuses this if the faults have left only one server.
    await client.members.transferLeader('').catch(() => {});
    await client.close();
    isOver = true;
  });
  yield* pass(SLACK_MS, () => isOver);
  yield* pass(SLACK_MS, () => false);
  if (left() !== opened.join(', '))
    return fail(`another leads, and of the sessions ${opened.join(', ')} there are left ${left() || 'none'}`);
  if (takenAt > 0) return fail(`lock ${LOCK} is taken from a holder who renews it`);
  for (const life of [waiter, behind as Life | null, idle]) if (life !== null) life.dead = true;
}
