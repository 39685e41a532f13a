import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import type { TransactionWrite } from '#core/state-machine/commands.ts';
import { emptyEffects } from '#core/state-machine/effects.ts';
import { Transaction } from '#core/state-machine/transaction.ts';
import { same } from '../support/same.ts';
import { Driver, refusal } from './kit.ts';

const bytes = (text: string) => new TextEncoder().encode(text);
const put = (key: string, value: string): TransactionWrite => ({ type: 'kv-put', key, value });
const add = (key: string, by: number): TransactionWrite => ({ type: 'kv-add', key, by });

function setUp(fence: { lock: string; token: number } | null = null, driver = new Driver()) {
  const session = driver.open();
  driver.run(session, { type: 'create-log', log: 'open', guard: null });
  driver.run(session, { type: 'create-log', log: 'guarded', guard: 'g' });
  const run = (writes: readonly TransactionWrite[], under = fence) =>
    driver.run(session, { type: 'batch', fence: under, writes });
  return { driver, session, run };
}

test('transaction: all writes apply in one entry, and each sees the effects of the earlier ones', (t) => {
  const { driver, run } = setUp();
  const answer = run([
    put('a', '1'),
    { type: 'kv-cas', key: 'a', expect: '1', value: '2' },
    add('a', 40),
    { type: 'append', log: 'open', data: bytes('x') },
    { type: 'append', log: 'open', data: bytes('y') },
    { type: 'kv-delete', key: 'a' },
    { type: 'kv-check', key: 'a', revision: 0 },
    add('a', -3),
    { type: 'kv-check', key: 'a', revision: 5 },
  ]);
  t.deepEqual(answer, {
    code: 0,
    reason: 'none',
    value: 5,
    ttlMs: 0,
    results: [1, 2, 42, 0, 1, 4, 0, -3, 5],
  });
  t.is(driver.machine.kv.get('a')?.value, '-3');
  t.is(driver.machine.log('open')?.count, 2);
  t.is(driver.effects.kvChanges.length, 5);
});

test('transaction: if one write fails, nothing changes, and the rejection identifies that write', (t) => {
  const { driver, run } = setUp();
  run([put('text', 'x'), put('large', `${Number.MAX_SAFE_INTEGER}`)]);
  const before = driver.machine.image();
  const wrong: [TransactionWrite, ReturnType<typeof refusal>][] = [
    [{ type: 'kv-delete', key: 'b' }, refusal(1, 'no-such-key', 3)],
    [{ type: 'append', log: 'none', data: bytes('x') }, refusal(1, 'no-such-log', 3)],
    [{ type: 'kv-cas', key: 'a', expect: null, value: '' }, refusal(6, 'key-exists', 3)],
    [{ type: 'kv-cas', key: 'a', expect: '2', value: '' }, refusal(6, 'value-differs', 3)],
    [{ type: 'kv-check', key: 'text', revision: 2 }, refusal(6, 'revision-differs', 3)],
    [add('text', 1), refusal(6, 'not-a-number', 3)],
    [add('large', 1), refusal(4, 'number-too-large', 3)],
  ];
  for (const [write, answer] of wrong) {
    const appends = { type: 'append', log: 'open', data: bytes('x') } as const;
    t.deepEqual(run([put('a', '1'), appends, write, put('c', '1')]), answer, write.type);
    t.deepEqual(driver.effects.kvChanges, []);
    t.deepEqual(driver.effects.files, []);
  }
  const { entries, logs, changes, revision } = driver.machine.image();
  t.deepEqual(
    { entries, logs, changes, revision },
    {
      entries: before.entries,
      logs: before.logs,
      changes: before.changes,
      revision: before.revision,
    },
  );
});

test('transaction: the fencing token must be valid for every log in it', (t) => {
  const { driver, session, run } = setUp();
  const append: TransactionWrite = { type: 'append', log: 'guarded', data: bytes('x') };
  t.deepEqual(run([put('a', '1'), append]), refusal(2, 'token-required'));
  const token = driver.hold(session, 'g');
  const other = driver.hold(session, 'h');
  t.deepEqual(run([put('a', '1')], { lock: 'g', token: other }), refusal(2, 'token-not-current', token));
  t.deepEqual(run([append], { lock: 'h', token: other }), refusal(4, 'not-guarded-by-this-lock'));
  t.is(run([put('a', '1'), append], { lock: 'g', token })?.code, 0);
});

test('transaction: a random one has the same effect as its writes one by one, or no effect', (t) => {
  const prng = new Prng(3);
  const { driver, session, run } = setUp();
  // Only the machine under test pays for the invariant checks.
  const single = setUp(null, new Driver({ check: false }));
  const entriesOf = ({ machine }: Driver) => machine.kv.list('', '', Number.POSITIVE_INFINITY).entries;
  let done = 0;
  for (let round = 0; round < 2_000; round++) {
    const writes = Array.from({ length: prng.between(1, 5) }, (): TransactionWrite => {
      const key = prng.pick(['a', 'b', 'c']);
      const value = String(prng.between(0, 3));
      return prng.pick([
        put(key, value),
        { type: 'kv-delete', key },
        { type: 'kv-cas', key, expect: prng.pick([null, '0', '1']), value },
        add(key, prng.between(-2, 3)),
      ]);
    });
    const before = entriesOf(driver);
    const isDone = run(writes)?.code === 0;
    if (!isDone) {
      same(t, entriesOf(driver), before);
      continue;
    }
    done += 1;
    for (const write of writes) {
      const alone = { type: 'batch', fence: null, writes: [write] } as const;
      t.is(single.driver.run(single.session, write.type === 'kv-add' ? alone : (write as never))?.code, 0);
    }
    same(t, entriesOf(driver), entriesOf(single.driver));
  }
  t.true(done > 500 && session > 0);
});

test('transaction: a step cannot store a value that is too large, even if validation has missed it', (t) => {
  const { kv, keyExpiries } = new Driver().machine;
  const transaction = new Transaction(kv as never, null as never, keyExpiries as never, 0);
  t.like(transaction.run([put('a', 'x'.repeat(65_537))], emptyEffects()), { reason: 'bad-value', value: 1 });
});
