// Histories on which the checker's first search uses up its tries.

import test, { type ExecutionContext } from 'ava';
import { checkSteps, mismatch, NEVER, type Step } from '#sim/api/history.ts';
import { Model } from '#sim/api/model.ts';

const step = (label: string, fromMs: number, toMs: number, act: (model: Model) => unknown): Step => ({
  label,
  fromMs,
  toMs,
  isRead: false,
  apply: (model) => {
    act(model);
    return null;
  },
});

const put = (value: string) => (model: Model) => model.transact([{ put: 'key', value }], null, 0);

const read = (value: string, revision: number): Step => ({
  label: 'the read',
  fromMs: 4,
  toMs: 5,
  isRead: true,
  apply: ({ keys }) => mismatch([keys.get('key')?.value, keys.get('key')?.revision], [value, revision]),
});

/** Only a repeated search consults the hint, so a call of the hint shows that the first search has given up. */
function assertFoundLate(t: ExecutionContext, history: readonly Step[]): void {
  let hasGivenUp = false;
  const hint = (): boolean => {
    hasGivenUp = true;
    return true;
  };
  t.is(checkSteps(new Model(), history, hint), null);
  t.true(hasGivenUp, 'the first search has found the order, so this history tests no later one');
}

test('checkSteps: finds an early optional step behind many that do not matter', (t) => {
  const history: Step[] = [
    step('the optional put', 0, NEVER, put('early')),
    ...Array.from({ length: 20 }, (_, at) => step(`expiry ${at}`, 1, NEVER, () => {})),
    step('the last put', 2, 3, put('last')),
    read('last', 2),
  ];
  assertFoundLate(t, history);
});

test('checkSteps: finds the latest optional step behind many that must not have taken effect', (t) => {
  const history: Step[] = [
    ...Array.from({ length: 20 }, (_, at) => step(`lost put ${at}`, 0, NEVER, put('lost'))),
    step('the latest optional put', 1, NEVER, put('latest')),
    read('latest', 1),
  ];
  assertFoundLate(t, history);
});
