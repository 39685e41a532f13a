/**
 * Locks over HTTP: a client holds a lock for as long as its connection stands.
 *
 * The answer is one JSON object a line, at once and then every second, also while the client waits. Only the line that
 * grants has `token`. So proxies keep the connection, and the gateway soon learns that the client has gone.
 *
 * Invariant: when the connection ends, the gateway gives the lock back or takes the wait back.
 */

import type { LockHandle, LockInfo } from 'bramble';
import { reaches } from './access.ts';
import { holdByLease, LEASE_HELP } from './leases.ts';
import { Lines } from './lock-lines.ts';
import type { Outlet } from './outlet.ts';
import { LINES, LOCK_PARAMETERS, lockOptionsOf } from './parameters.ts';
import { problemOf } from './problem.ts';
import { type Call, json, type Route } from './route.ts';
import type { Reply, Standing } from './server.ts';

/** Resolves when one of the signals is aborted. */
function firstOf(...signals: readonly AbortSignal[]): Promise<void> {
  const any = AbortSignal.any([...signals]);
  return new Promise((resolve) => {
    if (any.aborted) resolve();
    else any.addEventListener('abort', () => resolve(), { once: true });
  });
}

async function holdLock(call: Call): Promise<Standing> {
  const lock = call.name('lock');
  const waitMs = call.duration('wait');
  const ttlMs = call.duration('ttl');
  const lease = call.text('lease');
  if (lease !== null) return holdByLease(call, lease);
  const acquire = (signal: AbortSignal): Promise<LockHandle> =>
    call.client.lock(lock, { waitMs, ttlMs, ...lockOptionsOf(call), signal });
  // A client that does not wait gets the refusal as the status of its answer.
  const soon = waitMs === 0 ? await acquire(call.signal) : null;
  return {
    headers: { 'content-type': LINES.type },
    async stream(outlet) {
      const lines = new Lines(lock, outlet, call.clock);
      try {
        if (soon === null) await lines.turn('waiting');
        await holdWhileThere(soon ?? (await acquire(outlet.signal)), lines, outlet);
      } catch (error) {
        if (!outlet.signal.aborted) await lines.turn('refused', { problem: problemOf(error).body });
      } finally {
        lines.stop();
      }
    },
  };
}

async function holdWhileThere(handle: LockHandle, lines: Lines, outlet: Outlet): Promise<void> {
  const { token, ttlMs, mode, signal } = handle;
  try {
    await lines.turn('held', { token, mode, ttlMs });
    await firstOf(signal, outlet.signal);
    if (signal.aborted && !outlet.signal.aborted) {
      await lines.turn('lost', { problem: problemOf(signal.reason).body });
    }
  } finally {
    // A lost lock cannot be released, and its client knows already. The release is durable, since any gateway may be
    // given the token.
    await handle.release({ durable: true }).catch(() => {});
  }
}

// --- looking at locks ------------------------------------------------------------------------------------------------

const shown = ({ lock, grants, waiters }: LockInfo) => ({
  lock,
  holders: grants.map(({ token, mode, ttlMs, remainingMs, client }) => ({
    token,
    mode,
    ttlMs,
    remainingMs,
    client,
  })),
  waiters: waiters.length,
  queue: waiters.map(({ mode, client }) => ({ mode, client })),
});

async function list(call: Call): Promise<Reply> {
  const locks = await call.client.locks.list();
  return json(200, locks.filter(({ lock }) => reaches(call.holder, lock)).map(shown));
}

async function forceRelease(call: Call): Promise<Reply> {
  const lock = call.name('lock');
  await call.client.locks.forceRelease(lock);
  return json(200, { lock });
}

// --- the table -------------------------------------------------------------------------------------------------------

export const LOCK_ROUTES: readonly Route[] = [
  {
    method: 'GET',
    path: '/v1/locks',
    summary: 'List the locks that clients hold or wait for',
    details:
      '`remainingMs` is what is left of a lease on the leader’s clock. `client` is who holds the lock or waits for it, if known. The first in `queue` gets the lock next.',
    right: 'read',
    parameters: [],
    answer: {
      status: 200,
      help: 'A list',
      fields: { lock: 'string', holders: 'array', waiters: 'integer', queue: 'array' },
    },
    run: list,
  },
  {
    method: 'POST',
    path: '/v1/locks/{lock}',
    type: LINES.type,
    summary: 'Wait for a lock, and hold it as long as the connection stands',
    details:
      'A line of JSON comes at once and then every second. `state` is `waiting`, `held`, `lost` or `refused`, and with a lease `leased` in place of `held`. Only the line that grants has `token`: send it along with writes as `Bramble-Token`. `lost` and `refused` say why in `problem`, and end the answer. To release the lock, close the connection.',
    right: 'write',
    parameters: [
      {
        name: 'wait',
        in: 'query',
        type: 'duration',
        help: 'The longest wait, such as `10s`; without it, for ever. `0s`: a lock that is held is refused with 409.',
      },
      ...LOCK_PARAMETERS,
      { name: 'lease', in: 'query', type: 'text', help: LEASE_HELP },
      {
        name: 'ttl',
        in: 'query',
        type: 'duration',
        help: 'After how long the lock passes on if the gateway dies; `2s` by default.',
      },
    ],
    answer: {
      status: 200,
      help: 'Lines, until the lock or the connection ends',
      fields: { lock: 'string', state: 'string', token: 'integer', problem: 'object' },
    },
    run: holdLock,
  },
  {
    method: 'DELETE',
    path: '/v1/locks/{lock}',
    summary: 'Take a lock away from its holders',
    details: 'The next client has it at once. A holder learns of it with its next renewal.',
    right: 'administer',
    parameters: [],
    answer: { status: 200, help: 'The lock', fields: { lock: 'string' } },
    run: forceRelease,
  },
];
