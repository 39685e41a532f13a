// End-to-end test of the dashboards and alerts: a real cluster, real faults of every kind, and Debian's Prometheus with
// the provisioned files. Every panel must get data that it can draw, every fault must appear as an annotation, and the
// right alerts must fire.

import { setTimeout as sleep } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { FAULT_KINDS } from '#core/base/fault-kinds.ts';
import type { FaultRequest } from '../../agent/api.ts';
import { ALERTS } from '../../dashboards/alerts.ts';
import type { PanelJson } from '../../dashboards/json.ts';
import { bramble, eventually } from '../support/processes.ts';
import { PI } from './pi-node.ts';
import { committedDashboard, DASHBOARD_NAMES, drawn } from './pictures.ts';
import { annotationRegions, type TimeWindow, type Variables } from './prometheus.ts';
import { needsPi, shapeProblems } from './shape.ts';
import { startTestbed, type Testbed } from './testbed.ts';

/** Longer than any phase, and the longest that a pause may last. The test ends each fault once its effect has shown. */
const TTL_SECONDS = 60;
const PATIENCE_MS = 90_000;
const FOR_SECONDS_MAX = 5;

const lab = { cluster: 'bramble', node: 'n1', endurance: '30' };
const now = (): number => Date.now() / 1_000;

/** Whether these alerts fire depends on the machine's time server, the number of elections and the scrapes' timing. */
const OPTIONAL_ALERTS = [
  'BrambleClockUnsynchronised',
  'BrambleLeaderFlapping',
  'BramblePacketLoss',
  'BrambleLinkDown',
  // The test bed's queue has no worker, and its consumer runs only now and then.
  'BrambleServiceDegraded',
];

/** Injects faults, waits until these alerts fire and each fault was scraped, and ends them. */
async function injectAndExpect(
  testbed: Testbed,
  faults: readonly FaultRequest[],
  alerts: readonly string[],
): Promise<void> {
  for (const fault of faults) await testbed.inject({ ttlSeconds: TTL_SECONDS, ...fault });
  const kinds = faults.map(({ kind }) => kind).join('|');
  const scraped = `count(count_over_time(bramble_fault_active{kind=~"${kinds}"}[1m]) >= 3)`;
  let seen = 0;
  let firing: string[] = [];
  const shown = async (): Promise<boolean> => {
    await sleep(500);
    const [count] = await testbed.prometheus.query(scraped, { from: 0, to: now() }, null);
    seen = count?.points[0]?.[1] ?? 0;
    firing = await testbed.firing();
    return seen >= faults.length && alerts.every((name) => firing.includes(`bramble ${name}`));
  };
  await eventually(shown, `${kinds} and ${alerts.join(', ')}`, PATIENCE_MS).catch((error) => {
    throw new Error(`${error.message}; ${seen} faults seen, firing: ${firing.join(', ')}`);
  });
  await testbed.heal();
}

async function healthy(testbed: Testbed): Promise<void> {
  const others = async (): Promise<string[]> =>
    (await testbed.firing()).filter(
      (name) => name.startsWith('bramble ') && !OPTIONAL_ALERTS.includes(name.slice(8)),
    );
  await eventually(
    async () => (await others()).length === 0 && (await testbed.leader()) !== null,
    'all alerts clear',
    PATIENCE_MS,
  );
}

/** Injects every kind of fault at least once. */
async function injectAllFaults(testbed: Testbed): Promise<void> {
  const leader = (await testbed.leader())!;
  const [first, second] = testbed.nodes.filter((node) => node !== leader) as [string, string];
  await injectAndExpect(
    testbed,
    [
      { kind: 'delay', node: first, delayMs: 30 },
      { kind: 'duplicate', node: first, percent: 20 },
      { kind: 'slow-disk', node: first, delayMs: 50 },
      { kind: 'loss', node: second, percent: 15 },
      { kind: 'reorder', node: second, percent: 20 },
      { kind: 'corrupt', node: second, percent: 2 },
      { kind: 'rate', node: second, kilobitsPerSecond: 4_000 },
    ],
    [],
  );
  await healthy(testbed);
  await injectAndExpect(testbed, [{ kind: 'full-disk', node: first }], ['BrambleStorageNearlyFull']);
  await injectAndExpect(
    testbed,
    [{ kind: 'partition', node: second }],
    ['BrambleNoToleranceLeft', 'BrambleFollowerLagging', 'BrambleNodeUnreachable'],
  );
  await healthy(testbed);
  await injectAndExpect(testbed, [{ kind: 'pause', node: (await testbed.leader())! }], ['BrambleNodeDown']);
  await healthy(testbed);
  await injectAndExpect(
    testbed,
    [
      { kind: 'kill', node: first },
      { kind: 'kill', node: second },
    ],
    ['BrambleMajorityLost', 'BrambleNoLeader', 'BrambleNodeDown'],
  );
  await healthy(testbed);
}

/** Runs scenarios for data that only they produce: a lock lost by a paused holder, the recovery time, a verdict. */
async function scenarios(t: ExecutionContext, testbed: Testbed): Promise<void> {
  for (const name of ['paused-holder', 'flaky-link']) {
    const ended = await bramble(t, ['chaos', name, '--duration', '1s', '--dir', testbed.folder]);
    t.is(ended.code, 0, ended.stdout.toString() + ended.stderr);
  }
  const recovery = 'bramble_scenario_recovery_seconds';
  await eventually(
    async () => (await testbed.prometheus.query(recovery, { from: 0, to: now() }, null)).length > 0,
    'the scenario is scraped',
  );
}

async function panels(t: ExecutionContext, testbed: Testbed, window: TimeWindow): Promise<void> {
  const fed: string[] = [];
  let count = 0;
  const variables = (panel: PanelJson): Variables => (needsPi(panel) ? { ...lab, ...PI } : lab);
  for (const name of DASHBOARD_NAMES) {
    const { data } = await drawn(testbed.prometheus, {
      dashboard: committedDashboard(name),
      variables,
      window,
    });
    for (const one of data) {
      t.deepEqual(shapeProblems(one, testbed.nodes.length), [], `${name}, "${one.panel.title}"`);
      if (needsPi(one.panel)) fed.push(one.panel.title!);
      count += 1;
    }
  }
  t.log(`${count} panels have data; from the files of a Raspberry Pi: ${fed.join(', ')}`);
}

test('dashboards: with faults of every kind, every panel has data, faults show as regions, and the right alerts fire', async (t) => {
  t.timeout(15 * 60_000);
  const testbed = await startTestbed(t, { forSecondsMax: FOR_SECONDS_MAX });
  await eventually(
    async () => (await testbed.prometheus.query('up == 1', { from: 0, to: now() }, null)).length >= 8,
    'all is scraped',
  );
  const from = now();
  await healthy(testbed);
  await injectAllFaults(testbed);
  await scenarios(t, testbed);
  await healthy(testbed);
  const window = { from, to: now() };

  await panels(t, testbed, window);
  for (const name of DASHBOARD_NAMES) {
    const regions = await annotationRegions(testbed.prometheus, committedDashboard(name), lab, window);
    const lasting = regions.filter((region) => region.to > region.from);
    t.deepEqual(
      [...new Set(lasting.map(({ labels }) => labels.kind))].sort(),
      Object.keys(FAULT_KINDS).sort(),
      name,
    );
  }

  const fired = await testbed.prometheus.query('ALERTS{alertstate="firing"}', window, 5);
  const names = (cluster: string): string[] =>
    [
      ...new Set(
        fired.filter(({ labels }) => labels.cluster === cluster).map(({ labels }) => labels.alertname!),
      ),
    ]
      .filter((name) => !OPTIONAL_ALERTS.includes(name))
      .sort();
  t.deepEqual(names('bramble'), [
    'BrambleFollowerLagging',
    'BrambleMajorityLost',
    'BrambleNoLeader',
    'BrambleNoToleranceLeft',
    'BrambleNodeDown',
    'BrambleNodeUnreachable',
    'BrambleStorageNearlyFull',
  ]);
  t.deepEqual(names(PI.cluster), ['BrambleTooHot', 'BrambleUnderVoltage', 'BrambleVipUnheld']);
  t.log(
    `${names('bramble').length} of ${ALERTS.length} alerts fired and cleared; all in ${Math.round(window.to - from)} s`,
  );
});
