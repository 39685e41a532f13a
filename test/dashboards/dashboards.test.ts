// The generated dashboards and alerts are up to date, pass the linter, and query only metrics that exist.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { parse } from 'yaml';
import { ALERTS, ruleGroups } from '../../dashboards/alerts.ts';
import { DASHBOARDS, outdatedFiles } from '../../dashboards/build.ts';
import { type DashboardJson, isMatrix, type PanelJson, queryPanels } from '../../dashboards/json.ts';
import { lintDashboard, seriesIn } from '../../dashboards/lint.ts';
import { SERIES_NAMES } from '../../dashboards/metrics.ts';
import { readText } from '../../docs/tools/files.ts';
import { PROBLEMS } from '../../problems/table.ts';

const folder = join(import.meta.dirname, '..', '..', 'dashboards');
const read = (...path: string[]): string => readFileSync(join(folder, ...path), 'utf8');
const committed = (name: string): DashboardJson =>
  JSON.parse(read('grafana', 'dashboards', 'bramble', `${name}.json`));

test('build: the committed files match what the sources generate', (t) => {
  t.deepEqual(outdatedFiles(), []);
});

for (const name of Object.keys(DASHBOARDS)) {
  test(`dashboard ${name}: passes the linter`, (t) => {
    const dashboard = committed(name);
    t.true(dashboard.panels.length > 10);
    t.deepEqual(lintDashboard(dashboard), []);
  });
}

/** The rows of Grafana's grid, 38 pixels each, that fit below its toolbars on a screen that is 768 pixels high. */
const FIRST_SCREEN_ROWS = 16;

for (const [name, titles] of Object.entries({
  cluster: ['Leader', 'Nodes down', 'Problems', 'Problem history', 'Injected faults'],
  node: ['Temperature', 'Throttled', 'Under-voltage', 'Free disk space', 'fsync latency'],
})) {
  test(`dashboard ${name}: the first screen has ${titles.join(', ')}`, (t) => {
    const visible = committed(name)
      .panels.filter(({ gridPos }) => gridPos!.y + gridPos!.h <= FIRST_SCREEN_ROWS)
      .map(({ title }) => title);
    t.deepEqual(
      titles.filter((title) => !visible.includes(title)),
      [],
    );
  });
}

test('dashboards: the panels of optional features are in collapsed rows', (t) => {
  const collapsed = (name: string) =>
    committed(name).panels.flatMap(({ panels = [] }) => panels.map(({ title }) => title));
  t.deepEqual(collapsed('cluster'), [
    'Service holder',
    'Stops and rescues',
    'Address holder',
    'Job overdue',
    'Consumer lag',
    'Queue jobs',
    'Queue workers',
    'Folder save age',
    'Backup too old',
  ]);
  t.deepEqual(collapsed('node'), ['Requests by outcome', 'Connections to the gateway', 'Gateway']);
});

test('dashboards: no uid occurs twice', (t) => {
  const uids = Object.keys(DASHBOARDS).map((name) => committed(name).uid);
  t.is(new Set(uids).size, uids.length);
});

/** The linter's findings after one change to a valid panel. */
function lintAfter(change: Partial<PanelJson>, kind = 'timeseries'): string {
  const { panels, ...rest } = committed('cluster');
  const at = panels.findIndex((panel) => (isMatrix(panel) ? 'matrix' : panel.type) === kind);
  return lintDashboard({
    ...rest,
    panels: panels.map((panel, index) => (index === at ? { ...panel, ...change } : panel)),
  }).join('\n');
}

test('lintDashboard: reports each injected defect', (t) => {
  const { targets = [], fieldConfig } = committed('cluster').panels.find(
    ({ type }) => type === 'timeseries',
  )!;
  const [target] = targets;
  const querying = (expr: string): Partial<PanelJson> => ({ targets: [{ ...target!, expr }] });
  const where = '{cluster="$cluster"}';
  const defects: [Partial<PanelJson>, RegExp][] = [
    [{ id: 1 }, /an id occurs twice/],
    [{ gridPos: { x: 20, y: 90, w: 8, h: 4 } }, /leaves the grid/],
    [{ gridPos: { x: 0, y: 1, w: 8, h: 2 } }, /covers "Leader"/],
    [{ title: 'Terms, which rise by one at each election, and not between two elections' }, /cut off/],
    [{ description: 'The term of each server, over the time that is shown.' }, /what bad looks like/],
    [{ datasource: { uid: 'bramble-prometheus' } }, /a datasource that is not the variable/],
    [{ options: { legend: { showLegend: false } } }, /no legend/],
    [{ fieldConfig: { defaults: { ...fieldConfig!.defaults, unit: 'parsecs' } } }, /the unit parsecs/],
    [
      { fieldConfig: { defaults: { ...fieldConfig!.defaults, custom: { stacking: { mode: 'normal' } } } } },
      /a stack/,
    ],
    [{ targets: [target!, target!] }, /a refId that occurs twice/],
    [{ targets: [{ ...target!, legendFormat: '' }] }, /query A: no legend/],
    [querying(`rate(bramble_term_total${where}[$__rate_interval])`), /unknown metric bramble_term_total/],
    [querying(`rate(bramble_lease_expiries_total${where}[5m])`), /the fixed range \[5m\]/],
    [querying(`timestamp(bramble_term${where})`), /slow in a graph/],
    [querying('bramble_term'), /no cluster selector/],
    [querying(`bramble_term${where} > $limit`), /undefined variable \$limit/],
  ];
  for (const [change, expected] of defects) t.regex(lintAfter(change), expected);
  t.is(lintAfter({}), '');
  const byThreshold = {
    fieldConfig: { defaults: { ...fieldConfig!.defaults, color: { mode: 'thresholds' } } },
  };
  t.regex(lintAfter(byThreshold, 'state-timeline'), /thresholds that hide the value mappings/);
  t.regex(lintAfter({ fieldConfig: fieldConfig! }, 'matrix'), /empty cells that look good/);
});

test('seriesIn: finds the names of series, and skips functions, labels and keywords', (t) => {
  const expression =
    'histogram_quantile(0.99, sum by (le, node) (rate(a_bucket{b="c d"}[5m]))) - on (node) group_right () max(e offset 30s) or 1e9 * f:g{h=~"[a-z]"}';
  t.deepEqual(seriesIn(expression), ['a_bucket', 'e', 'f:g']);
});

test('rules: query only known metrics', (t) => {
  const names = ruleGroups().groups.flatMap(({ rules }) => rules.flatMap(({ expr }) => seriesIn(expr)));
  t.deepEqual(
    names.filter((name) => !SERIES_NAMES.has(name)),
    [],
  );
});

test('rules: the rows that share an alert agree on it, and the runbook has no advice for another', (t) => {
  for (const { name, severity, forSeconds, labels, codes } of ALERTS)
    for (const code of codes) t.like(PROBLEMS[code].alert, { name, severity, forSeconds, labels });
  for (const advised of Object.keys(parse(read('..', 'docs', 'tools', 'reference', 'runbook.yml'))))
    t.true(
      ALERTS.some(({ name }) => name === advised),
      advised,
    );
});

test('the agents decide the problems, so that the query of Health and the rule file stay small', (t) => {
  const health = committed('cluster').panels.find(({ title }) => title === 'Health')!;
  t.true(health.targets!.map(({ expr }) => expr).join('').length < 1_000);
  t.true(Buffer.byteLength(read('prometheus', 'rules', 'bramble.yml')) < 70_000);
});

test('Problem history: still names the codes that a Prometheus has stored', (t) => {
  const stored = `0 ok, 10 alert, 15 backup, 20 service warning, 25 gateway down, 30 agent down, 35 hot board,
    40 under-voltage, 45 lost responses, 50 slow link, 55 lossy link, 60 slow node, 65 lossy node, 70 slow disk,
    100 service failure, 105 cut link, 110 full disk, 115 stalled disk, 120 cut off, 125 down, 130 read-only disk,
    135 second cluster, 140 writes stalled, 145 no leader`;
  const history = committed('cluster').panels.find(({ title }) => title === 'Problem history')!;
  const named = Object.entries(history.fieldConfig!.defaults.mappings![0]!.options).map(
    ([code, { text }]) => `${code} ${text}`,
  );
  t.deepEqual(
    stored.split(/,\s+/).filter((pair) => !named.includes(pair)),
    [],
  );
});

test('provisioning: Grafana knows how often Prometheus scrapes, and both files fit into an existing installation', (t) => {
  const [datasource] = parse(read('grafana', 'provisioning', 'datasources', 'bramble.yaml')).datasources;
  const prometheus = parse(read('prometheus', 'prometheus.yml'));
  for (const job of prometheus.scrape_configs) t.is(job.scrape_interval, datasource.jsonData.timeInterval);
  t.false(datasource.isDefault, 'Grafana does not start with two defaults');
});

/** Whether a panel can show what the monitoring page says: a count, a red value, a state's label or a problem. */
function canShow({ title, fieldConfig }: PanelJson, shown: string): boolean {
  const { mappings = [], thresholds } = fieldConfig!.defaults;
  if (title === 'Problems') return Object.values(PROBLEMS).some((problem) => problem.title === shown);
  if (shown === 'red') return thresholds!.steps.some(({ color }) => color === 'red');
  const labels = mappings.flatMap(({ options }) => Object.values(options)).map(({ text }) => text);
  return /^\d+$/.test(shown) || labels.includes(shown);
}

test('failures: each row of the monitoring page names a panel that can show it, and an alert', (t) => {
  const rows = readText('docs/operations/monitoring.md')
    .matchAll(/^\| .+ \| (.+?)(?: \(\*(\w+)\*\))? \| (.+) \| \[(Bramble\w+)\].* \|$/gm)
    .toArray();
  t.true(rows.length > 10);
  for (const [row, title, dashboard = 'Cluster', shown, alert] of rows) {
    const panel = queryPanels(committed(dashboard.toLowerCase())).find((each) => each.title === title);
    t.true(panel !== undefined && canShow(panel, shown!) && ALERTS.some(({ name }) => name === alert), row);
  }
});
