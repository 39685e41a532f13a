// How `status` and `doctor` show a stop, a rescue and a standby's edited files.

import test from 'ava';
import { rescuePath } from '#service-manager/records/by-hand.ts';
import type { CandidateFacts, Unit } from '#service-manager/status/facts.ts';
import { NO_RECIPES } from '#service-manager/status/facts.ts';
import { serviceRows } from '#service-manager/status/rows.ts';
import { readUnits } from '#service-manager/status/units.ts';
import { writeFiles } from '../../cli/folder/support.ts';
import { findingsOfRows } from '../../support/doctor-findings.ts';
import { temporaryFolder } from '../../support/processes.ts';

const formatSpan = (ms: number): string => `${Math.round(ms / 3_600_000)} h`;
const UNIT: Unit = { kind: 'election', name: 'web', state: 'running', reason: null, hasAddress: false };
const FOLDER = { name: 'web', savedMsAgo: 0, problem: null };
const STOP = { stop: { node: 'n1', stoppedMsAgo: 7_200_000 } };

function rowsWith(queue: string[], report: Partial<CandidateFacts>, more = {}, folders = [FOLDER]) {
  const [holder = null, ...waiters] = queue.map((client) => ({ client, token: 1 }));
  const candidates: CandidateFacts[] = [
    { node: 'n1', token: 1, state: 'stopped', reason: null, warning: null, ...report },
  ];
  const lifeCycles = [{ name: 'web', candidates, failures: [], newerFiles: [], ...more }];
  return serviceRows({
    nodes: ['n1', 'n2'].map((id) => ({ id, address: id, isDown: false, units: [UNIT] })),
    locks: [{ name: 'web', holder, waiters }],
    recipes: { ...NO_RECIPES, lifeCycles, folders },
    formatSpan,
  });
}

test('a stop is intended, unless its node is away or it has run by hand for an hour', (t) => {
  const failures = [{ node: 'n1', count: 3, exitCode: 1 }];
  const rows = rowsWith(['n1', 'n2'], { byHand: 'running' }, { ...STOP, failures });
  t.like(rows, [{ level: 'ok', state: 'stopped', on: ['n1'], problems: { length: 0 } }]);
  t.like(findingsOfRows(rows), [{ state: 'ok' }]);
  t.regex(
    JSON.stringify(findingsOfRows(rows)),
    /2 h ago, with its files on n1; runs by hand.*failover start web/,
  );
  t.like(rowsWith(['n1'], { byHand: 'overdue' }, STOP), [{ level: 'warning', state: 'run by hand' }]);
  const [away] = rowsWith([], { node: 'n2', token: 2, state: 'deferring' }, STOP);
  t.like(away, { level: 'warning', state: 'stopped', problems: { length: 1 } });
  t.regex(away!.remedy!, /failover start web NODE/);
});

test('the stop of a service without a folder mentions no files', (t) => {
  for (const queue of [['n1', 'n2'], []]) {
    const text = JSON.stringify(rowsWith(queue, {}, STOP, []));
    t.regex(text, /stopped by its owner 2 h ago, on n1/);
    t.notRegex(text, /files|save/);
  }
});

test('once a majority is back, a rescue asks only to wait, and lists no dead session as a standby', (t) => {
  const rescue = { startedAt: 0, source: null, isRunning: true };
  const nodes = [{ id: 'n3', address: 'n3', isDown: false, units: [{ ...UNIT, rescue }] }];
  const facts = { nodes, recipes: null, formatSpan };
  t.regex(serviceRows({ ...facts, locks: null, isLeaderless: true })[0]!.remedy!, /^bring back a majority/);
  const [row] = serviceRows({
    ...facts,
    locks: [{ name: 'web', holder: null, waiters: [{}, { client: 'n1' }] }],
  });
  t.regex(row!.remedy!, /^a majority is back, so wait/);
  t.deepEqual(row!.standbys, ['n1']);
});

test('a standby’s edited files are a note, and no problem', (t) => {
  const [row] = rowsWith(['n1', 'n2'], { node: 'n2', token: 2, state: 'standby', isEdited: true });
  t.like(row, { level: 'ok', state: 'ok' });
  t.regex(row!.details.join(), /on n2 .*not in use.*folder restore web this-node/);
});

for (const [template, name, lock] of [
  ['failover', 'web', 'web'],
  ['vip', '10.0.0.83', 'vip-10.0.0.83'],
] as const)
  test(`without a majority, ${name} has the rescue as its remedy, and then as its state`, async (t) => {
    const root = temporaryFolder(t);
    const rowsAfter = async (files: Record<string, string>) => {
      writeFiles(root, files);
      const nodes = [{ id: 'n3', address: 'n3', isDown: false, units: await readUnits(root) }];
      return serviceRows({ nodes, locks: null, recipes: null, isLeaderless: true, formatSpan });
    };
    const before = await rowsAfter({
      [`etc/systemd/system/multi-user.target.wants/bramble-${template}@${name}.service`]: '',
      [`etc/bramble/vip/${name}.env`]: 'VIP_COMMAND="mosquitto -v"\n',
    });
    t.deepEqual(before[0]?.remedy?.split('\n').slice(1), [`  sudo bramble failover rescue ${name}`]);
    t.regex(JSON.stringify(findingsOfRows(before)), /failover rescue/);
    const record = JSON.stringify({ startedAt: Date.now() - 3_600_000, source: null });
    t.like(await rowsAfter({ [rescuePath(lock)]: record }), [{ level: 'failure', state: 'rescued' }]);
    const rows = await rowsAfter({ [`run/bramble-${template}/${name}/state`]: 'rescuing\n' });
    t.like(rows, [{ level: 'warning', state: 'rescued', on: ['n3'], problems: { length: 1 } }]);
    t.regex(JSON.stringify(findingsOfRows(rows)), /rescue on n3 began 1 h ago/);
  });
