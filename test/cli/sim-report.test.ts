import test from 'ava';
import { Summary } from '#core/cli/sim/report.ts';

test('Summary: where no seed was run, that is no success', (t) => {
  const summary = new Summary();
  t.false(summary.passed);
  t.regex(summary.lines(1).join('\n'), /NOTHING WAS RUN: give --seeds 1 or more/);
});

test('Summary: one seed and one violation are told as one', (t) => {
  const summary = new Summary();
  summary.add({
    seed: 1,
    failure: 'two leaders',
    verdict: null,
    trace: '',
    simulatedMs: 1,
    events: 1,
    leaders: 1,
    entries: 1,
    operations: 1,
    unknown: 0,
    faults: {},
    replay: null,
  });
  t.regex(summary.lines(1).join('\n'), /^1 seed: .*^1 VIOLATION$/ms);
});
