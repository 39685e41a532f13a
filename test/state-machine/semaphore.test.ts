import test from 'ava';
import { Machine } from '#core/state-machine/machine.ts';
import { decodeMachine, encodeMachine } from '#core/wire/snapshot-codec.ts';
import { Driver, refusal } from './kit.ts';

const slots = (count: number, owner: number, wait = true) =>
  ({ mode: 'shared', slots: count, owner, wait }) as const;

function setUp() {
  const driver = new Driver();
  const session = driver.open();
  const tokens = () => driver.machine.lock('l')?.grants.map(({ token }) => token) ?? [];
  return { driver, session, tokens };
}

test('semaphore: admits as many holders as it has slots, and waiters follow in arrival order', (t) => {
  const { driver, session, tokens } = setUp();
  for (const owner of [1, 2, 3]) driver.hold(session, 'l', slots(3, owner));
  t.is(driver.acquire(session, 'l', slots(3, 4)), null);
  t.is(driver.acquire(session, 'l', slots(3, 5)), null);
  t.deepEqual(driver.acquire(session, 'l', slots(3, 6, false)), refusal(2, 'lock-is-held'));
  t.deepEqual(tokens(), [1, 2, 3]);
  driver.release(session, 'l', 2, 2);
  t.deepEqual(tokens(), [1, 3, 4]);
  t.is(driver.machine.grant(4)?.owner, 4);
});

test('semaphore: if the holders and the next waiter specify different sizes, the smallest applies', (t) => {
  const { driver, session, tokens } = setUp();
  driver.hold(session, 'l', slots(5, 1));
  driver.hold(session, 'l', slots(2, 2));
  t.is(driver.acquire(session, 'l', slots(5, 3)), null, 'the second holder allows only two holders');
  driver.release(session, 'l', 2, 2);
  t.deepEqual(tokens(), [1, 3]);
  t.is(driver.acquire(session, 'l', slots(2, 4)), null, 'this request allows only two holders');
  t.is(driver.acquire(session, 'l', slots(5, 5)), null, 'queued behind an earlier waiter');
  driver.release(session, 'l', 1, 1);
  t.deepEqual(tokens(), [3, 4]);
});

test('semaphore: without a size, an exclusive request needs the whole lock and a shared one takes a slot', (t) => {
  const { driver, session, tokens } = setUp();
  driver.hold(session, 'l', slots(2, 1));
  driver.hold(session, 'l', { mode: 'shared', owner: 2 });
  t.is(driver.acquire(session, 'l', { mode: 'shared', owner: 3 }), null);
  t.is(driver.acquire(session, 'l', { owner: 4 }), null);
  driver.release(session, 'l', 1, 1);
  t.deepEqual(tokens(), [2, 3]);
  driver.release(session, 'l', 2, 2);
  driver.release(session, 'l', 3, 3);
  t.is(driver.machine.holderOf('l')?.owner, 4);
});

test('semaphore: a holder can write keys under its token while it holds the lock, but cannot append to a guarded log', (t) => {
  const { driver, session } = setUp();
  driver.run(session, { type: 'create-log', log: 'guarded', guard: 'l' });
  driver.run(session, { type: 'create-log', log: 'open', guard: null });
  const token = driver.hold(session, 'l', slots(2, 1));
  driver.hold(session, 'l', slots(2, 2));
  const fence = { lock: 'l', token };
  const put = { type: 'fenced', fence, operation: { type: 'kv-put', key: 'k', value: '' } } as const;
  t.is(driver.run(session, put)?.code, 0);
  t.is(driver.append(session, 'open', 'x', fence)?.code, 0);
  t.deepEqual(driver.append(session, 'guarded', 'x', fence), refusal(2, 'token-is-shared'));
  driver.release(session, 'l', token);
  t.deepEqual(driver.run(session, put), refusal(2, 'token-not-current'));
});

test('semaphore: a restored state has the sizes that holders and waiters specified', (t) => {
  const { driver, session } = setUp();
  driver.hold(session, 'l', slots(2, 1));
  driver.hold(session, 'l', slots(2, 2));
  driver.acquire(session, 'l', slots(3, 3));
  const image = driver.machine.image();
  const decoded = decodeMachine(encodeMachine(image));
  t.deepEqual(decoded, { ok: true, value: image });
  const machine = Machine.fromImage(image);
  t.false(machine.couldJoin('l', { mode: 'shared' }));
  t.deepEqual(machine.image(), image);
});

test('semaphore: invalid sizes are refused', (t) => {
  const { driver, session } = setUp();
  for (const wrong of [slots(1, 1), slots(0, 1), slots(1_001, 1), { mode: 'exclusive', slots: 2 } as const])
    t.deepEqual(driver.acquire(session, 'l', wrong), refusal(4, 'bad-slots'));
});
