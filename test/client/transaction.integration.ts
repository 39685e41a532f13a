// Transactions, counters and conditional writes, through the library and the command line.

import test from 'ava';
import type { Write } from '#core/index.ts';
import { connectTo, sharedServer } from '../support/processes.ts';

const server = sharedServer(test);

test('client.write: all writes are fenced by the lock, and each returns its result', async (t) => {
  const one = await connectTo(t, server());
  await one.logs.create('jobs', { guard: 'worker' });
  const lock = await one.lock('worker');
  const { results } = await one.write(
    [
      { put: 'state', value: 'new', ifRevision: 0 },
      { append: 'jobs', data: 'first' },
      { add: 'done', by: 5 },
    ],
    { lock },
  );
  t.deepEqual(results.slice(1), [0, 5]);
  t.is((await one.kv.get('state'))?.revision, results[0]);
  await lock.release();
  const late: readonly Write[] = [
    { put: 'state', value: 'late' },
    { append: 'jobs', data: 'late' },
  ];
  const token = { lock: 'worker', token: lock.token };
  t.like(await t.throwsAsync(one.write(late, { token })), { code: 2, reason: 'token-not-current' });
  t.is((await one.kv.get('state'))?.value, 'new');
});

test("client.write: the error identifies the failing write by its position in the caller's list", async (t) => {
  const one = await connectTo(t, server());
  await one.kv.put('changed', '1');
  const writes: readonly Write[] = [
    { put: 'fresh', value: '1', ifRevision: 0 },
    { delete: 'changed', ifRevision: 999_999 },
  ];
  const error = await t.throwsAsync(one.write(writes));
  t.like(error, { code: 6, reason: 'revision-differs' });
  t.regex(String(error), /operation 2 failed: the key has a different revision/);
  t.is(await one.kv.get('fresh'), null);
  await one.write([{ add: 'changed' }], { idempotencyKey: 'taken' });
  const taken = await t.throwsAsync(one.write([{ add: 'fresh' }], { idempotencyKey: 'taken' }));
  t.notRegex(String(taken), /operation 1/, 'it is the whole request that is refused');
});

test('client.write: refuses malformed writes, and names the problem', async (t) => {
  const one = await connectTo(t, server());
  const wrong: [unknown, RegExp][] = [
    [[], /0 writes, not 1 to 128/],
    [[{ put: 'a' }], /operation 1: the value is not a string/],
    [[{ add: 'a', by: 0.5 }], /operation 1: 0.5 is not an integer/],
    [[{ put: 'a', value: '' }, { rename: 'a' }], /operation 2: a write must be one of/],
    [[{ append: 'a', data: '' }], /1 to 1048576 bytes, not 0/],
    ['put', /writes is not an array/],
    [Array.from({ length: 129 }, () => ({ add: 'a' })), /129 writes/],
  ];
  for (const [writes, message] of wrong) await t.throwsAsync(one.write(writes as never), { message });
});

test('kv put --if-revision, kv add, write: on the command line', async (t) => {
  const run = async (args: readonly string[], input?: string) => {
    const { code, stdout } = await server().run(args, input === undefined ? {} : { input });
    return `${code} ${stdout}`;
  };
  const [, revision] = (await run(['kv', 'put', 'cli', 'one', '--if-revision', '0'])).trim().split(' ');
  t.is(await run(['kv', 'put', 'cli', 'two', '--if-revision', '0']), '1 ');
  t.regex(await run(['kv', 'put', 'cli', 'two', '--if-revision', revision as string]), /^0 /);
  t.is(await run(['kv', 'add', 'cli/n']), '0 1\n');
  t.is(await run(['kv', 'add', 'cli/n', '-20']), '0 -19\n');
  t.is(await run(['kv', 'add', 'cli']), '4 ');
  t.is(await run(['kv', 'add', 'cli/n', 'x']), '2 ');
  const input = '{"add":"cli/n","by":19}\n\n{"append":"file_0","data":"x"}\n';
  t.is(await run(['write', '--lock', 'files', '--json'], input), '0 {"results":[0,0]}\n');
  t.is(await run(['write'], 'no json'), '2 ');
});
