// What a new value does to a key's lifetime: its TTL, and the grant that owns it.

import test from 'ava';
import type { TransactionWrite } from '#core/state-machine/commands.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { decodeMachine, encodeMachine } from '#core/wire/snapshot-codec.ts';
import { Driver } from './kit.ts';

const key = 'k';
const put = { type: 'kv-put', key, value: '1' } as const;
const cas = { type: 'kv-cas', key, expect: '1', value: '2' } as const;
const add = { type: 'kv-add', key, by: 1 } as const;
const bind = { type: 'kv-bind', key } as const;
const ttl = (ttlMs: number) => ({ type: 'kv-expire', key, ttlMs }) as const;
const keeping = <Step>(step: Step) => ({ ...step, keepsLifetime: true }) as const;
const PERMANENT = { owner: 0, atMs: null };

/** A key that expires at 1,100 ms, and that a grant of lock "a" owns. */
function ownedKey() {
  const driver = new Driver();
  const session = driver.open();
  const token = driver.hold(session, 'a');
  driver.run(
    session,
    { type: 'batch', fence: { lock: 'a', token }, writes: [put, bind, ttl(1_000)] },
    [],
    100,
  );
  const write = (...writes: TransactionWrite[]) =>
    driver.run(session, { type: 'batch', fence: null, writes }, [], 500);
  const { machine } = driver;
  const lifetime = () => ({ owner: machine.kv.ownerToken(key), atMs: machine.keyExpiries.atMs(key) });
  return { driver, session, token, write, lifetime };
}

for (const step of [put, cas, add]) {
  test(`${step.type} keeps the owner and the time of expiry with keepsLifetime, and removes both without it`, (t) => {
    const kept = ownedKey();
    t.is(kept.write(keeping(step))?.results?.length, 1);
    t.deepEqual(kept.lifetime(), { owner: kept.token, atMs: 1_100 });
    t.is(kept.driver.effects.kvChanges.length, 1);
    const replaced = ownedKey();
    replaced.write(step);
    t.deepEqual(replaced.lifetime(), PERMANENT);
  });
}

test('a kept lifetime survives a snapshot, and ends the key on time or with its grant', (t) => {
  const { driver, session, write } = ownedKey();
  write(keeping(add), keeping(add));
  const image = decodeMachine(encodeMachine(driver.machine.image()));
  if (!image.ok) return t.fail(image.problem);
  const commands = [
    { type: 'expire-keys', timeMs: 1_099 },
    { type: 'expire-keys', timeMs: 1_100 },
    { type: 'end-session', session, unresponsive: [] },
  ] as const;
  const values = commands.map((command) => {
    const machine = Machine.fromImage(image.value);
    machine.apply({ index: 100, term: 1, command });
    return machine.kv.get(key)?.value;
  });
  t.deepEqual(values, ['3', undefined, undefined]);
});

test('a write keeps the lifetime that the earlier writes of its transaction left', (t) => {
  for (const earlier of [put, { type: 'kv-delete', key }] as const) {
    const { write, lifetime } = ownedKey();
    write(earlier, keeping(add));
    t.deepEqual(lifetime(), PERMANENT);
  }
  const { write, lifetime } = ownedKey();
  write(put, ttl(50), keeping(add));
  t.deepEqual(lifetime(), { owner: 0, atMs: 550 });
  write(keeping(add), put);
  t.deepEqual(lifetime(), PERMANENT);
});

test('a new TTL or owner replaces only that part of a kept lifetime', (t) => {
  const { driver, session, token, write, lifetime } = ownedKey();
  write(keeping(add), ttl(50));
  t.deepEqual(lifetime(), { owner: token, atMs: 550 });
  const fence = { lock: 'b', token: driver.hold(session, 'b') };
  driver.run(session, { type: 'batch', fence, writes: [keeping(add), bind, keeping(add)] });
  driver.release(session, 'a', token);
  t.deepEqual(lifetime(), { owner: fence.token, atMs: 550 });
});

test('a rejected transaction changes no lifetime', (t) => {
  const { token, write, lifetime } = ownedKey();
  t.is(write(keeping(add), ttl(50), keeping(cas))?.reason, 'value-differs');
  t.deepEqual(lifetime(), { owner: token, atMs: 1_100 });
});
