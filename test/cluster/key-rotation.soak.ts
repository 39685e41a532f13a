// A cluster gets a new key in three steps, as in ansible/rotate-keys.yml. Meanwhile clients keep working, first with
// the old key and then with the new one.

import { join } from 'node:path';
import test from 'ava';
import { type Client, connect } from '#core/index.ts';
import { Cluster } from '../support/cluster.ts';
import { bramble, temporaryFolder } from '../support/processes.ts';

test('three servers: a three-step key rotation fails no request of clients that switch in time', async (t) => {
  t.timeout(10 * 60_000);
  const folder = temporaryFolder(t);
  const [old, fresh] = [join(folder, 'old.key'), join(folder, 'new.key')];
  for (const key of [old, fresh]) t.is((await bramble(t, ['key', 'new', key])).code, 0);
  const cluster = await Cluster.start(t, 3, { keyFlags: ['--key-file', old] });
  const { addresses } = cluster;
  const open = (keyFile: string) => connect({ servers: addresses, keyFile, timeoutMs: 60_000 });
  const restartAll = async (client: Client, keys: readonly string[]) => {
    cluster.keyFlags = keys;
    for (const member of cluster.members) await cluster.restart(client, member);
  };
  /** Writes one value after the other. The returned function stops the writes and returns their errors. */
  const work = (client: Client, name: string) => {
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
