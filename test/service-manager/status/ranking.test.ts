// The table that chooses a row's state. rows.test.ts covers the rules that report the findings.

import test from 'ava';
import { type Finding, judge, type Line, RECIPES, SERVICES } from '#service-manager/status/ranking.ts';

const LINES: readonly Line[] = [...SERVICES, ...RECIPES];

const findingsFor = ({ code, along = [] }: Line): Finding[] =>
  [code, ...along.slice(0, 1)].map((found) => ({ code: found, remedy: `remedy for ${found}` }));

test('judge: no line is hidden by the lines above it', (t) => {
  for (const line of LINES)
    t.like(judge(findingsFor(line)), { level: line.level, state: line.state }, line.when);
});

test('judge: the order of the findings changes neither the state nor the remedy', (t) => {
  for (const one of LINES)
    for (const other of LINES) {
      const findings = [...findingsFor(one), ...findingsFor(other)];
      t.deepEqual(judge(findings.toReversed()), judge(findings));
    }
});

test('judge: a row shows the texts of all findings, but the remedy of a lower one only if its line names that', (t) => {
  const crashing: Finding = { code: 'crashing', problem: 'it crashes', remedy: 'read the journal' };
  const unsaved: Finding = { code: 'not-saved', problem: 'the disk is full' };
  t.deepEqual(judge([crashing, unsaved]), {
    level: 'warning',
    state: 'not saved',
    details: [],
    problems: ['it crashes', 'the disk is full'],
  });
  t.is(judge([crashing, unsaved, { code: 'newer-files', remedy: 'choose' }]).remedy, 'choose');
});
