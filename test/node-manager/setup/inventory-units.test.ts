// Which other nodes get an entry from `bramble inventory`, and what it says about the rest.

import test from 'ava';
import { findOmissions, hasUnit } from '#node-manager/setup/inventory-units.ts';
import type { ServiceRow } from '#service-manager/status/row.ts';
import { parseDescription } from '#service-manager/units/description.ts';

const WORKER = parseDescription({ template: 'work', name: 'sum' }, 'WORK_LOG=jobs\n');
const worksOn = (log: string): ServiceRow[] => [
  {
    kind: 'queue',
    name: `sum of ${log}`,
    level: 'ok',
    state: 'ok',
    on: ['pi2'],
    standbys: [],
    details: [],
    problems: [],
  },
];

test('hasUnit: an enabled worker counts even while it fails, unless it works on another log', (t) => {
  const member = { id: 'pi2', workers: ['sum'] };
  t.true(hasUnit(member, WORKER, []));
  t.true(hasUnit(member, WORKER, worksOn('jobs')));
  t.false(hasUnit(member, WORKER, worksOn('other')));
});

test('hasUnit: a running worker counts only if the agent cannot say that it has no unit', (t) => {
  t.true(hasUnit({ id: 'pi2' }, WORKER, worksOn('jobs')));
  t.false(hasUnit({ id: 'pi2', workers: [] }, WORKER, worksOn('jobs')));
});

test('findOmissions: names the units without an entry, and the nodes whose units are unknown', (t) => {
  const members = [{ id: 'pi2', workers: ['sum', 'render'] }, { id: 'pi3' }, { id: 'pi4', workers: [] }];
  t.deepEqual(findOmissions(members, new Map([['pi2', { bramble_workers: [{ name: 'sum' }] }]])), [
    'To get the entry of render, run this command on pi2.',
    'pi3 may have further units, because its agent is down.',
  ]);
});
