import test from 'ava';
import type { TransactionWrite } from '#core/state-machine/commands.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { Driver, refusal } from './kit.ts';

const bound = (key: string, value = 'v'): TransactionWrite[] => [
  { type: 'kv-put', key, value },
  { type: 'kv-bind', key },
];

function setUp() {
  const driver = new Driver();
  const session = driver.open();
  const write = (writes: readonly TransactionWrite[], token: number | null, lock = 'l') =>
    driver.run(session, { type: 'batch', fence: token === null ? null : { lock, token }, writes });
  const keys = () => driver.machine.image().entries.map(({ key }) => key);
  return { driver, session, write, keys };
}

test('kv-bind: however a grant ends, its ephemeral keys are deleted in the same entry', (t) => {
  const ends: ((driver: Driver, session: number, token: number) => unknown)[] = [
    (driver, session, token) => driver.release(session, 'l', token),
    (driver, _, token) => driver.expire('l', token),
    (driver, session) => driver.run(session, { type: 'force-release', lock: 'l' }),
    (driver, session) => driver.apply({ type: 'end-session', session, unresponsive: [] }),
    (driver, session) => driver.run(session, { type: 'close-session' }),
  ];
  for (const end of ends) {
    const { driver, session, write, keys } = setUp();
    write([{ type: 'kv-put', key: 'stays', value: '' }], null);
    const token = driver.hold(session, 'l');
    t.is(write([...bound('b'), ...bound('a')], token)?.code, 0);
    end(driver, session, token);
    t.deepEqual(keys(), ['stays'], String(end));
    t.deepEqual(
      driver.effects.kvChanges.map(({ key, value }) => [key, value]),
      [
        ['a', null],
        ['b', null],
      ],
    );
  }
});

test('kv-bind: holders that share a lock each have their own keys, and may write no others', (t) => {
  const { driver, session, write, keys } = setUp();
  const first = driver.hold(session, 'l', { mode: 'shared', owner: 1 });
  const second = driver.hold(session, 'l', { mode: 'shared', owner: 2 });
  write(bound('one'), first);
  write(bound('two'), second);
  t.deepEqual(
    write([...bound('one'), { type: 'kv-put', key: 'x', value: '' }], first),
    refusal(2, 'token-is-shared'),
  );
  driver.release(session, 'l', first, 1);
  t.deepEqual(keys(), ['two']);
  t.deepEqual(write(bound('late'), first), refusal(2, 'token-not-current'));
  t.deepEqual(write(bound('late'), null), refusal(2, 'token-required'));
  t.deepEqual(write(bound('late'), second, 'other'), refusal(2, 'token-not-current'));
});

test('kv-bind: a later plain write unbinds a key, and another grant can bind it to itself', (t) => {
  const { driver, session, write, keys } = setUp();
  const first = driver.hold(session, 'l', { mode: 'shared', owner: 1 });
  const second = driver.hold(session, 'l', { mode: 'shared', owner: 2 });
  write([...bound('kept'), ...bound('taken'), ...bound('gone')], first);
  write([{ type: 'kv-put', key: 'kept', value: '' }], null);
  write(bound('taken'), second);
  driver.release(session, 'l', first, 1);
  t.deepEqual(keys(), ['kept', 'taken']);
  const machine = Machine.fromImage(driver.machine.image());
  machine.apply({ index: 99, term: 1, command: { type: 'end-session', session, unresponsive: [] } });
  t.deepEqual(
    machine.image().entries.map(({ key }) => key),
    ['kept'],
  );
});

test('kv-bind: a holder that acquired its lock twice keeps its keys until the last release', (t) => {
  const { driver, session, write, keys } = setUp();
  const token = driver.hold(session, 'l');
  driver.hold(session, 'l');
  write(bound('a'), token);
  driver.release(session, 'l', token);
  t.deepEqual(keys(), ['a']);
  driver.release(session, 'l', token);
  t.deepEqual(keys(), []);
});
