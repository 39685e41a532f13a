import test from 'ava';
import { CACHED_RESULT_TTL_MS, IDEMPOTENCY_TABLE_BYTES_MAX } from '#core/base/limits.ts';
import type { WriteOperation } from '#core/state-machine/commands.ts';
import { IdempotencyTable } from '#core/state-machine/idempotency-table.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { Driver, done, refusal } from './kit.ts';

const put = (value: string): WriteOperation => ({ type: 'kv-put', key: 'k', value });

/** Digests are abbreviated to one letter. */
function once(key: string, operation: WriteOperation, letter = 'a') {
  return { type: 'once', key, digest: letter.repeat(32), operation } as const;
}

test('once: a retry gets the cached result in any session, and is not executed again', (t) => {
  const driver = new Driver();
  const [first, second] = [driver.open(), driver.open()];
  t.deepEqual(driver.run(first, once('17', put('1')), [], 0), done(1));
  driver.run(first, put('2'));
  t.deepEqual(driver.run(second, once('17', put('1')), [], 10), done(1));
  t.deepEqual(driver.effects.kvChanges, []);
  t.is(driver.machine.kv.get('k')?.value, '2');
});

test('once: another request with the same key is refused', (t) => {
  const driver = new Driver();
  const session = driver.open();
  driver.run(session, once('17', put('1')), [], 0);
  t.deepEqual(driver.run(session, once('17', put('2'), 'b'), [], 0), refusal(4, 'key-of-another-request'));
  t.is(driver.machine.kv.get('k')?.value, '1');
});

test('once: a rejection is cached too', (t) => {
  const driver = new Driver();
  const session = driver.open();
  const append = { type: 'append', log: 'l', data: new Uint8Array(1), fence: null } as const;
  t.deepEqual(driver.run(session, once('17', append), [], 0), refusal(1, 'no-such-log'));
  driver.run(session, { type: 'create-log', log: 'l', guard: null });
  t.deepEqual(driver.run(session, once('17', append), [], 0), refusal(1, 'no-such-log'));
  t.is(driver.machine.log('l')?.count, 0, 'the cached rejection is final');
});

test('once: a fencing rejection is not cached, so the next holder may retry the request', (t) => {
  const driver = new Driver();
  const session = driver.open();
  driver.run(session, { type: 'create-log', log: 'l', guard: 'g' });
  const former = driver.hold(session, 'g');
  driver.release(session, 'g', former);
  const token = driver.hold(session, 'g');
  const data = new Uint8Array(1);
  const append = (held: number) =>
    driver.run(
      session,
      once('17', { type: 'append', log: 'l', data, fence: { lock: 'g', token: held } }),
      [],
      0,
    );
  t.deepEqual(append(former), refusal(2, 'token-not-current', token));
  t.deepEqual(append(token), done(0));
  t.deepEqual(append(former), done(0), 'the record is there');
  t.is(driver.machine.log('l')?.count, 1);
});

test('once: a result is cached for exactly ten minutes of cluster time', (t) => {
  const driver = new Driver();
  const session = driver.open();
  driver.run(session, once('17', put('1')), [], 1_000);
  driver.run(session, once('18', put('2')), [], 500);
  t.is(driver.machine.timeMs, 1_000, 'the time is monotonic');
  t.deepEqual(driver.run(session, once('17', put('1')), [], 1_000 + CACHED_RESULT_TTL_MS - 1), done(1));
  t.deepEqual(driver.run(session, once('17', put('1')), [], 1_000 + CACHED_RESULT_TTL_MS), done(3));
  t.is(driver.machine.counts.cachedResults, 1);
});

test('once: a restored state has the cached results and their times', (t) => {
  const driver = new Driver();
  const session = driver.open();
  driver.run(session, once('17', put('1')), [], 1_000);
  const machine = Machine.fromImage(driver.machine.image());
  t.is(machine.timeMs, 1_000);
  const sequence = driver.next(session);
  const request = { type: 'request', session, sequence, answeredBelow: sequence, unresponsive: [] } as const;
  const command = { ...request, operation: once('17', put('1')), timeMs: 2_000 };
  t.deepEqual(machine.apply({ index: 99, term: 1, command }).answers, [
    { session, sequence, answer: done(1) },
  ]);
  t.is(machine.kv.revision, 1);
});

test('IdempotencyTable.once: a full table rejects new keys until its oldest results expire, and evicts none early', (t) => {
  const answers = new IdempotencyTable();
  const digest = '';
  let executed = 0;
  const operation = put('1');
  const sendNewKey = () =>
    answers.once({ key: `${executed}`.padStart(200, '0'), digest, operation }, () => done(++executed));
  while (sendNewKey().code === 0);
  t.is(executed, Math.floor(IDEMPOTENCY_TABLE_BYTES_MAX / 400));
  t.deepEqual(sendNewKey(), refusal(5, 'too-many-idempotency-keys'));
  t.deepEqual(
    answers.once({ key: '0'.repeat(200), digest, operation }, () => done(0)),
    done(1),
  );
  answers.advanceTime(CACHED_RESULT_TTL_MS - 1);
  t.is(sendNewKey().code, 5);
  answers.advanceTime(CACHED_RESULT_TTL_MS);
  t.is(sendNewKey().code, 0);
});

test('IdempotencyTable.once: a transaction is charged in proportion to its number of results', (t) => {
  const answers = new IdempotencyTable();
  const results = Array.from({ length: 100 }, (_, at) => at);
  const writes = results.map(() => ({ type: 'kv-delete', key: 'k' }) as const);
  const operation = { type: 'batch', fence: null, writes } as const;
  let executed = 0;
  const sendNewKey = () =>
    answers.once({ key: `${executed}`.padStart(200, '0'), digest: '', operation }, () => {
      executed += 1;
      return { ...done(), results };
    });
  while (sendNewKey().code === 0);
  t.is(executed, Math.floor(IDEMPOTENCY_TABLE_BYTES_MAX / 1_200));
});

test('IdempotencyTable: results expire individually, in time order', (t) => {
  const answers = new IdempotencyTable();
  const keys = () => answers.image().map(({ key }) => key);
  const expected: string[] = [];
  for (let timeMs = 0; timeMs < 3 * CACHED_RESULT_TTL_MS; timeMs += CACHED_RESULT_TTL_MS / 10) {
    answers.advanceTime(timeMs);
    const key = `at ${timeMs}`;
    t.deepEqual(
      answers.once({ key, digest: '', operation: put('1') }, () => done(timeMs)),
      done(timeMs),
    );
    expected.push(key);
    if (expected.length > 10) expected.shift();
    t.deepEqual(keys(), expected);
    t.is(answers.size, expected.length);
  }
});
