// Callers can close an iterator while it waits for new data.

import { Readable } from 'node:stream';
import test from 'ava';
import { cancellableItems } from '#core/client/data/cancellable-iterator.ts';
import { A, type FakeServers, oneServer, pass, scene, settled, willing } from '../support/fake-servers.ts';

const quiet = willing({
  'read-log': () => {},
  'kv-list': (_request, reply) => reply({ type: 'kv-entries', entries: [], revision: 1, more: false }),
  'kv-changes': () => {},
});

/** An open client also requests the members. */
const readsOf = (servers: FakeServers): number => servers.sent.length - servers.of('status').length;

test('cancellableIterator: return() ends a waiting tail or watch, and the client sends no more requests', async (t) => {
  const { clock, servers, client } = scene({ [A]: quiet });
  for (const waiting of [client.tail('log', { follow: true }), client.kv.watch()]) {
    const next = waiting.next();
    clock.advance(20);
    await settled(clock, Promise.resolve());
    t.deepEqual(await settled<unknown>(clock, waiting.return()), { done: true, value: undefined });
    t.deepEqual(await next, { done: true, value: undefined });
    const requested = readsOf(servers);
    clock.advance(60_000);
    t.is(readsOf(servers), requested);
  }
});

test('cancellableIterator: a stream over a waiting tail or watch closes when the caller destroys it', async (t) => {
  const { clock, servers, client } = scene({ [A]: quiet });
  for (const waiting of [client.tail('log', { follow: true }), client.kv.watch()]) {
    const stream = Readable.from(waiting).on('error', () => {});
    stream.resume();
    await pass(clock, 20);
    stream.destroy(new Error('its reader has gone'));
    await pass(clock, 20);
    t.true(stream.closed);
    const requested = readsOf(servers);
    clock.advance(60_000);
    t.is(readsOf(servers), requested);
  }
});

test('cancellableIterator: when the caller’s signal aborts, the iterator rejects with that signal’s reason', async (t) => {
  const { clock, client } = oneServer({ 'read-log': () => {} });
  const stop = new AbortController();
  const next = client.tail('log', { follow: true, signal: stop.signal }).next();
  stop.abort(new Error('enough'));
  await t.throwsAsync(settled(clock, next), { message: 'enough' });
});

async function* twoBatches() {
  yield [1, 2, 3];
  yield [4];
}

test('cancellableItems: calls that overlap get the items of all batches in order', async (t) => {
  const items = cancellableItems(undefined, twoBatches);
  const steps = await Promise.all(Array.from({ length: 6 }, () => items.next()));
  t.deepEqual(
    steps.map(({ value }) => value),
    [1, 2, 3, 4, undefined, undefined],
  );
});

test('cancellableItems: an abort or a close ends it in the middle of a batch', async (t) => {
  const stop = new AbortController();
  const aborted = cancellableItems(stop.signal, twoBatches);
  const closed = cancellableItems(undefined, twoBatches);
  await Promise.all([aborted.next(), closed.next()]);
  stop.abort(new Error('enough'));
  await t.throwsAsync(aborted.next(), { message: 'enough' });
  await closed.return();
  for (const items of [aborted, closed]) t.like(await items.next(), { done: true });
});
