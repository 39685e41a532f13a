import test from 'ava';
import { LOG_MARKS_MAX } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import { RetentionTable } from '#core/state-machine/retention.ts';
import { Driver, done, refusal } from './kit.ts';

test('RetentionTable.agedBefore: a record is due for trimming at between 1 and 1.25 times the age limit', (t) => {
  const prng = new Prng(1);
  const ageMs = 1_000;
  const keeps = new RetentionTable();
  const log = { name: 'l', count: 0 };
  keeps.set(log, { ageMs }, 0);
  const born: number[] = [];
  let gone = 0;
  for (let now = 0; now < 100_000; now += prng.between(0, prng.chance(0.02) ? 3_000 : 40)) {
    if (prng.chance(0.8)) {
      born.push(now);
      keeps.recordAppend('l', born.length, now);
    }
    const before = keeps.agedBefore('l', now);
    for (; gone < before; gone++) t.true((born[gone] as number) <= now - ageMs, `${gone} at ${now}`);
    const oldest = born[before] ?? now;
    t.true(oldest > now - 1.25 * ageMs - 1, `${before} of ${oldest} is there at ${now}`);
    t.true((keeps.image()[0]?.marks.length ?? 0) <= LOG_MARKS_MAX);
  }
  t.true(gone > 1_000);
});

test('RetentionTable: existing records count as new when the age is set, and expire without a further append', (t) => {
  const keeps = new RetentionTable();
  keeps.set({ name: 'l', count: 50 }, { ageMs: 100 }, 1_000);
  t.is(keeps.agedBefore('l', 1_099), 0);
  t.is(keeps.agedBefore('l', 1_100), 50);
  keeps.set({ name: 'l', count: 50 }, {}, 1_000);
  t.deepEqual([...keeps.names()], []);
});

test('keep-log, trim: a trim names the log by its id, so that a log of the same name keeps its records', (t) => {
  const driver = new Driver();
  const session = driver.open();
  const keep = { bytes: 100 };
  const create = () => driver.run(session, { type: 'create-log', log: 'l', guard: null, keep })?.value ?? 0;
  const first = create();
  for (let count = 0; count < 3; count++) driver.append(session, 'l', 'x');
  t.true(driver.apply({ type: 'trim', log: first, before: 2 }).executed);
  t.is(driver.machine.log('l')?.start, 2);
  driver.run(session, { type: 'delete-log', log: 'l' });
  t.false(driver.apply({ type: 'trim', log: first, before: 3 }).executed);
  create();
  for (let count = 0; count < 3; count++) driver.append(session, 'l', 'x');
  t.false(driver.apply({ type: 'trim', log: first, before: 3 }).executed);
  t.is(driver.machine.log('l')?.start, 0);
  t.deepEqual(driver.run(session, { type: 'keep-log', log: 'l', keep: {} }), done());
  t.deepEqual(driver.run(session, { type: 'keep-log', log: 'm', keep }), refusal(1, 'no-such-log'));
  t.deepEqual(
    driver.run(session, { type: 'keep-log', log: 'l', keep: { ageMs: 0 } }),
    refusal(4, 'bad-keep'),
  );
});

test('RetentionTable.change: under any changes of the age limit, no record expires early and the marks stay bounded', (t) => {
  const prng = new Prng(2);
  const keeps = new RetentionTable();
  let ageMs = 100;
  keeps.set({ name: 'l', count: 0 }, { ageMs }, 0);
  const born: number[] = [];
  let [marksMax, early, gone] = [0, 0, 0];
  for (let now = 0; now < 400_000; now += prng.between(0, 20)) {
    born.push(now);
    keeps.recordAppend('l', born.length, now);
    if (prng.chance(20 / ageMs)) {
      ageMs = ageMs > 20_000 ? 100 : Math.ceil(ageMs * prng.pick([0.8, 1, 1.1, 2]));
      keeps.change({ name: 'l', count: born.length }, { ageMs }, now);
    }
    gone = keeps.agedBefore('l', now);
    if (gone > 0 && (born[gone - 1] as number) > now - ageMs) early += 1;
    marksMax = Math.max(marksMax, keeps.image()[0]?.marks.length ?? 0);
  }
  t.is(early, 0);
  t.true(marksMax <= LOG_MARKS_MAX, `${marksMax} marks`);
  t.true(gone > born.length / 2);
});
