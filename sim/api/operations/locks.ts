/** Session locks: every option of `lock`, and the methods of a handle and of `locks`. */

import { GRANTS_PER_SESSION_MAX, TTL_MAX_MS, WAITERS_PER_LOCK_MAX } from '../../../core/base/limits.ts';
import type { LockHandle } from '../../../core/client/lock/lock.ts';
import type { LockOptions } from '../../../core/client/options/types.ts';
import { NEVER } from '../history.ts';
import type { Call, User } from '../user.ts';
import { LOCKS } from '../workload.ts';
import { GrantRecord, Grants, holdersMax, type Sharing } from './grants.ts';

const SHARING_OPTIONS: readonly Sharing[] = [
  {},
  {},
  {},
  { shared: true },
  { mode: 'shared' },
  { mode: 'exclusive' },
  { slots: 1 },
  { slots: 2 },
  { slots: 3 },
];

const grantRecordFor = ({ workload }: User, { token }: LockHandle): GrantRecord =>
  workload.singleton(Grants).records.get(token) as GrantRecord;

function drawOptions(user: User): LockOptions {
  const { prng, workload } = user;
  const waitMs = prng.chance(workload.plan.servers === 1 ? 0.4 : 0.08) ? 2_500 : prng.pick([0, 20, 150]);
  return {
    ...prng.pick(SHARING_OPTIONS),
    ...(prng.chance(0.2)
      ? { try: true }
      : prng.chance(0.8)
        ? { waitMs }
        : { signal: user.abortAfter(waitMs) }),
    ...user.maybe(0.4, { ttlMs: prng.pick([1, 1_600, 5_000, TTL_MAX_MS]) }),
    ...user.maybe(0.2, { autoRenew: false }),
    ...user.maybe(0.2, { holder: 'a job' }),
    ...user.maybe(0.2, { onQueued: () => {} }),
  };
}

export async function acquire(
  user: User,
  lock = user.prng.pick(LOCKS),
  options = drawOptions(user),
): Promise<Call<unknown>> {
  const { workload } = user;
  const grants = workload.singleton(Grants);
  const attempt = grants.attempt(lock);
  const grant = { lock, holdersMax: holdersMax(options) };
  const limitRefusals = [
    ...(workload.has('many-grants') ? (['too-many-grants'] as const) : []),
    ...(workload.has('many-grants') || workload.has('leases') ? (['too-many-waiters'] as const) : []),
  ];
  const call = await user.call(['lock', lock, options], () => user.client.lock(lock, options), {
    refusals: ['lock-is-held', 'wait-cancelled', ...limitRefusals],
  });
  if (call.type === 'ok') {
    const handle = call.value;
    const grantRecord = new GrantRecord(user, call, handle.token, grant);
    const onRenewed = (): void => grantRecord.recordRenewal(user, handle.remainingMs, handle.ttlMs);
    onRenewed();
    handle.onRenewed(onRenewed);
    user.handles.push(handle);
    user.check(
      call,
      handle.held && !handle.signal.aborted && handle.deadline > user.clock.now()
        ? null
        : 'the new handle does not hold the lock',
    );
    attempt.toMs = call.toMs;
  } else if (call.type === 'refused' && call.reason === 'lock-is-held') {
    attempt.toMs = call.toMs;
    user.observe(call, (model) => {
      const isFree = model.copy().grant(Number.MAX_SAFE_INTEGER, grant) === null;
      return isFree && !grants.isContended(lock, call, attempt) ? 'the lock is free' : null;
    });
  } else if (call.type === 'refused' && call.reason === 'too-many-waiters' && !workload.has('many-grants')) {
    // A lease stays in the queue after its call has returned, so a few users can fill a scaled-down queue.
    user.check(call, grants.countAttempts(lock) > WAITERS_PER_LOCK_MAX ? null : 'the queue cannot be full');
  }
  return call;
}

export async function reenter(user: User): Promise<void> {
  if (user.handles.length === 0) return;
  const handle = user.prng.pick(user.handles);
  const options = user.prng.pick([{}, { shared: true }, { shared: false }, { mode: 'shared' }] as const);
  // If the grant has ended in the meantime, the request reacquires the lock and the client releases it.
  const attempt = user.workload.singleton(Grants).attempt(handle.name);
  const isUpgrade = handle.mode === 'shared' && 'shared' in options && !options.shared;
  const call = await user.call(
    ['reenter', handle.token, options],
    async () => (await handle.reenter(options)).depth,
    {
      refusals: [
        'lock-is-held',
        'too-many-grants',
        ...(isUpgrade ? (['shared-holder-asks-exclusive'] as const) : []),
      ],
    },
  );
  if (call.type !== 'ok') return;
  attempt.toMs = call.toMs;
  user.check(call, isUpgrade ? 'a shared holder became the exclusive one' : null);
  user.observe(call, (model) => (model.grants.has(handle.token) ? null : 'the grant has ended'));
}

export async function release(user: User): Promise<void> {
  const { prng, workload } = user;
  if (user.handles.length === 0) return;
  const handle = prng.pick(user.handles);
  const grantRecord = grantRecordFor(user, handle);
  const isLast = handle.depth <= 1;
  const wasHeld = handle.held;
  if (isLast) {
    grantRecord.recordReleaseStart(workload.now());
    user.handles = user.handles.filter((other) => other !== handle);
  }
  const releaseStyle = prng.pick(['plain', 'plain', 'dispose', 'durable', 'plain, then durable'] as const);
  const call = await user.call(['release', handle.token, releaseStyle], async () => {
    if (releaseStyle === 'dispose') return handle[Symbol.asyncDispose]();
    if (releaseStyle !== 'durable') await handle.release();
    if (releaseStyle === 'durable' || (releaseStyle !== 'plain' && isLast))
      await handle.release({ durable: true });
  });
  // Only the loss of a leader can undo a deferred release.
  if (call.type === 'ok' && isLast && wasHeld && (releaseStyle.endsWith('durable') || workload.isFaultFree))
    grantRecord.recordReleaseEnd(call.toMs);
}

export async function forceRelease(user: User, lock = user.prng.pick(LOCKS)): Promise<Call<unknown>> {
  const grants = user.workload.singleton(Grants);
  grants.recordForcedRelease(lock);
  const call = await user.call(['locks.forceRelease', lock], () => user.client.locks.forceRelease(lock), {
    refusals: ['no-such-lock'],
  });
  if (call.type === 'refused')
    user.observe(call, (model) => (model.holders(lock).length > 0 ? 'the lock is held' : null));
  if (call.type === 'refused' || call.type === 'failed') return call;
  user.change({
    ...call,
    toMs: call.type === 'ok' ? call.toMs : NEVER,
    apply: (model) => {
      const holders = model.holders(lock);
      for (const token of holders) model.endGrant(token);
      return holders.length === 0 && call.type === 'unknown' ? 'the forced release has no effect' : null;
    },
  });
  return call;
}

export async function listLocks(user: User): Promise<void> {
  const grants = user.workload.singleton(Grants);
  const limit = user.prng.chance(0.2) ? 1 : undefined;
  const only = limit !== undefined && user.prng.chance(0.5) ? user.prng.pick(LOCKS) : undefined;
  const isMany = only === LOCKS[0];
  const call = await (only === undefined
    ? user.call(['locks.list', limit], () => user.client.locks.list(limit))
    : isMany
      ? user.call(['locks.findMany', LOCKS], () => user.client.locks.findMany(LOCKS))
      : user.call(['locks.find', only], async () => {
          const found = await user.client.locks.find(only);
          return found === null ? [] : [found];
        }));
  if (call.type !== 'ok') return;
  const listedLocks = new Map(
    call.value.flatMap(({ lock, grants }) => grants.map(({ token }) => [token, lock])),
  );
  user.workload.checks.push(() => {
    for (const { token, grant, firstKnownAtMs, heldUntilMs, endedByMs } of grants.records.values()) {
      const isCertain =
        firstKnownAtMs < call.fromMs && heldUntilMs > call.toMs && !grants.wasForced(grant.lock, call.toMs);
      const isAskedFor = limit === undefined || (isMany ? LOCKS : [only]).some((name) => name === grant.lock);
      if (isCertain && isAskedFor && listedLocks.get(token) !== grant.lock)
        return `${call.label} lacks token ${token}`;
      if (endedByMs < call.fromMs && listedLocks.has(token))
        return `${call.label} has token ${token}, which was released`;
    }
    return null;
  });
}

/** Exceeds the limit on grants per session or on waiters per lock. */
export async function acquireMany(user: User): Promise<void> {
  const isSingleLock = user.prng.chance(0.5);
  const acquireOne = (_: unknown, at: number) =>
    acquire(user, isSingleLock ? 'x' : `lock-${at}`, { waitMs: 50 });
  await Promise.all(Array.from({ length: GRANTS_PER_SESSION_MAX + 2 }, acquireOne));
}

/** Closes the user's client, which releases its locks. */
export async function close(user: User): Promise<void> {
  const { client, workload, prng } = user;
  for (const handle of user.handles.splice(0))
    grantRecordFor(user, handle).recordReleaseStart(workload.now());
  await user.call(['close'], () => (prng.chance(0.5) ? client.close() : client[Symbol.asyncDispose]()));
}

export async function reconnect(user: User): Promise<void> {
  await close(user);
  user.client = user.connect();
}
