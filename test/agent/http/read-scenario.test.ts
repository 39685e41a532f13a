// Which bodies PUT /api/scenario accepts, and which errors the others get.

import test from 'ava';
import { readScenario } from '../../../agent/http/read-scenario.ts';

const operations = { ok: 1, refused: 0, unknown: 0 };
const MINIMAL = {
  name: 'lab',
  state: 'running',
  text: '',
  operations,
  violations: 0,
  recoveredAfterMs: null,
} as const;

test('readScenario: accepts a report without the optional fields, or with additional ones', (t) => {
  t.deepEqual(readScenario(MINIMAL), MINIMAL);
  t.deepEqual(readScenario({ ...MINIMAL, addedLater: 1 }), MINIMAL);
});

test('readScenario: an error names the field and the expected value', (t) => {
  const cases = [
    [null, 'The body must be an object'],
    [{ ...MINIMAL, state: 'great' }, '"state" must be one of running, checking, passed, failed, unknown'],
    [{ ...MINIMAL, operations: { ...operations, ok: -1 } }, '"operations.ok" must be at least 0'],
    [{ ...MINIMAL, text: 'x'.repeat(2_001) }, '"text" must be at most 2000 characters long'],
    [{ ...MINIMAL, pausable: Array(101).fill('a') }, '"pausable" must be at most 100 items long'],
    [{ ...MINIMAL, standstill: null }, '"standstill" must be an object'],
  ] as const;
  for (const [body, message] of cases) t.throws(() => readScenario(body), { message });
});
