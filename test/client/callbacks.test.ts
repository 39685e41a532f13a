// Callbacks that the client calls, and abort signals that callers share among many calls.

import { getEventListeners } from 'node:events';
import process from 'node:process';
import test from 'ava';
import type { ResponseBody } from '#core/wire/client-messages.ts';
import { flush, oneServer, pass, settled } from '../support/fake-servers.ts';

const ack: ResponseBody = { type: 'ack' };

/**
 * The client rethrows a callback's error later, as an unhandled rejection. This list collects those errors, so that
 * they do not fail the run.
 */
const thrown: unknown[] = [];
process.on('unhandledRejection', (reason, promise) => {
  promise.catch(() => thrown.push(reason));
});
const thrower = (message: string) => () => {
  throw new Error(message);
};
const isThrown = async (message: string): Promise<boolean> => {
  await new Promise((resolve) => setImmediate(resolve));
  return thrown.some((error) => (error as Error).message === message);
};

test('onRenewed: when a listener throws, the client keeps renewing and the error surfaces', async (t) => {
  const { clock, client } = oneServer();
  const lock = await settled(clock, client.lock('files'));
  let renewals = 0;
  lock.onRenewed(thrower('onRenewed'));
  lock.onRenewed(() => renewals++);
  await pass(clock, 10_000);
  t.true(lock.held);
  t.true(renewals > 10, String(renewals));
  t.true(await isThrown('onRenewed'));
});

test('onQueued: when the callback throws, an abort still reaches the server', async (t) => {
  const { clock, servers, client } = oneServer({ acquire: ack });
  const stop = new AbortController();
  const waiting = client.lock('files', { signal: stop.signal, onQueued: thrower('onQueued') });
  await pass(clock, 100);
  stop.abort();
  await t.throwsAsync(waiting, { name: 'AbortError' });
  await pass(clock, 100);
  t.is(servers.of('cancel-acquire').length, 1);
  t.true(await isThrown('onQueued'));
});

test('logger: the client signals the loss of a lock even if the logger throws', async (t) => {
  const logger = { log: thrower('logger') };
  const { clock, client } = oneServer({}, { logger });
  const lock = await settled(clock, client.lock('files', { autoRenew: false }));
  const { signal } = lock;
  await pass(clock, 3_000);
  t.true(signal.aborted);
  t.true(await isThrown('logger'));
});

test('lock: calls that share a signal add only one listener to it, and an abort ends them all', async (t) => {
  const { clock, client } = oneServer({ acquire: ack });
  const stop = new AbortController();
  let listeners = 0;
  const add = stop.signal.addEventListener.bind(stop.signal);
  stop.signal.addEventListener = (...given: Parameters<typeof add>) => {
    listeners++;
    add(...given);
  };
  const calls = Array.from({ length: 20 }, () => client.lock('files', { signal: stop.signal }));
  const ends = Promise.allSettled(calls);
  await flush();
  stop.abort(new Error('enough'));
  const reasons = (await settled(clock, ends)).map((end) => (end.status === 'rejected' ? end.reason : null));
  t.deepEqual(new Set(reasons), new Set([stop.signal.reason]));
  t.is(listeners, 1);
});

test('lock: the client removes its listener from the signal after the call, so that Node can free the signal', async (t) => {
  const { clock, client } = oneServer();
  const { signal } = new AbortController();
  const lock = await settled(clock, client.lock('files', { signal }));
  t.deepEqual(getEventListeners(signal, 'abort'), []);
  await settled(clock, lock.release());
});
