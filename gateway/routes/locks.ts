/**
 * Locks over HTTP: a client holds a lock for as long as its connection is open.
 *
 * The response is a stream of JSON lines, one immediately and then one per second, even while the client waits. The
 * heartbeat keeps proxies from closing the connection and lets the gateway detect a disconnect. Only the line that
 * grants the lock has `token`.
 *
 * Invariant: when the connection ends, the gateway releases the lock or cancels the wait.
 */

import type { LockInfo } from 'bramble';
import * as z from 'zod';
import { isInScope } from '../access/access.ts';
import type { Reply, Stream } from '../http/messages.ts';
import {
  decimal,
  duration,
  LeaseName,
  Lock,
  LockLine,
  LockName,
  PositiveInteger,
  ReleasedLock,
} from '../http/schemas.ts';
import type { Call } from '../routing/call.ts';
import { json, type Route } from '../routing/route.ts';
import { holdByLease } from './leases.ts';
import { lockStream, untilAborted, waitBeforeHeaders } from './lock-lines.ts';
import { inPath, inQuery, LINES, LOCK_OPTIONS, lockOptionsOf, withinLeaseLimits } from './parameters.ts';

const LOCK = inPath('lock', LockName, 'The name of the lock. It may contain slashes and colons.', {
  scopeKind: 'name',
});
const NAME_FILTER = inQuery('name', LockName, 'Only this lock, without `client` and `slots`.', {
  scopeKind: 'name',
});
const WAIT = inQuery(
  'wait',
  duration(),
  'The longest wait, such as `10s`; by default there is no limit. With `0s`, a lock that is held is refused with 409.',
);
const LEASE = inQuery(
  'lease',
  LeaseName,
  '32 hexadecimal digits that the client chooses, a secret. The lock then belongs to this lease, which the client renews (`POST /v1/leases/…`). If the gateway dies, send the same request to another one. A lease that has lost its lock is refused with `lease-ended`.',
);

const UP_TO_TOKEN = inQuery(
  'up-to-token',
  decimal(PositiveInteger),
  'Release only the holders whose fencing token is at most this; 409 if all holders have a higher one.',
);

async function holdLock(call: Call): Promise<Stream> {
  const lock = call.required(LOCK);
  const waitMs = call.get(WAIT);
  const lease = call.get(LEASE);
  if (lease !== undefined) return holdByLease(call, { lock, lease, waitMs });
  const { clock } = call.parts;
  const queued = Promise.withResolvers<void>();
  const disconnected = new AbortController();
  const signal = AbortSignal.any([call.request.signal, disconnected.signal]);
  const acquiring = call.client.lock(lock, {
    waitMs,
    ...lockOptionsOf(call),
    signal,
    onQueued: queued.resolve,
  });
  await (waitMs === 0 ? acquiring : waitBeforeHeaders(clock, acquiring, queued.promise));
  return lockStream(lock, clock, async (lines, writer) => {
    untilAborted(writer.signal).catch((reason) => disconnected.abort(reason));
    if (waitMs !== 0) lines.setState('waiting');
    const handle = await acquiring;
    try {
      lines.setState('held', { token: handle.token, mode: handle.mode, ttlMs: handle.ttlMs });
      await untilAborted(writer.signal, handle.signal);
    } finally {
      // The release is durable, because the fencing token may be presented to any gateway. It is not awaited, so that
      // the last line reaches the client before the next holder has the lock. Releasing a lost lock fails, which is
      // ignored.
      handle.release({ durable: true }).catch(() => {});
    }
  });
}

const Locks = z.array(Lock);

const toLockJson = ({ lock, grants, waiters }: LockInfo): z.output<typeof Lock> => ({
  lock,
  holders: grants.map(({ token, mode, slots, ttlMs, remainingMs, client }) => ({
    token,
    mode,
    slots,
    ttlMs,
    remainingMs,
    client,
  })),
  waiters: waiters.length,
  queue: waiters.map(({ mode, client }) => ({ mode, client })),
});

async function list(call: Call): Promise<Reply> {
  const name = call.get(NAME_FILTER);
  const { locks: table } = call.client;
  const locks = name === undefined ? await table.list() : [(await table.find(name)) ?? []].flat();
  return json(Locks, locks.filter(({ lock }) => isInScope(call.principal, lock)).map(toLockJson));
}

async function forceRelease(call: Call): Promise<Reply> {
  const lock = call.required(LOCK);
  await call.client.locks.forceRelease(lock, { upToToken: call.get(UP_TO_TOKEN) });
  call.audited = { type: 'force-release', lock };
  return json(ReleasedLock, { lock });
}

export const LOCK_ROUTES: readonly Route[] = [
  {
    id: 'listLocks',
    method: 'GET',
    path: '/v1/locks',
    summary: 'List the locks that clients hold or wait for',
    details:
      '`remainingMs` is the remaining lease time on the leader’s clock. The first in `queue` gets the lock next.',
    right: 'read',
    parameters: [NAME_FILTER],
    responses: { 200: { help: 'The locks in the order of their names', schema: Locks } },
    run: list,
  },
  {
    id: 'holdLock',
    method: 'POST',
    path: '/v1/locks/{lock+}',
    summary: 'Wait for a lock, and hold it while the connection is open',
    details:
      'The response has one JSON line immediately, and then one per second. `state` is `waiting`, `held`, `lost` or `refused`, and with a lease `leased` in place of `held`. Only the line that grants has `token`: send it with writes as `Bramble-Token`. `lost` and `refused` have a `problem`, and end the response. To release the lock, close the connection.',
    right: 'write',
    parameters: [LOCK, WAIT, LEASE, ...LOCK_OPTIONS],
    isIdempotent: true,
    isAcquire: true,
    responses: {
      200: { help: 'Lines, until the lock or the connection ends', type: LINES.type, schema: LockLine },
    },
    run: (call) => withinLeaseLimits(call, call.get(LEASE), () => holdLock(call)),
  },
  {
    id: 'forceRelease',
    method: 'DELETE',
    path: '/v1/locks/{lock+}',
    summary: 'Force-release a lock',
    details: 'The next waiter gets the lock immediately. A holder finds out at its next renewal.',
    right: 'administer',
    parameters: [LOCK, UP_TO_TOKEN],
    responses: { 200: { help: 'The lock', schema: ReleasedLock } },
    run: forceRelease,
  },
];
