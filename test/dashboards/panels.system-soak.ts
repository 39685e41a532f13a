// Every panel gets data that it can draw from a real cluster, through Debian's Prometheus with the provisioned files.
// The blind test cannot show this, because its Prometheus drops the series about faults, and its labs have no services.

import { setTimeout as sleep } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import type { PanelJson } from '../../dashboards/json.ts';
import { bramble, eventually } from '../support/processes.ts';
import { PI } from './pi-node.ts';
import { committedDashboard, DASHBOARD_NAMES, drawn } from './pictures.ts';
import { annotationRegions, type TimeWindow, type Variables } from './prometheus.ts';
import { needsPi, shapeProblems } from './shape.ts';
import { startTestbed, type Testbed } from './testbed.ts';

const TIMEOUT_MS = 90_000;

const lab = { cluster: 'bramble', node: 'n1', endurance: '30' };
const now = (): number => Date.now() / 1_000;

function untilFound({ prometheus }: Testbed, query: string): Promise<void> {
  const isFound = async (): Promise<boolean> =>
    (await prometheus.query(query, { from: 0, to: now() }, null)).length > 0 || sleep(500, false);
  return eventually(isFound, query, TIMEOUT_MS);
}

/** Injects a fault of the network, the disk and the process. Resolves to their kinds. */
async function injectFaults(testbed: Testbed): Promise<string[]> {
  const leader = (await testbed.leader())!;
  const [first, second] = testbed.nodes.filter((node) => node !== leader) as [string, string];
  const faults = [
    { kind: 'delay', node: first, delayMs: 30 },
    { kind: 'loss', node: second, percent: 15 },
    { kind: 'slow-disk', node: first, delayMs: 50 },
    { kind: 'kill', node: leader },
  ] as const;
  for (const fault of faults) await testbed.inject({ ...fault, ttlSeconds: 60 });
  await untilFound(testbed, `count(count_over_time(bramble_fault_active[1m]) >= 3) >= ${faults.length}`);
  await untilFound(testbed, `ALERTS{alertname="BrambleNodeDown",alertstate="firing",node="${leader}"}`);
  await testbed.heal();
  return faults.map(({ kind }) => kind);
}

/** Only scenarios produce a lock lost by a paused holder, a recovery time and a verdict. */
async function runScenarios(t: ExecutionContext, testbed: Testbed): Promise<void> {
  for (const name of ['paused-holder', 'flaky-link']) {
    const ended = await bramble(t, ['chaos', name, '--duration', '1s', '--dir', testbed.folder]);
    t.is(ended.code, 0, ended.stdout.toString() + ended.stderr);
  }
  await untilFound(testbed, 'count_over_time(bramble_scenario_recovery_seconds[1m]) >= 2');
}

async function checkPanels(t: ExecutionContext, testbed: Testbed, window: TimeWindow): Promise<void> {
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

test('every panel has data, faults show as regions, and a board’s alerts fire', async (t) => {
  t.timeout(15 * 60_000);
  const testbed = await startTestbed(t, { forSecondsMax: 5 });
  await untilFound(testbed, 'count(up == 1) >= 8');
  const from = now();
  const kinds = await injectFaults(testbed);
  await untilFound(testbed, 'sum(bramble_server_up{cluster="bramble"}) == 3');
  await runScenarios(t, testbed);
  const window = { from, to: now() };

  await checkPanels(t, testbed, window);
  for (const name of DASHBOARD_NAMES) {
    const regions = await annotationRegions(testbed.prometheus, committedDashboard(name), lab, window);
    const shown = regions.filter((region) => region.to > region.from).map(({ labels }) => labels.kind);
    t.deepEqual(
      kinds.filter((kind) => !shown.includes(kind)),
      [],
      name,
    );
  }
  // The clock's alert depends on this machine's time server.
  const alerts = `ALERTS{cluster="${PI.cluster}",alertstate="firing",alertname!="BrambleClockUnsynchronised"}`;
  const fired = await testbed.prometheus.query(alerts, window, 5);
  t.deepEqual([...new Set(fired.map(({ labels }) => labels.alertname))].sort(), [
    'BrambleTooHot',
    'BrambleUnderVoltage',
    'BrambleVipUnheld',
  ]);
});
