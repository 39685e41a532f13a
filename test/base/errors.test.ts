// The error classes. Each class corresponds to one way in which the caller must react.

import test from 'ava';
import {
  BrambleError,
  LockLostError,
  RefusedError,
  UnavailableError,
  UnknownOutcomeError,
  UnreachableError,
  UsageError,
} from '#core/base/errors.ts';

const CLASSES = {
  UsageError,
  UnavailableError,
  UnreachableError,
  RefusedError,
  UnknownOutcomeError,
  LockLostError,
};

const classesOf = (error: Error): string[] =>
  Object.entries(CLASSES).flatMap(([name, type]) => (error instanceof type ? [name] : []));

test("BrambleError: each error is an instance of its category's class, and a refusal also of RefusedError", (t) => {
  t.deepEqual(classesOf(new UsageError('x')), ['UsageError']);
  t.deepEqual(classesOf(new UnreachableError('x')), ['UnavailableError', 'UnreachableError']);
  t.deepEqual(classesOf(new RefusedError('x', 5, 'disk-full')), ['UnavailableError', 'RefusedError']);
  t.deepEqual(classesOf(new RefusedError('x', 1, 'no-such-log')), ['RefusedError']);
  t.deepEqual(classesOf(new UnknownOutcomeError('x')), ['UnknownOutcomeError']);
  t.deepEqual(classesOf(new LockLostError('x')), ['LockLostError']);
  t.deepEqual(classesOf(new Error('x')), []);
  const known = [new UnreachableError('x'), new RefusedError('x', 5, 'disk-full')];
  t.deepEqual(
    known.map(({ name }) => name),
    ['UnreachableError', 'RefusedError'],
  );
  t.true(known.every((error) => error instanceof BrambleError));
});

test('errors: a name in a message cannot start a new line or reverse the text', (t) => {
  t.is(new UsageError('Cannot put "a\nb\u202e"').message, 'Cannot put "a\\u000ab\\u202e"');
});
