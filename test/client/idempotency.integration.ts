// Requests under idempotency keys, by the library and the command line, against real servers.

import test from 'ava';
import { type Client, RefusedError } from '#core/index.ts';
import { connectTo, startServer } from '../support/processes.ts';

test('idempotencyKey: another client gets the cached result of every write, also after kill -9', async (t) => {
  const before = await startServer(t);
  const writeAll = async (each: Client) => [
    await each.logs.create('audit', { idempotencyKey: 'create' }),
    await each.append('audit', 'one', { idempotencyKey: 'append' }),
    await each.logs.trim('audit', 1, { idempotencyKey: 'trim' }),
    await each.kv.put('k', '1', { idempotencyKey: 'put' }),
    await each.kv.cas('k', '1', '2', { idempotencyKey: 'cas' }),
    await each.kv.delete('k', { idempotencyKey: 'delete' }),
    await each.logs.delete('audit', { idempotencyKey: 'delete log' }),
  ];
  const first = await writeAll(await connectTo(t, before));
  await before.kill();
  const server = await startServer(t, { dataDir: before.dataDir, listen: before.address });
  const other = await connectTo(t, server);
  t.deepEqual(await writeAll(other), first);
  t.is(await other.kv.get('k'), null);
  t.false((await other.logs.list()).some(({ name }) => name === 'audit'));
  const error = await t.throwsAsync(other.kv.put('k', 'other', { idempotencyKey: 'put' }));
  t.like(error, { code: 4, reason: 'key-of-another-request' });
  t.true(error instanceof RefusedError);
  await t.throwsAsync(other.kv.put('k', '1', { idempotencyKey: 'ü' }), { message: /printable ASCII/ });
});

test('--idempotency-key: a command that runs twice takes effect once', async (t) => {
  const server = await startServer(t);
  const commands = [
    ['log', 'create', 'audit'],
    ['append', 'audit', 'one'],
    ['append', 'file_0', 'two', '--lock', 'files'],
    ['kv', 'put', 'k', '1'],
    ['kv', 'cas', 'k', '1', '2'],
    ['kv', 'delete', 'k'],
    ['log', 'trim', 'audit', '--before', '1'],
    ['log', 'delete', 'audit'],
  ];
  const run = async () => {
    const printed: string[] = [];
    for (const command of commands) {
      const { code, stdout, stderr } = await server.run([...command, '--idempotency-key', command.join(' ')]);
      t.is(code, 0, `${command.join(' ')}: ${stderr}`);
      printed.push(String(stdout));
    }
    return printed;
  };
  t.deepEqual(await run(), await run());
  const { code, stderr } = await server.run(['kv', 'put', 'k', '9', '--idempotency-key', 'kv put k 1']);
  t.is(code, 4);
  t.regex(stderr, /use a new one for each request.*\[key-of-another-request\]/);
});
