import test from 'ava';
import { KEYS_EXPIRED_AT_ONCE } from '#core/base/limits.ts';
import type { TransactionWrite } from '#core/state-machine/commands.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { restoredImage } from '#core/state-machine/restore.ts';
import { decodeMachine, encodeMachine } from '#core/wire/snapshot-codec.ts';
import { Driver } from './kit.ts';

const put = (key: string): TransactionWrite => ({ type: 'kv-put', key, value: 'v' });
const ttl = (key: string, ttlMs: number): TransactionWrite => ({ type: 'kv-expire', key, ttlMs });

function keys(check = true) {
  const driver = new Driver({ check });
  const session = driver.open();
  const write = (...writes: TransactionWrite[]) =>
    driver.run(session, { type: 'batch', fence: null, writes }, [], 100);
  const expire = (timeMs: number) =>
    driver.apply({ type: 'expire-keys', timeMs }).kvChanges.map(({ key }) => key);
  return { driver, write, expire };
}

test('keys expire in the order of their times and never early; a later change or TTL replaces the TTL', (t) => {
  const { write, expire } = keys();
  write(put('a'), ttl('a', 1_000), put('b'), ttl('b', 90), put('changed'), ttl('changed', 5), put('changed'));
  write(put('longer'), ttl('longer', 5), put('deleted'), ttl('deleted', 5));
  write(ttl('longer', 2_000), { type: 'kv-delete', key: 'deleted' }, put('deleted'));
  t.deepEqual([expire(189), expire(1_100), expire(1e9)], [[], ['b', 'a'], ['longer']]);
});

test('a rejected transaction sets no TTL', (t) => {
  const { write, expire } = keys();
  write(put('a'));
  t.is(write(ttl('a', 5), ttl('absent', 5))?.reason, 'no-such-key');
  t.is(write(ttl('a', 0))?.reason, 'bad-ttl');
  t.deepEqual(expire(1e9), []);
});

test('one entry deletes a bounded number of keys, and the rest keep their TTL across a snapshot and a restore', (t) => {
  const { driver, write, expire } = keys(false);
  for (let count = 0; count <= KEYS_EXPIRED_AT_ONCE; count++)
    write(put(`k${count}`), ttl(`k${count}`, 1 + count));
  t.is(expire(1e6).length, KEYS_EXPIRED_AT_ONCE);
  const decoded = decodeMachine(encodeMachine(driver.machine.image()));
  if (!decoded.ok) return t.fail();
  for (const image of [decoded.value, restoredImage(decoded.value, 1e15)]) {
    const command = { type: 'expire-keys', timeMs: 1e6 } as const;
    const { kvChanges } = Machine.fromImage(image).apply({ index: 1e6, term: 1, command });
    t.deepEqual(
      kvChanges.map(({ key }) => key),
      [`k${KEYS_EXPIRED_AT_ONCE}`],
    );
  }
});
