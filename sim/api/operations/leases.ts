/** Named leases. Any user may continue a lease that another one started, but only one user at a time. */

import { hex } from '../../../core/base/bytes.ts';
import { SESSIONS_MAX, TTL_MAX_MS, TTL_MIN_MS } from '../../../core/base/limits.ts';
import type { Lease } from '../../../core/client/lock/leases.ts';
import type { LeaseOptions } from '../../../core/client/options/types.ts';
import { mismatch, NEVER } from '../history.ts';
import type { Grant } from '../model.ts';
import type { Call, User } from '../user.ts';
import { LOCKS } from '../workload.ts';
import { GrantRecord, Grants, holdersMax } from './grants.ts';
import { acquire } from './locks.ts';

export interface NamedLease {
  /** Undefined until the library has generated a name. */
  name: string | undefined;
  readonly lock: string;
  readonly ttlMs: number;
  readonly createdAtMs: number;
  /** All grants requested under this name. */
  readonly requestedGrants: Grant[];
  grantRecord: GrantRecord | null;
  /** The start time of the first release with an unknown outcome. That release may also end a later grant. */
  indefiniteReleaseMs: number;
  /** The last renewal that confirmed the lock. It does not protect a later grant under the same name. */
  renewal: { readonly token: number; readonly fromMs: number } | null;
  isBusy: boolean;
}

export class Leases {
  readonly all: NamedLease[] = [];
}

function newLease(user: User, lock: string, ttlMs: number): NamedLease {
  const { prng, workload } = user;
  const name = prng.chance(0.7) ? hex(prng.bytes(16)) : undefined;
  return {
    name,
    lock,
    ttlMs,
    createdAtMs: workload.now(),
    requestedGrants: [],
    grantRecord: null,
    indefiniteReleaseMs: NEVER,
    renewal: null,
    isBusy: false,
  };
}

export async function useLease(user: User): Promise<void> {
  const { prng, workload } = user;
  const { all } = workload.singleton(Leases);
  const idle = all.filter(({ isBusy, name }) => !isBusy && name !== undefined);
  const isNew = idle.length === 0 || prng.chance(0.25);
  const lease = isNew
    ? newLease(user, prng.pick(LOCKS), prng.pick([1_600, 1_600, 5_000, TTL_MAX_MS]))
    : prng.pick(idle);
  if (isNew) all.push(lease);
  lease.isBusy = true;
  const action = isNew
    ? 'acquire'
    : prng.pick(['acquire', 'acquire', 'renew', 'release', 'abandon'] as const);
  if (action === 'renew') await renew(user, lease);
  else if (action !== 'acquire')
    await releaseLease(user, lease, action === 'release' ? null : prng.pick([0, 50, 60_000]));
  else {
    const waitMs = prng.chance(workload.plan.servers === 1 ? 0.3 : 0.05) ? 2_500 : prng.pick([0, 30]);
    await acquireLease(user, lease, prng.chance(0.9) ? lease.lock : prng.pick(LOCKS), {
      ...prng.pick([{}, {}, { shared: true }, { shared: true }, { slots: 2 }]),
      ...(prng.chance(0.85) ? { waitMs } : { signal: user.abortAfter(waitMs) }),
      ...user.maybe(0.2, { holder: 'a script' }),
      ...user.maybe(0.2, { once: true }),
    });
  }
  lease.isBusy = false;
}

export async function acquireLease(
  user: User,
  lease: NamedLease,
  lock: string,
  leaseOptions: LeaseOptions,
): Promise<Call<Lease>> {
  const grant = { lock, holdersMax: holdersMax(leaseOptions) };
  const options = { ...leaseOptions, ttlMs: lease.ttlMs, lease: lease.name };
  const differsFromEarlier = lease.requestedGrants.some((earlier) => !isSameGrant(earlier, grant));
  lease.requestedGrants.push(grant);
  user.workload.singleton(Grants).attempt(lock);
  const call = await user.call(
    ['leases.acquire', lock, options],
    () => user.client.leases.acquire(lock, options),
    {
      refusals: [
        ...(['lease-ended', 'waiter-not-heard', 'too-many-waiters', 'too-many-grants'] as const),
        ...(user.workload.has('many-grants') ? (['too-many-leases'] as const) : []),
        ...(differsFromEarlier ? (['lease-of-another-lock', 'lease-of-another-mode'] as const) : []),
      ],
    },
  );
  if (call.type !== 'ok') return call;
  lease.name = call.value.lease;
  user.check(call, mismatch(lock, call.value.lock));
  recordGrant(user, lease, call, grant);
  return call;
}

const isSameGrant = (a: Grant, b: Grant): boolean => a.lock === b.lock && a.holdersMax === b.holdersMax;

/**
 * Records the grant that a lease response reports. `grant` is its expected lock and mode, or null if they are unknown.
 */
function recordGrant(
  user: User,
  lease: NamedLease,
  call: Call<Lease> & { type: 'ok' },
  grant: Grant | null,
): void {
  const { token, remainingMs, ttlMs } = call.value;
  if (token === null) return observeNotHeld(user, lease, call);
  if (lease.grantRecord?.token !== token) {
    if (grant === null) return;
    // An earlier call may have created the grant that this call reports.
    lease.grantRecord = new GrantRecord(user, { ...call, fromMs: lease.createdAtMs }, token, grant);
    lease.grantRecord.recordReleaseStart(lease.indefiniteReleaseMs);
  }
  const { grantRecord } = lease;
  const isExpectedGrant = grant === null || isSameGrant(grant, grantRecord.grant);
  user.check(
    call,
    isExpectedGrant ? null : `token ${token} was granted for up to ${grantRecord.grant.holdersMax} holders`,
  );
  user.observe(call, (model) => (model.grants.has(token) ? null : `token ${token} has ended`));

  grantRecord.recordRenewal(user, remainingMs, ttlMs);
}

function observeNotHeld(user: User, { grantRecord }: NamedLease, call: Call<unknown>): void {
  if (grantRecord !== null)
    user.observe(call, (model) =>
      model.grants.has(grantRecord.token) ? `the lease still holds token ${grantRecord.token}` : null,
    );
}

async function renew(user: User, lease: NamedLease): Promise<void> {
  const name = lease.name as string;
  const options = {
    ...user.maybe(0.3, { holder: 'another script' }),
    ...user.maybe(0.3, { token: lease.grantRecord?.token ?? 1 }),
  };
  const call = await user.call(
    ['leases.renew', name, options],
    () => user.client.leases.renew(name, options),
    {
      refusals: ['lease-ended'],
    },
  );
  if (call.type === 'refused') observeNotHeld(user, lease, call);
  if (call.type !== 'ok') return;
  user.check(call, mismatch(options.token ?? call.value.token, call.value.token));
  if (call.value.token !== null) lease.renewal = { token: call.value.token, fromMs: call.fromMs };
  const [first] = lease.requestedGrants as [Grant];
  recordGrant(
    user,
    lease,
    call,
    lease.requestedGrants.every((grant) => isSameGrant(grant, first)) ? first : null,
  );
}

/** `withinMs`: keep the lease if it was renewed within this time; null releases it unconditionally. */
async function releaseLease(user: User, lease: NamedLease, withinMs: number | null): Promise<void> {
  const name = lease.name as string;
  const { leases } = user.client;
  const run = () =>
    withinMs === null ? leases.release(name).then(() => true) : leases.releaseUnlessRenewed(name, withinMs);
  const call = await user.call(['leases.release', name, withinMs], run, {
    refusals: ['lease-ended'],
  });
  if (call.type === 'refused') observeNotHeld(user, lease, call);
  if (call.type === 'unknown') lease.indefiniteReleaseMs = Math.min(lease.indefiniteReleaseMs, call.fromMs);
  if (call.type !== 'unknown' && !(call.type === 'ok' && call.value)) return;
  const { renewal, grantRecord } = lease;
  const isRenewed = renewal !== null && renewal.token >= (grantRecord?.token ?? 0);
  // The lease was renewed within `withinMs`, so this call cannot have released it: it had already ended.
  if (call.type === 'ok' && withinMs !== null && isRenewed && renewal.fromMs >= call.fromMs - withinMs)
    return observeNotHeld(user, lease, call);
  lease.grantRecord?.recordReleaseStart(call.fromMs);
  if (call.type === 'ok') lease.grantRecord?.recordReleaseEnd(call.toMs);
}

/** Lets a lease expire without waiters, then acquires its lock. Waiting is cheap only with a single server. */
export async function acquireAfterExpiry(user: User): Promise<void> {
  if (user.workload.plan.servers > 1) return;
  const lock = user.prng.pick(LOCKS);
  const call = await acquireLease(user, newLease(user, lock, TTL_MIN_MS), lock, { waitMs: 0 });
  if (call.type !== 'ok' || call.value.token === null) return;
  await user.clock.pause(TTL_MIN_MS * user.prng.pick([0.99, 1, 1.01]));
  await acquire(user, lock, { try: true });
}

/** Takes more leases than there can be sessions. Other clients must still be served. */
export async function acquireManyLeases(user: User): Promise<void> {
  const { workload } = user;
  if (workload.singleton(Grants).records.size > SESSIONS_MAX) return;
  for (let count = 0; count <= SESSIONS_MAX; count++) {
    const lock = `job-${workload.uniqueNumber()}`;
    await acquireLease(user, newLease(user, lock, TTL_MAX_MS), lock, { waitMs: 0 });
  }
}
