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

test('judge: a stop or a rescue yields only to what would decide without it, and then shows no text', (t) => {
  const stateOf = (...codes: Finding['code'][]): string => judge(codes.map((code) => ({ code }))).state;
  t.is(stateOf('stopped', 'crashing'), 'stopped');
  t.is(stateOf('stopped', 'newer-files'), 'newer files');
  t.is(stateOf('stop-absent', 'no-holder', 'newer-files'), 'stopped');
  t.is(stateOf('run-by-hand', 'stopped', 'newer-files'), 'run by hand');
  t.is(stateOf('run-by-hand', 'stopped', 'holder-disk'), 'disk failing');
  t.is(stateOf('rescued', 'stop-absent', 'no-holder'), 'rescued');
  t.is(stateOf('rescued', 'stop-absent', 'conflict'), 'conflict');
  t.deepEqual(judge([{ code: 'stop-absent', problem: 'n1 is away' }, { code: 'unknown' }]).problems, []);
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
