// What a failed invariant does. In the service simulation, `onDefect` fails the run.

import test from 'ava';
import { AssertionError } from '#core/base/assert.ts';
import { invariant } from '#service-manager/life-cycle/invariant.ts';
import { type Program, ProgramResource } from '#service-manager/life-cycle/program-resource.ts';
import type { Site, Term } from '#service-manager/life-cycle/resource.ts';
import { forever } from '../../support/simulated.ts';

test('a failed invariant is reported as a defect, and neither stops the service nor ends its term', async (t) => {
  const defects: unknown[] = [];
  const site = { onDefect: (error: unknown) => void defects.push(error) } as Site;
  const program: Program = {
    name: 'app',
    ownStopTimeoutMs: null,
    findProblem: async () => null,
    run: forever,
    stop: () => t.fail('the program was stopped'),
  };
  const options = { graceMs: null, stopTimeoutMs: null, folder: null, unit: null, dependents: null };
  const resource = new ProgramResource(site, program, options);
  const term = { lock: {}, end: () => t.fail('the term has ended') } as unknown as Term;
  await resource.start(term);
  t.deepEqual(defects, []);
  await resource.start(term);
  t.deepEqual(defects, [new AssertionError('a program starts only after its last run has ended')]);
});

test('a failed invariant throws where nothing receives defects', (t) => {
  t.notThrows(() => invariant({}, true, 'holds'));
  t.throws(() => invariant({}, false, 'fails'), { instanceOf: AssertionError, message: 'fails' });
});
