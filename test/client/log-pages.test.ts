// Where readers of a log start, and how they distinguish it from another log of the same name.

import test from 'ava';
import { utf8 } from '#core/base/bytes.ts';
import { RefusedError, UsageError } from '#core/base/errors.ts';
import { NAME_PATTERN } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import { precedingName } from '#core/client/data/log-pages.ts';
import type { ReadOptions } from '#core/client/options/types.ts';
import { A, type Handler, refused, scene, settled, willing } from '../support/fake-servers.ts';

/** Serves a log whose records hold their own offsets. */
function logs(state: { id: number; start: number; count: number }): Handler {
  return willing({
    'read-log': ({ body }, reply) => {
      if (body.type !== 'read-log') return;
      const { from, identity } = body;
      const own = `c.${state.id}`;
      if (identity !== undefined && identity !== '' && identity !== own)
        return reply(refused(1, 'no-such-log'));
      if (from < state.start) return reply(refused(8, 'trimmed-away'));
      const records = Array.from({ length: Math.max(0, state.count - from) }, (_, at) =>
        utf8(`${from + at}`),
      );
      const announced = identity === undefined ? {} : { identity: own };
      reply({ type: 'records', from, count: state.count, records, ...announced });
    },
    'log-list': ({ body }, reply) => {
      const { after } = body as { after: string };
      const log = { name: 'log', guard: null, chain: 0, bytes: 0, ...state };
      reply({ type: 'logs', logs: after < 'log' ? [log] : [], more: false });
    },
  });
}

test('read, tail: without from, reading a trimmed log starts at the first record that is kept', async (t) => {
  const { clock, client } = scene({ [A]: logs({ id: 1, start: 2, count: 4 }) });
  const { records, next } = await settled(clock, client.read('log'));
  t.deepEqual([records.map(({ text }) => text), next], [['2', '3'], 4]);
  const tail = client.tail('log');
  t.is((await settled(clock, tail.next())).value?.offset, 2);
  await t.throwsAsync(settled(clock, client.read('log', { from: 0 })), { instanceOf: RefusedError });
});

test('read, tail: with last, reading starts that many records before the end, or at the first that is kept', async (t) => {
  const state = { id: 1, start: 2, count: 6 };
  const { clock, client } = scene({ [A]: logs(state) });
  const read = async (options: ReadOptions) =>
    (await settled(clock, client.read('log', options))).records.map(({ offset }) => offset);
  t.deepEqual(await read({ last: 3 }), [3, 4, 5]);
  t.deepEqual(await read({ last: 3, limit: 2 }), [3, 4]);
  t.deepEqual(await read({ last: 9 }), [2, 3, 4, 5]);
  t.deepEqual(await read({ last: 0 }), []);
  const tail = client.tail('log', { last: 1, follow: true });
  t.is((await settled(clock, tail.next())).value?.offset, 5);
  const news = client.tail('log', { last: 0 });
  t.true((await settled(clock, news.next())).done);
  const both = { from: 0, last: 1 };
  await t.throwsAsync(client.read('log', both), {
    instanceOf: UsageError,
    message: /from and last cannot/,
  });
  await t.throwsAsync(client.tail('log', { last: -1 }).next(), { instanceOf: UsageError });
});

test('tail: fails rather than skip records that were trimmed before it read them', async (t) => {
  const state = { id: 1, start: 0, count: 2 };
  const { clock, client } = scene({ [A]: logs(state) });
  const tail = client.tail('log', { follow: true });
  for (const offset of [0, 1]) t.is((await settled(clock, tail.next())).value?.offset, offset);
  Object.assign(state, { start: 5, count: 7 });
  await t.throwsAsync(settled(clock, tail.next()), { instanceOf: RefusedError, message: /trimmed away/ });
});

test('LogRecord.cursor: reading continues after the record, and fails on another log of the same name', async (t) => {
  const state = { id: 1, start: 0, count: 3 };
  const { clock, client } = scene({ [A]: logs(state) });
  const { records, cursor } = await settled(clock, client.read('log', { limit: 2 }));
  t.is(records[1]?.cursor, cursor);
  const rest = await settled(clock, client.read('log', { from: cursor }));
  t.deepEqual(
    rest.records.map(({ offset }) => offset),
    [2],
  );
  Object.assign(state, { id: 2, count: 9 });
  const another = { instanceOf: RefusedError, message: /deleted or replaced/ };
  await t.throwsAsync(settled(clock, client.read('log', { from: cursor })), another);
  await t.throwsAsync(settled(clock, client.tail('log', { from: cursor }).next()), another);
  await t.throwsAsync(client.read('log', { from: '2' }), { instanceOf: UsageError, message: /from is "2"/ });
});

test('precedingName: no name sorts between the result and the given name', (t) => {
  const prng = new Prng(1);
  const letters = [...'-.059AZ_az'];
  const some = (): string =>
    Array.from({ length: prng.between(1, 4) }, () => prng.pick(letters))
      .join('')
      .replace(/^\./, '-');
  const names = Array.from({ length: 300 }, some);
  for (const name of names) {
    const before = precedingName(name);
    t.true(before === '' || NAME_PATTERN.test(before), before);
    t.true(before < name, `${before} before ${name}`);
    for (const other of names)
      t.false(before < other && other < name, `${other} is between ${before} and ${name}`);
  }
});
