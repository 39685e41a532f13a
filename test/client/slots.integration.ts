// Semaphores, through the library and the command line.

import test from 'ava';
import { connectTo, sharedServer, WAIT_TIMEOUT_MS } from '../support/processes.ts';

const server = sharedServer(test);

test('slots: three of four clients hold the lock, and the fourth gets the first slot that is free', async (t) => {
  const client = await connectTo(t, server());
  const slots = 3;
  const held = await Promise.all([1, 2, 3].map(() => client.lock('pool', { slots, ttlMs: WAIT_TIMEOUT_MS })));
  t.like(await t.throwsAsync(client.lock('pool', { slots, try: true })), { reason: 'lock-is-held' });
  await client.kv.put('pool', 'by the second', { lock: held[1] });
  const [listed] = (await client.locks.list()).filter(({ lock }) => lock === 'pool');
  t.deepEqual(
    listed?.grants.map((grant) => [grant.token, grant.slots]),
    held.map(({ token }) => [token, 3]),
  );
  const fourth = client.leases.acquire('pool', { slots, ttlMs: WAIT_TIMEOUT_MS });
  await held[0]?.release();
  const { lease, token } = await fourth;
  t.true((token as number) > (held[2]?.token as number));
  await client.leases.release(lease);
  await t.throwsAsync(client.lock('pool', { slots: 0 }), { message: /slots is 0/ });
  await t.throwsAsync(client.lock('pool', { slots, shared: true }), { message: /cannot be combined/ });
});

test('bramble lock --slots: a second command runs concurrently with the first, and a third does not', async (t) => {
  const args = ['lock', 'jobs', '--slots', '2'];
  const running = [server().start(args), server().start(args)];
  for (const one of running) await one.line(/^\d+$/);
  t.is((await server().run([...args, '--try', '--', 'true'])).code, 1);
  running[0]?.kill('SIGTERM');
  await running[0]?.ended;
  const written = await server().run([...args, '--try', '--', 'sh', '-c', 'echo "$BRAMBLE_TOKEN"']);
  t.is(written.code, 0, written.stderr);
  t.is((await server().run(['lock', 'jobs', '--slots', '2', '--shared', '--try'])).code, 2);
});
