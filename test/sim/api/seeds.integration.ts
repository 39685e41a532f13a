// A few seeds of the API simulation, and tests of its checker on handwritten histories.

import test from 'ava';
import { checkSteps, mismatch, NEVER, type Step } from '#sim/api/history.ts';
import { Model } from '#sim/api/model.ts';
import { runApiSeed } from '#sim/cli/run-seed.ts';

test.serial('api simulation: a few seeds find no violation, and a seed replays exactly', async (t) => {
  const runs = [];
  for (const seed of [5, 10, 15, 5]) runs.push(await runApiSeed(seed));
  for (const { seed, failure, operations } of runs) {
    t.is(failure, null, `seed ${seed}`);
    t.true(operations > 5, `seed ${seed}`);
  }
  t.deepEqual(runs.at(-1), runs[0]);
});

const put = (value: string, fromMs: number, toMs: number): Step => ({
  label: `put ${value}`,
  fromMs,
  toMs,
  isRead: false,
  apply: (model) => (typeof model.transact([{ put: 'key', value }], null, 0) === 'string' ? 'refused' : null),
});

const get = (value: string, fromMs: number, toMs: number): Step => ({
  label: `get ${value}`,
  fromMs,
  toMs,
  isRead: true,
  apply: (model) => mismatch(model.keys.get('key')?.value, value),
});

test('checkSteps: concurrent writes may take effect in either order, but only in one', (t) => {
  const writes = [put('a', 0, 5), put('b', 1, 6)];
  t.is(checkSteps(new Model(), [...writes, get('a', 7, 8)]), null);
  t.is(checkSteps(new Model(), [...writes, get('b', 7, 8)]), null);
  t.regex(
    checkSteps(new Model(), [...writes, get('a', 7, 8), get('b', 9, 10)]) ?? '',
    /cannot explain: get b/,
  );
});

test('checkSteps: a read must not return a value that was overwritten before it began', (t) => {
  t.regex(
    checkSteps(new Model(), [put('a', 0, 1), put('b', 2, 3), get('a', 4, 5)]) ?? '',
    /expected "b", got "a"/,
  );
});

test('checkSteps: a write with an unknown outcome takes effect late or never, but not early or twice', (t) => {
  const history = [put('a', 0, 1), put('doubt', 4, NEVER), get('a', 5, 6)];
  t.is(checkSteps(new Model(), history), null);
  t.is(checkSteps(new Model(), [...history, get('doubt', 90, 91)]), null);
  t.not(checkSteps(new Model(), [...history, get('doubt', 2, 3)]), null);
  t.not(
    checkSteps(new Model(), [...history, get('doubt', 7, 8), put('b', 9, 10), get('doubt', 11, 12)]),
    null,
  );
});

test.serial(
  'api simulation: a deposed leader with a full disk and uncommitted entries takes the snapshot',
  async (t) => {
    t.is((await runApiSeed(7_001_662)).failure, null);
  },
);

test.serial('api simulation: a follower with only its reserve left does not spool a snapshot', async (t) => {
  t.is((await runApiSeed(1_053_867_810_351)).failure, null);
});

test.serial('api simulation: a server whose backlog exhausts its reserve resumes with space', async (t) => {
  t.is((await runApiSeed(799_793_133_163)).failure, null);
});

test.serial('api simulation: the refusal of a write that arrives twice is not definite', async (t) => {
  t.is((await runApiSeed(504_039)).failure, null);
});

test.serial('api simulation: a session from before the upgrade reaches the limit on values', async (t) => {
  t.is((await runApiSeed(3_070_977_989_031)).failure, null);
});

test.serial('api simulation: a renewal does not protect a later lease of the same name', async (t) => {
  t.is((await runApiSeed(2_080_175_009_193)).failure, null);
});

test.serial('api simulation: a watch may start over after a gap', async (t) => {
  t.is((await runApiSeed(2_370_886_734_409)).failure, null);
});

test.serial('api simulation: an acknowledged end of a lease is retried within the timeout', async (t) => {
  t.is((await runApiSeed(1_374_785_239_967)).failure, null);
});

test.serial('api simulation: queued leases may leave a lock no room for another waiter', async (t) => {
  t.is((await runApiSeed(2_169_132_523_699)).failure, null);
});

const grant = (token: number, fromMs: number, toMs: number): Step => ({
  label: `grant ${token}`,
  fromMs,
  toMs,
  token,
  isRead: false,
  apply: (model) => model.grant(token, { lock: `lock-${token}`, holdersMax: 1 }),
});

test('checkSteps: linearizes many concurrent grants, and rejects a decreasing fencing token', (t) => {
  const falling = Array.from({ length: 40 }, (_, at) => grant(40 - at, 0, 1));
  t.is(checkSteps(new Model(), falling), null);
  t.regex(
    checkSteps(new Model(), [grant(2, 0, 1), grant(1, 2, 3)]) ?? '',
    /cannot explain: grant 2.*token 1/,
  );
});
