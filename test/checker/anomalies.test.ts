// Each history has one injected anomaly among valid operations. The checker must reject the history and report little
// more than the anomaly.

import test from 'ava';
import { checkHistory, shortest } from '#checker/index.ts';
import { Prng } from '#core/base/prng.ts';
import {
  historyOf,
  type Line,
  line,
  lostLine,
  offset,
  records,
  release,
  token,
  validHistory,
} from './history-kit.ts';

/** Valid concurrent operations with other keys and clients, to surround the anomaly. */
const noise = validHistory(new Prng(1), {
  operations: 300,
  clients: 6,
  registers: 2,
  locks: 2,
  logsPerLock: 2,
  freeLogs: 1,
  unknown: 0.02,
  expiry: 0.01,
});

const files = (shared: boolean, owner: string, depth = 1) =>
  ['acquire', 'files', { shared, owner, depth }] as const;
const append = (data: string, token: number, log = 'file_1') =>
  ['append', log, { data, lock: 'files', token }] as const;
const free = (data: string) => ['append', 'audit', { data, lock: null, token: null }] as const;
const read = (log: string, from = 0, limit = 10) => ['read', log, { from, limit }] as const;

interface Anomaly {
  readonly name: string;
  /** Lines of the same partition that are correct by themselves. Some of them may be part of the anomaly. */
  readonly around?: readonly Line[];
  /** The counterexample must include all of these lines. */
  readonly anomaly: readonly Line[];
  /** The number of additional lines that the counterexample may include. */
  readonly more?: number;
  readonly expectedMessage: RegExp;
}

const seventh = [
  line(1002, files(false, 'b'), [21, 25], token(7)),
  line(1002, append('third', 7), [26, 28], offset(2)),
];

/** A correct start for the lock tests: the holder of token 5 appends twice and releases the lock. */
const begun = [
  line(1001, files(false, 'a'), [10, 12], token(5)),
  line(1001, append('first', 5), [13, 15], offset(0)),
  line(1001, append('second', 5), [16, 18], offset(1)),
  line(1001, append('other', 5, 'file_2'), [19, 20], offset(0)),
];

const anomalies: readonly Anomaly[] = [
  {
    name: 'a lost record: a later read does not show it',
    around: [line(1001, free('a'), [1, 2], offset(0)), line(1002, read('audit'), [3, 4], records('a'))],
    anomaly: [line(1001, free('b'), [5, 8], offset(1)), line(1002, read('audit'), [11, 12], records('a'))],
    expectedMessage:
      /appended "b" to log audit at offset 1\. That operation completed 3 ms before the following one began: client 1002 read log audit/,
  },
  {
    name: 'a lost record: its offset is given to another one',
    around: begun,
    anomaly: [
      line(1001, append('third', 5), [30, 32], offset(2)),
      line(1001, append('fourth', 5), [33, 35], offset(2)),
    ],
    expectedMessage:
      /Offset 2 of log file_1 was assigned twice: .* at offset 2, and .* appended "fourth" .* at offset 2\./,
  },
  {
    name: 'a lost record: the log continues after a gap',
    around: begun,
    anomaly: [line(1001, append('third', 5), [30, 32], offset(3))],
    expectedMessage: /no append in the history can have written offset 2/,
  },
  {
    name: 'a repeated record',
    around: [line(1001, free('a'), [1, 2], offset(0))],
    anomaly: [
      line(1002, free('b'), [3, 5], offset(1)),
      line(1003, read('audit'), [8, 9], records('a', 'b', 'b')),
    ],
    expectedMessage:
      /found "b" in log audit at offset 2, and it is at offset 1 too, but it was appended only once/,
  },
  {
    name: 'a duplicated record with unknown outcome',
    around: [line(1001, free('a'), [1, 2], offset(0))],
    anomaly: [line(1002, free('b'), [3, null]), line(1003, read('audit'), [8, 9], records('a', 'b', 'b'))],
    expectedMessage: /appended only once: the record is duplicated/,
  },
  {
    name: 'reordered records: offsets contradict real-time order',
    around: begun,
    anomaly: [
      line(1001, append('third', 5), [30, 32], offset(3)),
      line(1001, append('fourth', 5), [33, 35], offset(2)),
    ],
    expectedMessage: /offset 2 is written before offset 3/,
  },
  {
    name: 'reordered records: a read returns them in reverse',
    around: [line(1001, free('a'), [1, 2], offset(0))],
    anomaly: [
      line(1001, free('b'), [3, 5], offset(1)),
      line(1002, free('c'), [6, 7], offset(2)),
      line(1003, read('audit'), [8, 9], records('a', 'c', 'b')),
    ],
    expectedMessage: /found "[bc]" there\. "[bc]" was acknowledged at offset/,
  },
  {
    name: 'a stale read of a register',
    around: [line(1001, ['put', 'x', '0'], [0, 1]), line(1004, ['get', 'x', null], [2, 3], { result: '0' })],
    anomaly: [
      line(1001, ['put', 'x', 'a'], [4, 5]),
      line(1002, ['put', 'x', 'b'], [7, 9]),
      line(1003, ['get', 'x', null], [12, 14], { result: 'a' }),
    ],
    expectedMessage:
      /client 1003 read "a" from register x, but that value had been overwritten: client 1002 put "b" into register x, which completed 3 ms before/i,
  },
  {
    name: 'a register that loses its value without a delete',
    anomaly: [
      line(1001, ['put', 'x', 'a'], [4, 5]),
      line(1003, ['get', 'x', null], [12, 14], { result: null }),
    ],
    expectedMessage: /found register x empty, although client 1001 put "a"/,
  },
  {
    name: 'a value that no client wrote',
    around: [line(1001, ['put', 'x', 'a'], [4, 5])],
    anomaly: [line(1003, ['get', 'x', null], [12, 14], { result: 'b' })],
    expectedMessage: /no client ever wrote "b"/,
  },
  {
    name: 'a read from the future, of a register',
    around: [line(1001, ['put', 'x', 'a'], [0, 1])],
    anomaly: [line(1003, ['get', 'x', null], [2, 4], { result: 'b' }), line(1001, ['put', 'x', 'b'], [6, 8])],
    expectedMessage: /2 ms before the first write of that value began/,
  },
  {
    name: 'a read from the future, of a log',
    around: [line(1001, free('a'), [1, 2], offset(0))],
    anomaly: [line(1003, read('audit'), [3, 4], records('a', 'b')), line(1001, free('b'), [6, 8], offset(1))],
    expectedMessage:
      /That operation completed 2 ms before the following one began: client 1001 appended "b".*a record is written before it is read/s,
  },
  {
    name: 'a cas that succeeds twice',
    around: [line(1001, ['put', 'x', 'a'], [0, 1])],
    anomaly: [
      line(1002, ['cas', 'x', { expect: 'a', value: 'b' }], [2, 6]),
      line(1003, ['cas', 'x', { expect: 'a', value: 'c' }], [3, 7]),
    ],
    more: 1,
    expectedMessage: /Clients 1002 and 1003 each changed register x from "a"/,
  },
  {
    name: 'a cas that failed although the value matched',
    anomaly: [
      line(1001, ['put', 'x', 'a'], [0, 1]),
      line(1002, ['cas', 'x', { expect: 'a', value: 'b' }], [2, 6], { code: 6 }),
    ],
    expectedMessage: /failed a compare-and-swap because register x did not hold "a"/,
  },
  {
    name: 'a double holder: both use their lock',
    around: begun,
    anomaly: [
      line(1002, files(false, 'b'), [21, 25], token(7)),
      line(1001, append('third', 5), [30, 32], offset(2)),
    ],
    expectedMessage: /once token 7 is granted, token 5 is invalid/,
  },
  {
    name: 'a double holder: granted before the other has released',
    around: begun,
    anomaly: [
      begun[0] as Line,
      line(1002, files(false, 'b'), [21, 25], token(7)),
      line(1001, release(5), [30, 32]),
    ],
    expectedMessage:
      /Lock files had two holders at once: client 1001 \(token 5\) relied on it until it requested the release/,
  },
  {
    name: 'a double holder: granted before the lease deadline of the other',
    around: begun,
    anomaly: [
      begun[0] as Line,
      line(1002, files(false, 'b'), [21, 25], token(7)),
      line(1002, release(7), [30, 32]),
      lostLine(1001, 'files', 5, 29),
    ],
    expectedMessage: /two holders at once for 4 ms: client 1001 \(token 5\) relied on it until its deadline/,
  },
  {
    name: 'a shared holder beside an exclusive one',
    anomaly: [
      line(1001, files(true, 'a'), [10, 12], token(5)),
      line(1002, files(false, 'b'), [13, 15], token(6)),
      line(1001, release(5), [20, 21]),
      line(1002, release(6), [22, 23]),
    ],
    expectedMessage: /Lock files had two holders at once/,
  },
  {
    name: 'a reused token',
    around: [...begun, line(1001, release(5), [21, 22])],
    anomaly: [begun[0] as Line, line(1002, files(false, 'b'), [25, 27], token(5))],
    expectedMessage:
      /Token 5 of lock files was issued twice: .* with token 5, and client 1002 was granted .* with token 5\./,
  },
  {
    name: 'a token that is lower than an earlier one',
    around: begun,
    anomaly: [begun[0] as Line, line(1002, files(false, 'b'), [25, 27], token(4))],
    expectedMessage: /fencing tokens only increase/,
  },
  {
    name: 'a late append that is accepted',
    around: [...begun, ...seventh],
    anomaly: [seventh[0] as Line, line(1001, append('late', 5, 'file_2'), [29, 31], offset(1))],
    expectedMessage: /once token 7 is granted, token 5 is invalid/,
  },
  {
    name: 'a late append of unknown outcome that a read shows',
    around: [...begun, ...seventh],
    anomaly: [
      seventh[1] as Line,
      line(1001, append('late', 5), [29, null]),
      line(1003, read('file_1'), [40, 42], records('first', 'second', 'third', 'late')),
    ],
    expectedMessage: /token 5 is invalid/,
  },
  {
    name: 'a refused append that appears in the log',
    around: begun,
    anomaly: [
      line(1003, append('stray', 3), [21, 25], { code: 2 }),
      line(1004, read('file_1'), [30, 31], records('first', 'second', 'stray')),
    ],
    expectedMessage: /A refused append must not write a record/,
  },
  {
    name: 'a record that no client appended',
    around: begun,
    anomaly: [line(1004, read('file_1'), [30, 31], records('first', 'second', 'third'))],
    expectedMessage: /no client appended it/,
  },
  {
    name: 'an append under a shared token',
    anomaly: [
      line(1001, files(true, 'a'), [10, 12], token(5)),
      line(1001, append('x', 5), [13, 15], offset(0)),
    ],
    expectedMessage: /Only an exclusive holder may append/,
  },
  {
    name: 'an append under a token that no client was granted',
    around: begun,
    anomaly: [begun[0] as Line, line(1003, append('third', 6), [21, 25], offset(2))],
    expectedMessage: /no client was granted that token/,
  },
  {
    name: 'a release under a token that no client was granted yet',
    around: [...begun, line(1004, files(false, 'd'), [25, null])],
    anomaly: [begun[0] as Line, line(1003, release(4), [21, 22])],
    expectedMessage: /released token 4 of lock files, but no client was granted that token/,
  },
  {
    name: 'a token that is accepted after it was refused',
    around: begun,
    anomaly: [
      begun[0] as Line,
      line(1001, append('no', 5), [21, 25], { code: 2 }),
      line(1001, append('third', 5), [26, 28], offset(2)),
    ],
    expectedMessage: /rejected once is never accepted again/,
  },
  {
    name: 'an append after the release',
    around: begun,
    anomaly: [line(1001, release(5), [21, 25]), line(1001, append('third', 5), [26, 28], offset(2))],
    expectedMessage: /after its release, token 5 is invalid/,
  },
  {
    name: 'a lock that is released more often than acquired',
    around: begun,
    anomaly: [begun[0] as Line, line(1001, release(5), [21, 25]), line(1001, release(5), [26, 28])],
    expectedMessage: /acquired once, but released 2 times/,
  },
  {
    name: 'concurrent appends whose offsets contradict their tokens',
    around: [],
    anomaly: [
      line(1001, files(false, 'a'), [0, 50], token(1)),
      line(1002, files(false, 'b'), [0, 50], token(2)),
      line(1003, append('x', 1), [0, 50], offset(1)),
      line(1004, append('y', 2), [0, 50], offset(0)),
    ],
    // The checker need not show the grants: the two appends prove the anomaly.
    more: -2,
    expectedMessage:
      /The first must have come before the second, since .*; and the second before the first, since /,
  },
];

for (const { name, around = [], anomaly, more = 0, expectedMessage } of anomalies) {
  test(`checkHistory: rejects ${name}`, (t) => {
    const right = checkHistory(historyOf([...noise, ...around]));
    t.is(right.verdict, 'linearizable', `the surrounding operations are valid: ${right.why.join(' ')}`);
    const injected = anomaly.filter((each) => !around.includes(each));
    const verdict = checkHistory(historyOf([...noise, ...around, ...injected]));
    t.is(verdict.verdict, 'not-linearizable');
    t.regex(verdict.why.join('\n'), expectedMessage);
    const shown = shortest(verdict.finding).map((each) => JSON.stringify(each));
    const expected = anomaly.map((each) => JSON.stringify(each));
    if (more >= 0)
      t.deepEqual(
        expected.filter((each) => !shown.includes(each)),
        [],
        'the counterexample includes the whole anomaly',
      );
    t.true(shown.length <= anomaly.length + more, shown.join('\n'));
  });
}

test('checkHistory: accepts a history in which the servers refuse a holder that paused past its lease', (t) => {
  const history = historyOf([
    ...begun,
    lostLine(1001, 'files', 5, 20),
    line(1002, files(false, 'b'), [19, 25], token(7)),
    line(1001, append('late', 5), [30, 32], { code: 2 }),
    line(1001, release(5), [33, 35], { code: 2 }),
    line(1002, append('third', 7), [36, 38], offset(2)),
    line(1002, release(7), [39, 40]),
  ]);
  t.is(checkHistory(history).verdict, 'linearizable');
});

test('checkHistory: a paused holder without its own deadline may learn from a refusal that it lost the lock', (t) => {
  const history = historyOf([
    ...begun,
    ...seventh,
    line(1001, append('late', 5), [30, 32], { code: 2 }),
    line(1001, release(5), [33, 35], { code: 2 }),
    line(1002, release(7), [36, 37]),
  ]);
  t.is(checkHistory(history).verdict, 'linearizable');
  const unanswered = [
    line(1001, append('late', 5), [30, 32], { code: 2 }),
    line(1001, release(5), [33, null]),
    line(1002, release(7), [36, 37]),
  ];
  t.is(checkHistory(historyOf([...begun, ...seventh, ...unanswered])).verdict, 'linearizable');
  // Token 6 was granted and expired before its holder received the response.
  const late = [
    line(1003, files(false, 'c'), [21, 27], token(6)),
    line(1003, release(6), [28, 29], { code: 2 }),
  ];
  t.is(
    checkHistory(historyOf([...begun, ...seventh, ...late, line(1002, release(7), [36, 37])])).verdict,
    'linearizable',
  );
});

test('checkHistory: a handle that lost its lock may reject a new append while an earlier append is in flight', (t) => {
  const history = historyOf([
    ...begun,
    line(1003, append('third', 5), [15, 40], offset(2)),
    lostLine(1001, 'files', 5, 20),
    line(1001, append('late', 5), [21, 22], { code: 2 }),
    line(1004, read('file_1'), [24, 26], records('first', 'second')),
  ]);
  t.is(checkHistory(history).verdict, 'linearizable');
});

test('checkHistory: a history of appends without grants is accepted only if its tokens never decrease', (t) => {
  const [, ...appends] = [...begun, line(1002, append('third', 7), [26, 28], offset(2))];
  t.is(checkHistory(historyOf(appends)).verdict, 'linearizable');
  const late = line(1001, append('late', 5), [29, 31], offset(3));
  t.is(checkHistory(historyOf([...appends, late])).verdict, 'not-linearizable');
});

test('checkHistory: a holder past its lease may continue if no client waits', (t) => {
  const history = historyOf([
    ...begun,
    line(1001, append('third', 5), [5_000, 5_001], offset(2)),
    line(1001, release(5), [5_002, 5_003]),
    line(1002, files(false, 'b'), [5_004, 5_006], token(6)),
  ]);
  t.is(checkHistory(history).verdict, 'linearizable');
});

test('checkHistory: several clients may hold a shared lock at once', (t) => {
  const history = historyOf([
    line(1, files(true, 'a'), [0, 1], token(1)),
    line(2, files(true, 'b'), [2, 3], token(2)),
    line(1, release(1), [4, 5]),
    line(2, release(2), [4, 5]),
    line(3, files(false, 'c'), [3, 7], token(3)),
  ]);
  t.is(checkHistory(history).verdict, 'linearizable');
});

test('checkHistory: when two clients learn of their grants at the same moment, the lower token may have ended', (t) => {
  const granted = (first: number, second: number) =>
    historyOf([
      line(1, files(false, 'a'), [0, 4], token(first)),
      line(2, files(false, 'b'), [0, 4], token(second)),
      line(2, release(second), [5, 6]),
    ]);
  t.is(checkHistory(granted(1, 2)).verdict, 'linearizable');
  t.is(checkHistory(granted(2, 1)).verdict, 'not-linearizable', 'the second came while the first held it');
});

test('checkHistory: a holder may release as often as it acquired, and append in between', (t) => {
  const twice = [
    line(1, files(false, 'a'), [0, 1], token(1)),
    line(1, files(false, 'a', 2), [2, 3], token(1)),
    line(1, release(1), [4, 5]),
    line(1, append('x', 1), [6, 7], offset(0)),
    line(1, release(1), [8, 9]),
  ];
  t.is(checkHistory(historyOf(twice)).verdict, 'linearizable');
  const after = line(1, append('y', 1), [10, 11], offset(1));
  t.is(checkHistory(historyOf([...twice, after])).verdict, 'not-linearizable');
  const otherOwner = line(2, files(false, 'b', 2), [6, 7], token(1));
  t.is(checkHistory(historyOf([...twice, otherOwner])).verdict, 'not-linearizable');
});

test('checkHistory: a read that stopped at its limit does not constrain later records', (t) => {
  const history = historyOf([
    line(1, free('a'), [0, 1], offset(0)),
    line(1, free('b'), [2, 3], offset(1)),
    line(2, read('audit', 0, 1), [4, 5], records('a')),
    line(2, read('audit', 7), [6, 7], { result: [] }),
  ]);
  t.is(checkHistory(history).verdict, 'linearizable');
});

test('checkHistory: operations whose intervals share an endpoint are concurrent', (t) => {
  const at = (from: number) =>
    historyOf([line(1, ['put', 'x', 'a'], [0, 5]), line(2, ['get', 'x', null], [from, 9], { result: null })]);
  t.is(checkHistory(at(5)).verdict, 'linearizable');
  t.is(checkHistory(at(6)).verdict, 'not-linearizable');
});

test('checkHistory: accepts a history without operations', (t) => {
  const verdict = checkHistory(historyOf([]));
  t.like(verdict, { verdict: 'linearizable', operations: 0, partition: null });
});
