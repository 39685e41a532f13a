// `bramble test-server`, as a test in any language drives it.

import { readdirSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { eventually, startBramble, temporaryFolder } from '../support/processes.ts';

async function start(t: ExecutionContext) {
  const folder = temporaryFolder(t);
  const environment = { TMPDIR: folder, BRAMBLE_KEY_FILE: '/nonexistent', BRAMBLE_SERVERS: '127.0.0.1:1' };
  const running = startBramble(t, ['test-server', '--gateway'], { keepStdin: true, environment });
  const { gateway } = JSON.parse(await running.line(/"listening"/));
  const lines = (): string[] => running.stdout.trimEnd().split('\n');
  const request = async (body: unknown): Promise<unknown> => {
    const index = lines().length;
    running.child.stdin!.write(`${JSON.stringify(body)}\n`);
    await eventually(() => lines().length > index, 'the response');
    return JSON.parse(lines()[index]!);
  };
  return { folder, running, gateway: gateway as string, request };
}

test('an outage cuts the gateway off until it ends, and a lock can be revoked meanwhile', async (t) => {
  const { folder, running, gateway, request } = await start(t);
  const held = await fetch(`${gateway}/v1/locks/a?ttl=1m`, { method: 'POST' });
  t.is(held.status, 200);
  t.deepEqual(await request({ type: 'disconnect' }), { ok: true });
  await t.throwsAsync(fetch(`${gateway}/v1/kv/a`, { signal: AbortSignal.timeout(300) }));
  t.deepEqual(await request({ type: 'revoke-lock', lock: 'a' }), { ok: true });
  for (const body of [{ type: 'revoke-lock', lock: 'a' }, { type: 'reconnect', after: 1 }, null])
    t.like(await request(body), { ok: false });
  t.deepEqual(await request({ type: 'reconnect' }), { ok: true });
  t.is((await fetch(`${gateway}/v1/kv/a`)).status, 404);
  await held.body?.cancel();
  running.child.stdin!.end();
  t.like(await running.ended, { code: 0, stderr: '' });
  t.deepEqual(readdirSync(folder), []);
});

test('after SIGKILL the gateway stops and the folder is removed', async (t) => {
  const { folder, running, gateway } = await start(t);
  running.kill('SIGKILL');
  await eventually(() => readdirSync(folder).length === 0, 'the folder is removed');
  await t.throwsAsync(fetch(gateway));
});
