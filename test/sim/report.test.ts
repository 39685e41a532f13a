import test from 'ava';
import { Summary } from '#sim/cli/report.ts';

test('Summary: a run without any seed is not a success', (t) => {
  const summary = new Summary();
  t.false(summary.passed);
  t.regex(summary.lines(1).join('\n'), /NOTHING WAS RUN: give --seeds 1 or more/);
});

test('Summary: uses the singular for one seed and one violation', (t) => {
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
