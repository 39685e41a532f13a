// Every row of the table of problems fires its alert, after its wait and with its text.

import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { ALERTS, ruleGroups } from '../../dashboards/alerts.ts';
import { CODES, type Code, fill, PROBLEMS } from '../../problems/table.ts';
import { temporaryFolder } from '../support/processes.ts';
import { agent, type Scrape, type State, scraped } from './made-up-cluster.ts';
import { type Query, simulate } from './simulated-prometheus.ts';

const PLACE = {
  ...{ node: 'n3', peer: 'n2', kind: 'election', name: 'web', address: '10.0.0.53', table: 'keys' },
  ...{ location: 'remote', title: 'app (web)', state: 'failing' },
};
const placeOf = (code: Code) => ({
  ...PLACE,
  term: '5',
  ...(code === 'notifications-failing' && { kind: 'Alertmanager' }),
});
const DISK = '{fstype="ext4",mountpoint="/"}';

const onN3 =
  (scrape: Scrape | 'down'): State =>
  (node) =>
    node === 'n3' ? scrape : {};

/** What the agents, node_exporter and Alertmanager say of each problem that PromQL decides. */
const DECIDED: Partial<Record<Code, Partial<Record<'agents' | 'exporters' | 'alertmanagers', State>>>> = {
  'notifications-failing': { alertmanagers: onN3('down') },
  'two-leaders': { agents: (node) => agent(node, { leader: node === 'n3' ? 'n3' : 'n1' }) },
  'majority-lost': { agents: () => 'down' },
  'agent-down': { agents: (node) => (node === 'n3' ? 'down' : agent(node)) },
  'agent-outdated': { agents: (node) => agent(node, { problems: node === 'n3' ? null : [] }) },
  'exporter-down': { exporters: onN3('down') },
  'disk-nearly-full': {
    exporters: onN3({
      [`node_filesystem_avail_bytes${DISK}`]: 9,
      [`node_filesystem_size_bytes${DISK}`]: 100,
    }),
  },
  'hot-board': { exporters: onN3({ 'node_thermal_zone_temp{type="cpu-thermal"}': 83 }) },
  'clock-unsynchronised': { exporters: onN3({ node_timex_sync_status: 0 }) },
  'backup-too-old': {
    exporters: onN3({
      'bramble_backup_last_success_timestamp_seconds{location="remote"}': -61,
      bramble_backup_max_age_seconds: 60,
    }),
  },
};

const ALERTING = CODES.filter((code) => PROBLEMS[code].alert !== null);
const alertOf = (code: Code) => PROBLEMS[code].alert!;

/** A cluster that is named after its problem, and has it from the start. */
function clusterWith(code: Code, seconds: number, scrapeSeconds: number): Record<string, string> {
  const problems = PROBLEMS[code].decidedBy === 'agent' ? [{ code, ...PLACE }] : [];
  const {
    agents = (node: string) => agent(node, { problems }),
    exporters = () => ({}),
    alertmanagers = () => 'off',
  } = DECIDED[code] ?? {};
  return {
    ...scraped(code, agents, { seconds, scrapeSeconds }),
    ...scraped(code, exporters, { seconds, scrapeSeconds, job: 'node' }),
    ...scraped(code, alertmanagers, { seconds, scrapeSeconds, job: 'bramble-alertmanager' }),
  };
}

function labelsOf(code: Code): Record<string, string> {
  const { severity, labels } = alertOf(code);
  const place = placeOf(code);
  return { cluster: code, severity, ...Object.fromEntries(labels.map((label) => [label, place[label]])) };
}

/** Every wait is a multiple of this. */
const RULE_SECONDS = 15;

async function checkWaits(t: ExecutionContext, codes: readonly Code[], scrapeSeconds: number): Promise<void> {
  const clusters = codes.map((code) => clusterWith(code, alertOf(code).forSeconds, scrapeSeconds));
  const queries = codes.flatMap((code): Query[] => {
    const { name, forSeconds } = alertOf(code);
    const firing = `ALERTS{cluster="${code}",alertname="${name}",alertstate="firing"}`;
    return [
      [`${firing} offset 5s`, forSeconds],
      [firing, forSeconds],
    ];
  });
  const results = await simulate(
    t,
    { series: Object.assign({}, ...clusters), ruleSeconds: RULE_SECONDS },
    queries,
  );
  for (const [index, code] of codes.entries()) {
    const labels = { ...labelsOf(code), alertname: alertOf(code).name, alertstate: 'firing' };
    t.deepEqual(results.slice(2 * index, 2 * index + 2), [[], [{ labels, value: 1 }]], code);
  }
}

for (const scrapeSeconds of [5, 60]) {
  test(`alerts: each fires after its wait, and not before, if the scrapes are ${scrapeSeconds} s apart`, async (t) => {
    // Only a few clusters are simulated for long.
    for (const codes of Map.groupBy(ALERTING, (code) => alertOf(code).forSeconds > 120).values())
      await checkWaits(t, codes, scrapeSeconds);
  });
}

test('alerts: the summary has the sentence and the remedy of the row that fires', async (t) => {
  const folder = temporaryFolder(t);
  const summaryOf = (code: Code): string => {
    const { sentence, remedy } = PROBLEMS[code];
    const values = { ...placeOf(code), cluster: code };
    return fill(`{cluster}: ${sentence}; ${remedy.replace(/\s+/g, ' ')}`, (field) => values[field]);
  };
  // All clusters of one Prometheus share its Alertmanager.
  const shared = 'notifications-failing';
  // Without any agent, each node would have an alert too.
  const series = {
    ...Object.assign(
      {},
      ...ALERTING.filter((code) => code !== 'majority-lost' && code !== shared).map((code) =>
        clusterWith(code, 5, 5),
      ),
    ),
    ...scraped('majority-lost', () => ({ ...agent('n1', { leader: null }) }), { seconds: 5, nodes: ['n1'] }),
  };
  const walk = (input: Record<string, string>, alerts: typeof ALERTS = []) => ({
    interval: '5s',
    input_series: Object.entries(input).map(([name, values]) => ({ series: name, values })),
    alert_rule_test: alerts.map(({ name, codes }) => ({
      eval_time: '5s',
      alertname: name,
      exp_alerts: codes.map((code) => ({
        exp_labels: labelsOf(code),
        exp_annotations: {
          summary: summaryOf(code),
          runbook: `docs/operations/runbook.md#${name.toLowerCase()}`,
        },
      })),
    })),
  });
  const { apart, together } = Object.groupBy(ALERTS, ({ codes }) =>
    codes.includes(shared) ? 'apart' : 'together',
  );
  const tests = [walk(series, together), walk(clusterWith(shared, 5, 5), apart)];
  writeFileSync(join(folder, 'rules.yml'), JSON.stringify(ruleGroups({ forSecondsMax: 0 })));
  const file = { rule_files: ['rules.yml'], evaluation_interval: '5s', tests };
  writeFileSync(join(folder, 'walk.yml'), JSON.stringify(file));
  await t.notThrowsAsync(promisify(execFile)('promtool', ['test', 'rules', join(folder, 'walk.yml')]));
});
