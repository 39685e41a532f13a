// A program that works under a lock must learn of its loss, however it leaves its `await using` block.

import test from 'ava';
import { BrambleError, LockLostError, RefusedError } from '#core/base/errors.ts';
import type { Client } from '#core/client/client.ts';
import type { LockHandle } from '#core/client/lock/lock.ts';
import { oneServer, refused, settled } from '../support/fake-servers.ts';

const aborted = (signal: AbortSignal): Promise<void> =>
  new Promise((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }));

const WAYS: Readonly<Record<string, (lock: LockHandle, client: Client) => Promise<unknown>>> = {
  returns: () => Promise.resolve(),
  'throws by throwIfAborted()': async ({ signal }) => signal.throwIfAborted(),
  "throws the signal's reason": async ({ signal }) => {
    throw signal.reason;
  },
  'throws what the signal led to': async ({ signal }) => {
    throw new Error('the operation was aborted', { cause: signal.reason });
  },
  'appends under the lock': (lock, client) => client.append('log', 'x', { lock }),
};

for (const [way, work] of Object.entries(WAYS)) {
  test(`LockHandle: a block that ${way} after the loss of its lock ends with a LockLostError`, async (t) => {
    const { clock, client } = oneServer({ renew: refused(2, 'lease-ended') });
    const block = async (): Promise<void> => {
      await using lock = await client.lock('files');
      await aborted(lock.signal);
      await work(lock, client);
    };
    const error: unknown = await settled(clock, block()).catch((thrown: unknown) => thrown);
    t.false(error instanceof RefusedError);
    if (!(error instanceof LockLostError)) return t.fail(String(error));
    t.is(error.name, 'LockLostError');
    t.is(error.code, 2);
    t.is(error.reason, 'none');
    t.true(error.definite);
    t.regex(error.message, /lock "files" \(token \d+\)/);
    t.true(error instanceof BrambleError);
  });
}

test('LockLostError: when both the work and a disposal throw after the loss, the error keeps its fields and its cause holds both', async (t) => {
  const { clock, client } = oneServer({ renew: refused(2, 'lease-ended') });
  const stopped = new Error('The operation was aborted');
  const closing = new Error('Cannot close the file');
  const block = async (): Promise<void> => {
    await using lock = await client.lock('files');
    await using _file = { [Symbol.asyncDispose]: () => Promise.reject(closing) };
    await aborted(lock.signal);
    throw stopped;
  };
  const error: unknown = await settled(clock, block()).catch((thrown: unknown) => thrown);
  t.is(Reflect.get(error as object, 'code'), 2, 'before any instanceof check');
  t.is((error as Error).name, 'LockLostError');
  if (!(error instanceof LockLostError)) return t.fail(String(error));
  t.regex(error.message, /is lost/);
  const other = await disposing(new Error('one')).catch((thrown: unknown) => thrown);
  t.is((other as Error).name, 'SuppressedError');
  t.is(Reflect.get(other as object, 'code'), undefined);
  t.is((error.cause as { error: unknown }).error, closing);
  t.is((error.cause as { suppressed: unknown }).suppressed, stopped);
  t.true(error instanceof LockLostError, 'each time');
});

test('LockLostError: no other error is an instance of it', (t) => {
  for (const other of [
    null,
    undefined,
    'text',
    new Error('SuppressedError'),
    { name: 'LockLostError' },
    suppressing(),
  ])
    t.false((other as unknown) instanceof LockLostError);
});

function suppressing(): Error {
  return Object.assign(new Error('An error was suppressed'), { error: new Error('one'), suppressed: 'two' });
}

async function disposing(problem: Error): Promise<void> {
  await using _resource = { [Symbol.asyncDispose]: () => Promise.reject(problem) };
  throw new Error('two');
}
