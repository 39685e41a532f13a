// The blind test's judge rejects each kind of wrong screen.

import test from 'ava';
import type { Expectation } from './blind-incidents.ts';
import {
  incidentMistakes,
  type Look,
  mistakes,
  type Observed,
  type ObservedIncident,
} from './blind-judge.ts';

const look = (seconds: number, health: string, problem = '', where = ''): Look => ({
  seconds,
  health,
  rows: problem === '' ? [] : [{ problem, where }],
  failingSeconds: 0,
});

const NAMED = look(20, 'warning', 'Node has slow links', 'n3');
const RIGHT: Observed = {
  faults: [{ kind: 'delay', node: 'n3', peer: null, direction: 'both', delayMs: 100 }],
  isBusy: true,
  during: [NAMED],
  after: [look(60, 'ok')],
  history: { n3: ['slow node'] },
};

test('mistakes: accepts a right screen, and reports each wrong one', (t) => {
  t.deepEqual(mistakes(RIGHT), []);
  const wrong: [Partial<Observed>, RegExp][] = [
    [{ during: [{ ...NAMED, seconds: 32 }] }, /no fault is named/],
    [{ during: [look(20, 'warning', 'Disk is slow', 'n3')] }, /no fault is named/],
    [{ during: [NAMED, look(22, 'warning', 'Link is slow', 'n1 → n3')] }, /Problems blames Link is slow/],
    [{ during: [{ ...NAMED, failingSeconds: 25 }] }, /Health is warning/],
    [{ after: [look(130, 'warning')] }, /Health stays warning/],
    [{ history: {} }, /kept no fault/],
    [{ history: { ...RIGHT.history, n1: ['slow link'] } }, /timeline blames n1/],
  ];
  for (const [change, expected] of wrong) t.regex(mistakes({ ...RIGHT, ...change }).join(), expected);
});

test('incidentMistakes: accepts a right screen, and reports each wrong one', (t) => {
  const expected: Expectation = {
    row: ['Node has slow links', 'n3'],
    health: 'warning',
    nodes: ['n3'],
    alert: 'BrambleLinkSlow',
    never: /crash/i,
  };
  const right: ObservedIncident = { ...RIGHT, alerts: ['BrambleLinkSlow'] };
  t.deepEqual(incidentMistakes(expected, right), []);
  const wrong: [Partial<ObservedIncident>, RegExp][] = [
    [{ during: [{ ...NAMED, seconds: 32 }] }, /no warning .* within/],
    [{ during: [{ ...NAMED, health: 'failure' }] }, /no warning .* within/],
    [{ during: [NAMED, look(22, 'failure', 'Node is down', 'n1')] }, /blames Node is down/],
    [{ history: {} }, /not kept/],
    [{ alerts: [] }, /has not fired/],
    [{ alerts: ['BrambleLinkSlow', 'BrambleNodeCrashing'] }, /reports BrambleNodeCrashing/],
    [{ after: [look(130, 'warning')] }, /Health stays warning/],
  ];
  for (const [change, text] of wrong)
    t.regex(incidentMistakes(expected, { ...right, ...change }).join(), text);
});
