// Each rule has a small history that the checker accepts, and one more line that breaks the rule and must be refused.

import test from 'ava';
import { checkHistory } from '#checker/index.ts';
import { historyOf, type Line, line, lostLine, offset, records, release, token } from './history-kit.ts';

interface Rule {
  readonly name: string;
  readonly right: readonly Line[];
  readonly wrong: Line;
}

const put = (value: string) => ['put', 'x', value] as const;
const get = ['get', 'x', null] as const;
const acquire = (owner: string, { shared = false, depth = 1 } = {}) =>
  ['acquire', 'files', { shared, owner, depth }] as const;
const append = (data: string) => ['append', 'audit', { data, lock: null, token: null }] as const;
const read = ['read', 'audit', { from: 0, limit: 9 }] as const;
const guarded = (data: string, under: number) =>
  ['append', 'file_1', { data, lock: 'files', token: under }] as const;
const readGuarded = ['read', 'file_1', { from: 0, limit: 9 }] as const;

const rules: readonly Rule[] = [
  {
    name: 'a get that finds no key counts as a read of an empty register',
    right: [line(1, get, [0, 1], { code: 1 }), line(1, put('a'), [2, 3])],
    wrong: line(1, get, [4, 5], { code: 1 }),
  },
  {
    name: 'a rejected put has no effect',
    right: [line(1, put('a'), [0, 1]), line(1, put('b'), [2, 3], { code: 9 })],
    wrong: line(1, get, [4, 5], { result: 'b' }),
  },
  {
    name: 'a put whose value was already read does not take effect again when it returns',
    right: [
      line(1, put('a'), [0, 9]),
      line(2, get, [1, 2], { result: 'a' }),
      line(2, put('b'), [3, 4]),
      line(2, get, [5, 6], { result: 'b' }),
    ],
    wrong: line(2, get, [10, 11], { result: 'a' }),
  },
  {
    name: 'a read that finds no log counts as a read of an empty log',
    right: [line(1, read, [0, 1], { code: 1 }), line(1, append('a'), [2, 3], offset(0))],
    wrong: line(1, read, [4, 5], { code: 1 }),
  },
  {
    name: 'an append that finds no log proves that the log was empty',
    right: [line(1, append('a'), [0, 1], { code: 1 }), line(1, append('b'), [2, 3], offset(0))],
    wrong: line(1, append('c'), [4, 5], { code: 1 }),
  },
  {
    name: 'an exclusive grant ends all shared ones',
    right: [
      line(1, acquire('a', { shared: true }), [0, 1], token(1)),
      line(2, acquire('b', { shared: true }), [2, 3], token(2)),
      line(1, acquire('a', { shared: true, depth: 2 }), [4, 5], token(1)),
      line(3, acquire('c'), [6, 7], token(3)),
    ],
    wrong: line(1, acquire('a', { shared: true, depth: 2 }), [8, 9], token(1)),
  },
  {
    name: 'a lock that was released is not entered again',
    right: [line(1, acquire('a'), [0, 1], token(1)), line(1, release(1), [2, 3])],
    wrong: line(1, acquire('a', { depth: 2 }), [4, 5], token(1)),
  },
  {
    name: 'an acquire that is not a re-entry gets a new token, even for the same owner',
    right: [line(1, acquire('a'), [0, 1], token(1)), line(1, acquire('a'), [2, 3], token(2))],
    wrong: line(2, acquire('a'), [2, 3], token(2)),
  },
  {
    name: 'a re-entry of unknown outcome may have come just before a release ended',
    right: [
      line(1, acquire('a'), [0, 1], token(1)),
      line(1, release(1), [2, 5]),
      line(2, acquire('a', { depth: 2 }), [5, null]),
      line(1, release(1), [6, 7]),
    ],
    wrong: line(1, release(1), [8, 9]),
  },
  {
    name: 'releases that overlap undo the entries in the order in which they ended',
    right: [
      line(1, acquire('a'), [0, 1], token(1)),
      line(1, acquire('a', { depth: 2 }), [2, 3], token(1)),
      line(2, release(1), [4, 20]),
      line(1, release(1), [5, 6]),
      line(1, acquire('a', { depth: 2 }), [7, 8], token(1)),
      line(1, release(1), [21, 22]),
    ],
    wrong: line(1, acquire('a', { depth: 2 }), [23, 24], token(1)),
  },
  {
    name: 'an exclusive holder may enter again shared, a shared one not exclusively',
    right: [
      line(1, acquire('a'), [0, 1], token(1)),
      line(1, acquire('a', { shared: true, depth: 2 }), [2, 3], token(1)),
      line(2, acquire('b', { shared: true }), [4, 5], token(2)),
    ],
    wrong: line(2, acquire('b', { depth: 2 }), [6, 7], token(2)),
  },
  {
    name: 'a shared re-entry may reveal an exclusive grant that got no response',
    right: [
      line(1, acquire('a'), [0, null]),
      line(2, acquire('a', { shared: true, depth: 2 }), [2, 3], token(1)),
      line(2, guarded('x', 1), [4, 5], offset(0)),
    ],
    wrong: line(2, guarded('y', 1), [6, 7], offset(0)),
  },
  {
    name: 'a client that learns of its grant from a re-entry also relies on the lock',
    right: [
      line(1, acquire('a'), [0, null]),
      line(2, acquire('a', { depth: 2 }), [2, 3], token(1)),
      lostLine(2, 'files', 1, 9),
    ],
    wrong: line(3, acquire('b'), [4, 5], token(2)),
  },
  {
    name: 'if several re-entries may have found the lock free, an exclusive one came first',
    right: [
      line(1, acquire('a'), [0, 1], token(1)),
      line(2, acquire('b'), [2, 3], token(2)),
      line(1, acquire('a', { shared: true, depth: 2 }), [4, 9], token(3)),
      line(3, acquire('a', { depth: 2 }), [7, 9], token(3)),
      line(3, guarded('x', 3), [10, 11], offset(0)),
    ],
    wrong: line(4, acquire('a', { shared: true, depth: 2 }), [5, 6], token(3)),
  },
  {
    name: 'a refusal ends a token only if its client could know the token',
    right: [
      line(1, acquire('a'), [0, 2], token(1)),
      line(2, guarded('x', 1), [2, 3], { code: 2 }),
      line(1, guarded('y', 1), [4, 5], offset(0)),
    ],
    wrong: line(3, guarded('z', 1), [3, 3], { code: 2 }),
  },
  {
    name: 'a refused release ends the token only if the holder requested it',
    right: [
      line(1, acquire('a'), [0, 1], token(1)),
      line(2, release(1), [2, 3], { code: 2 }),
      line(3, guarded('x', 1), [4, 5], offset(0)),
    ],
    wrong: line(1, release(1), [2, 3], { code: 2 }),
  },
  {
    name: 'a release by another client does not show how long the holder relied on its lock',
    right: [
      line(1, acquire('a'), [0, 1], token(1)),
      line(2, acquire('b'), [2, 3], token(2)),
      line(3, release(1), [4, null]),
    ],
    wrong: line(1, release(1), [4, null]),
  },
  {
    name: 'a refusal before the deadline comes from the servers, a later one from the handle',
    right: [
      lostLine(9, 'files', 1, 0),
      line(1, acquire('a'), [1, 2], token(2)),
      line(2, guarded('x', 2), [3, 40], offset(0)),
      line(3, guarded('y', 2), [10, 20], { code: 2 }),
      lostLine(1, 'files', 2, 20),
      line(4, readGuarded, [24, 26], { result: [] }),
    ],
    wrong: line(5, guarded('z', 2), [10, 19], { code: 2 }),
  },
  {
    name: 'an append of unknown outcome may begin as late as the end of the read that shows it',
    right: [
      line(1, append('a'), [1, null]),
      line(2, append('a'), [5, null]),
      line(3, read, [4, 5], records('a', 'a')),
    ],
    wrong: line(3, read, [6, 7], records('a')),
  },
  {
    name: 'records of unknown outcome may follow other records with the same token',
    right: [
      line(1, guarded('x', 5), [0, 1], offset(0)),
      line(2, guarded('x', 5), [0, null]),
      line(3, guarded('x', 7), [0, null]),
      line(4, guarded('x', 7), [2, 3], offset(2)),
      line(4, guarded('x', 7), [4, 5], offset(4)),
    ],
    wrong: line(1, guarded('x', 5), [6, 7], offset(5)),
  },
  {
    name: 'records of unknown outcome may precede other records with the same token',
    right: [
      line(2, guarded('x', 5), [0, null]),
      line(1, guarded('x', 5), [0, 1], offset(1)),
      line(3, guarded('x', 7), [0, null]),
      line(4, guarded('x', 7), [2, 3], offset(3)),
    ],
    wrong: line(1, guarded('x', 5), [6, 7], offset(4)),
  },
  {
    name: 'an acquire of unknown outcome may begin as late as the end of the append that uses its token',
    right: [
      line(1, acquire('a'), [5, null]),
      line(2, guarded('x', 1), [4, 5], offset(0)),
      line(3, acquire('b'), [6, 7], token(2)),
    ],
    wrong: line(2, guarded('y', 1), [8, 9], offset(1)),
  },
  {
    name: 'a record of unknown outcome that was seen was appended under an exclusive token',
    right: [
      line(1, acquire('a', { shared: true }), [0, 1], token(1)),
      line(1, guarded('x', 1), [2, null]),
      line(2, readGuarded, [3, 4], records()),
    ],
    wrong: line(2, readGuarded, [5, 6], records('x')),
  },
];

for (const { name, right, wrong } of rules) {
  test(`checkHistory: ${name}`, (t) => {
    t.is(checkHistory(historyOf(right)).verdict, 'linearizable');
    t.is(checkHistory(historyOf([...right, wrong])).verdict, 'not-linearizable');
  });
}

test('checkHistory: does not reject a history based on a guess about the tokens of two acquires without a response', (t) => {
  const history = historyOf([
    line(1, acquire('a'), [0, null]),
    line(2, guarded('x', 1), [1, 2], offset(0)),
    line(3, acquire('a'), [4, null]),
    line(4, acquire('a', { depth: 2 }), [5, 6], token(2)),
  ]);
  t.not(checkHistory(history).verdict, 'not-linearizable');
});

test('checkHistory: reports unknown for a truncated history, even if the part that it read is correct', (t) => {
  const history = historyOf([line(1, put('a'), [0, 1])]);
  t.is(checkHistory({ ...history, truncated: true }).verdict, 'unknown');
});

test('checkHistory: the counterexample omits a read that a concurrent write explains', (t) => {
  const wrong = line(3, get, [20, 21], { result: null });
  const around = [line(1, put('a'), [4, 6]), line(2, get, [4, 4], { result: 'a' })];
  t.deepEqual(checkHistory(historyOf([...around, wrong])).finding?.impossible.source, wrong);
});
