/**
 * Leases over HTTP: locks that are not tied to a connection or a gateway. A client renews its lease at any gateway.
 *
 * Invariants for a lease with a stream (`POST /v1/locks/LOCK?lease=`):
 * - The end of the connection releases the lease, unless it was renewed since the connection broke.
 * - If the gateway stops, or the API token is revoked, the lock stays with the lease until that expires.
 * - A stream never takes a lock again for a lease that has lost it. A client that reconnects must learn of the loss.
 */

import { CODES, type HolderOptions, type Lease as LeaseState, RefusedError } from 'bramble';
import * as z from 'zod';
import type { Reply, Stream } from '../http/messages.ts';
import { asIndefinite, badRequest, refused } from '../http/problem.ts';
import {
  decimal,
  duration,
  Lease,
  LeaseName,
  LockLine,
  LockName,
  PositiveInteger,
  ReleasedLease,
} from '../http/schemas.ts';
import { ClientDisconnected } from '../http/stream-writer.ts';
import type { Call } from '../routing/call.ts';
import { optionsBody, readOptions } from '../routing/json-body.ts';
import { json, type Route } from '../routing/route.ts';
import { lockStream, untilAborted, waitBeforeHeaders } from './lock-lines.ts';
import {
  CLIENT,
  holderOptions,
  inPath,
  inQuery,
  LOCK_OPTIONS,
  lockOptionsOf,
  withinLeaseLimits,
} from './parameters.ts';

/** The maximum wait of one acquire call. The next call keeps the same position in the queue. */
const WAIT_MS_MAX = 10_000;
/** If a request arrives on a connection that is already closed, the client may have left this long ago. */
const PROXY_DELAY_MS = 30_000;
const WAIT_EXPIRED = new Error('The wait is over');

export const LEASE = inPath('lease', LeaseName, '32 hexadecimal digits that the client chooses, a secret.');
const LOCK = inQuery('lock', LockName, 'The name of the lock.', { scopeKind: 'name', isRequired: true });
const WAIT = inQuery(
  'wait',
  duration(),
  'How long this request waits. It gets 202 after `10s` at the latest.',
);
const TOKEN = inQuery(
  'token',
  decimal(PositiveInteger),
  'Renew only the grant with this fencing token; otherwise 409.',
);

/** A program may send back the response or the line that granted its lock. */
const Grant = z
  .strictObject(
    {
      token: PositiveInteger.nullable().describe(
        '409 unless the lease holds its lock with this fencing token.',
      ),
      lock: LockName.describe('409 unless the lease holds or awaits this lock.'),
      lease: LeaseName.describe('The same as in the path.'),
      ttlMs: Lease.shape.ttlMs,
      remainingMs: Lease.shape.remainingMs,
      state: LockLine.shape.state,
      mode: LockLine.shape.mode,
    },
    'an object',
  )
  .partial()
  .meta({
    id: 'Grant',
    description: 'A fencing token, or a whole grant. The body changes nothing about the lease.',
  });

export interface LeaseStreamOptions {
  readonly lock: string;
  readonly lease: string;
  readonly waitMs: number | undefined;
}

export async function holdByLease(call: Call, { lock, lease, waitMs }: LeaseStreamOptions): Promise<Stream> {
  const { client, clock, leaseStreams, stopping } = call.parts;
  const options = { lease, once: true, ...lockOptionsOf(call) };
  const openedAt = leaseStreams.now();
  const deadline = clock.now() + (waitMs ?? Number.POSITIVE_INFINITY);
  const unregisterStream = leaseStreams.attach(lease);
  /**
   * Unregisters the stream, and releases the lease if the wait expired or the client disconnected. After any other
   * failure the lease stays, because it may hold another lock, or this lock through another stream.
   */
  const detach = async (cause: unknown, disconnectedAt = leaseStreams.now()): Promise<void> => {
    const shouldRelease =
      cause === WAIT_EXPIRED || (cause instanceof ClientDisconnected && !cause.isUnresponsive);
    if (!unregisterStream() || !shouldRelease || stopping.aborted) return;
    await client.leases.releaseUnlessRenewed(lease, leaseStreams.now() - disconnectedAt).catch(() => {});
  };
  const waitExpiredProblem = () =>
    refused(CODES.notHolder, 'wait-cancelled', `Cannot acquire lock "${lock}": the wait is over`);

  const firstAttempt = client.leases.acquire(lock, { ...options, waitMs: 0 });
  try {
    await waitBeforeHeaders(clock, firstAttempt);
    if (waitMs === 0 && (await firstAttempt).token === null) throw WAIT_EXPIRED;
  } catch (error) {
    await detach(error);
    throw error === WAIT_EXPIRED ? waitExpiredProblem() : error;
  }
  return lockStream(lock, clock, async (lines, { signal }) => {
    // A proxy may deliver a request long after its client has given up on it.
    let disconnectedAt = signal.aborted
      ? Math.min(leaseStreams.earliestDisconnectAt(), openedAt - PROXY_DELAY_MS)
      : undefined;
    signal.addEventListener('abort', () => {
      disconnectedAt = leaseStreams.earliestDisconnectAt();
    });
    try {
      lines.setState('waiting');
      let state = await firstAttempt;
      while (state.token === null) {
        const remainingMs = deadline - clock.now();
        if (remainingMs <= 0) throw WAIT_EXPIRED;
        state = await client.leases.acquire(lock, {
          ...options,
          signal,
          waitMs: Math.min(WAIT_MS_MAX, remainingMs),
        });
      }
      lines.setState('leased', { token: state.token, ttlMs: state.ttlMs });
      await untilAborted(signal);
    } catch (error) {
      await detach(error, disconnectedAt);
      throw error === WAIT_EXPIRED ? waitExpiredProblem() : error;
    }
  });
}

export const leaseReply = (lease: LeaseState): Reply =>
  json(Lease, lease, { status: lease.token === null ? 202 : 200 });

async function acquire(call: Call): Promise<Reply> {
  const lease = call.required(LEASE);
  const options = { lease, ...lockOptionsOf(call) };
  const { signal, halfClosed } = call.request;
  const waitMs = Math.min(WAIT_MS_MAX, call.get(WAIT) ?? WAIT_MS_MAX);
  const { leases } = call.client;
  const lock = call.required(LOCK);
  // A client that has half-closed the connection may have given up and released the lease. The gateway therefore
  // neither waits nor reacquires a lease that has ended. The half-close may be visible only after the first round trip.
  if (halfClosed.aborted)
    return leaseReply(await leases.acquire(lock, { ...options, waitMs: 0, once: true }));
  const clientGone = AbortSignal.any([signal, halfClosed]);
  const attempt = (once: boolean) => leases.acquire(lock, { ...options, waitMs, signal: clientGone, once });
  // Reacquire only a lease that had ended before this request, not one that ends while the request waits.
  const reacquire = async (error: Error): Promise<LeaseState> => {
    if (!(error.cause instanceof RefusedError && error.cause.reason === 'lease-used')) throw error;
    // The refusal may have been read before a half-close that arrived earlier. Two turns include a poll of all sockets.
    for (let turn = 0; turn < 2; turn++) await new Promise<void>((resolve) => call.parts.clock.soon(resolve));
    clientGone.throwIfAborted();
    return attempt(false);
  };
  try {
    return leaseReply(await attempt(true).catch(reacquire));
  } catch (error) {
    if (!clientGone.aborted || error !== clientGone.reason) throw error;
    if (signal.aborted) throw asIndefinite(error);
    return leaseReply(await leases.renew(lease).catch((cause) => Promise.reject(asIndefinite(cause))));
  }
}

function trackedAcquire(call: Call): Promise<Reply> {
  const { signal, halfClosed } = call.request;
  return call.parts.leaseAcquires.track(
    call.required(LEASE),
    () => signal.aborted || halfClosed.aborted,
    withinLeaseLimits(call, call.required(LEASE), () => acquire(call)),
  );
}

/** What a request expects of its lease. */
interface Expected {
  readonly token: number | undefined;
  readonly lock: string | undefined;
}

const notHeld = (detail: string) => refused(CODES.notHolder, 'lease-ended', detail);

function expectedOf(call: Call): Expected {
  const { token, lock, lease, ...rest } = readOptions(call, Grant);
  if (lease !== undefined && lease !== call.required(LEASE))
    throw badRequest('The body names another lease than the path');
  // Every grant names its lock. Without it, `ttlMs` is probably meant to change the lease.
  const [setting] = Object.keys(rest);
  if (setting !== undefined && lock === undefined)
    throw badRequest(`The body cannot set "${setting}"; send only "token", or a whole grant`);
  const [first, second] = new Set([call.get(TOKEN) ?? [], token ?? []].flat());
  if (second !== undefined) throw notHeld(`The lease cannot have both fencing tokens ${first} and ${second}`);
  return { token: first, lock };
}

async function renewAs(
  call: Call,
  { token, lock }: Expected,
  holder: HolderOptions = {},
): Promise<LeaseState> {
  const state = await call.client.leases.renew(call.required(LEASE), { ...holder, token });
  if (lock === undefined || lock === state.lock) return state;
  throw refused(
    CODES.notHolder,
    'lease-of-another-lock',
    `The lease is for lock "${state.lock}", not "${lock}"`,
  );
}

const renew = async (call: Call): Promise<Reply> =>
  leaseReply(await renewAs(call, expectedOf(call), holderOptions(call)));

async function release(call: Call): Promise<Reply> {
  const lease = call.required(LEASE);
  const expected = expectedOf(call);
  const { token, lock } = expected;
  await call.parts.leaseAcquires.waitForAbandoned(lease);
  // A release has no condition, so a renewal checks the grant.
  if (token !== undefined || lock !== undefined)
    await renewAs(call, expected).catch((error: unknown) => {
      if (token === undefined || !(error instanceof RefusedError && error.reason === 'lease-ended'))
        throw error;
      throw notHeld(`Cannot release the lease: it has ended, or does not have the fencing token ${token}`);
    });
  await call.client.leases.release(lease);
  return json(ReleasedLease, { lease });
}

const ROUTE_DEFAULTS = { path: '/v1/leases/{lease}', right: 'write', isIdempotent: true } as const;
export const HELD_OR_WAITING = {
  200: { help: 'The lease holds the lock', schema: Lease },
  202: { help: 'The lease waits for the lock, and `token` is null', schema: Lease },
};

export const LEASE_ROUTES: readonly Route[] = [
  {
    ...ROUTE_DEFAULTS,
    id: 'acquireLease',
    method: 'PUT',
    summary: 'Acquire a lock by a lease, without a connection',
    details:
      'After 202, send the same request again, to any gateway, to keep the position in the queue. Choose a new lease for each acquisition: one that has ended takes the lock again, with another `token`.',
    parameters: [LOCK, LEASE, WAIT, ...LOCK_OPTIONS],
    isAcquire: true,
    responses: HELD_OR_WAITING,
    run: trackedAcquire,
  },
  {
    ...ROUTE_DEFAULTS,
    id: 'renewLease',
    method: 'POST',
    summary: 'Renew a lease',
    details:
      'Renew it every quarter of `ttlMs`. After 200, the lock is held for `ttlMs` from the moment when the client sent the request. 409: the lease has ended, or the request has a stale fencing token, be it in the query, in `Bramble-Token` or in a body such as `{"token":17}`.',
    parameters: [LEASE, TOKEN, CLIENT],
    body: optionsBody(Grant),
    responses: HELD_OR_WAITING,
    run: renew,
  },
  {
    ...ROUTE_DEFAULTS,
    id: 'releaseLease',
    method: 'DELETE',
    summary: 'Release a lease, or end its wait',
    details:
      'The next waiter gets the lock immediately. 409: the lease had already ended, or the request has a stale fencing token, as in a renewal.',
    parameters: [LEASE],
    body: optionsBody(Grant),
    responses: { 200: { help: 'The lease has ended', schema: ReleasedLease } },
    run: release,
  },
];
