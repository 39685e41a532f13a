// A cluster gets a new key in three steps, as in ansible/rotate-keys.yml. Meanwhile clients keep working, first with
// the old key and then with the new one.

import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import test from 'ava';
import { connect } from '#core/index.ts';
import { bramble, eventually, type Running, startBramble, temporaryFolder } from '../support/processes.ts';

const IDS = ['n1', 'n2', 'n3'] as const;

test('three servers: a three-step key rotation fails no request of clients that switch in time', async (t) => {
  t.timeout(10 * 60_000);
  const folder = temporaryFolder(t);
  const [old, fresh] = [join(folder, 'old.key'), join(folder, 'new.key')];
  for (const key of [old, fresh]) t.is((await bramble(t, ['key', 'new', key])).code, 0);
  const port = randomInt(20_000, 32_000);
  const addresses = IDS.map((_, index) => `127.0.0.1:${port + index}`);
  const peers = IDS.map((id, index) => `${id}=${addresses[index]}`).join();
  const servers = new Map<string, Running>();
  const start = async (id: (typeof IDS)[number], keys: readonly string[]): Promise<void> => {
    const where = [
      '--node',
      id,
      '--listen',
      addresses[IDS.indexOf(id)] as string,
      '--data',
      join(folder, id),
    ];
    const running = startBramble(t, ['server', ...where, '--peers', peers, ...keys]);
    servers.set(id, running);
    await running.line(/"event":"listening"/);
  };
  const open = (keyFile: string) => connect({ servers: addresses, keyFile, timeoutMs: 60_000 });
  const restartAll = async (client: Awaited<ReturnType<typeof open>>, keys: readonly string[]) => {
    for (const id of IDS) {
      servers.get(id)?.kill('SIGTERM');
      await servers.get(id)?.ended;
      await start(id, keys);
      const isWhole = async () => (await client.status()).members.every(({ reachable }) => reachable);
      await eventually(isWhole, `${id} is back`);
    }
  };
  /** Writes one value after the other. The returned function stops the writes and returns their errors. */
  const work = (client: Awaited<ReturnType<typeof open>>, name: string) => {
    let over = false;
    const failed: string[] = [];
    const ended = (async () => {
      for (let count = 0; !over; count++) {
        await client.kv.put(name, String(count)).catch((error: Error) => failed.push(error.message));
      }
    })();
    return async (): Promise<readonly string[]> => {
      over = true;
      await ended;
      await client.close();
      return failed;
    };
  };

  await Promise.all(IDS.map((id) => start(id, ['--key-file', old])));
  const before = await open(old);
  const stopBefore = work(before, 'before');
  await restartAll(before, ['--key-file', old, '--previous-key-file', fresh]);
  const after = await open(fresh);
  const stopAfter = work(after, 'after');
  await restartAll(after, ['--key-file', fresh, '--previous-key-file', old]);
  t.deepEqual(await stopBefore(), []);
  await restartAll(after, ['--key-file', fresh]);
  t.deepEqual(await stopAfter(), []);
  const late = ['kv', 'get', 'after', '--servers', addresses.join(), '--key-file', old, '--timeout', '2s'];
  t.is((await bramble(t, late)).code, 5, 'the old key is no longer accepted');
});
