// The generated dashboards and alerts are up to date, pass the linter, and query only metrics that exist.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { parse } from 'yaml';
import { ALERTS } from '../../dashboards/alerts.ts';
import { DASHBOARDS, outdatedFiles } from '../../dashboards/build.ts';
import type { DashboardJson, PanelJson } from '../../dashboards/json.ts';
import { dashboardFaults, seriesIn } from '../../dashboards/lint.ts';
import { SERIES_NAMES } from '../../dashboards/metrics.ts';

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
    t.deepEqual(dashboardFaults(dashboard), []);
  });
}

test('dashboards: no uid occurs twice', (t) => {
  const uids = Object.keys(DASHBOARDS).map((name) => committed(name).uid);
  t.is(new Set(uids).size, uids.length);
});

/** The linter's findings after one change to a valid panel. */
function faultsAfter(change: Partial<PanelJson>, kind = 'timeseries'): string {
  const { panels, ...rest } = committed('cluster');
  const at = panels.findIndex(({ type }) => type === kind);
  return dashboardFaults({
    ...rest,
    panels: panels.map((panel, index) => (index === at ? { ...panel, ...change } : panel)),
  }).join('\n');
}

test('dashboardFaults: reports each injected defect', (t) => {
  const { targets = [], fieldConfig } = committed('cluster').panels.find(
    ({ type }) => type === 'timeseries',
  )!;
  const [target] = targets;
  const asking = (expr: string): Partial<PanelJson> => ({ targets: [{ ...target!, expr }] });
  const where = '{cluster="$cluster"}';
  const mistakes: [Partial<PanelJson>, RegExp][] = [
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
    [asking(`rate(bramble_term_total${where}[$__rate_interval])`), /unknown metric bramble_term_total/],
    [asking(`rate(bramble_lease_expiries_total${where}[5m])`), /the fixed range \[5m\]/],
    [asking('bramble_term'), /no cluster selector/],
    [asking(`bramble_term${where} > $limit`), /undefined variable \$limit/],
  ];
  for (const [change, expected] of mistakes) t.regex(faultsAfter(change), expected);
  t.is(faultsAfter({}), '');
  const byThreshold = {
    fieldConfig: { defaults: { ...fieldConfig!.defaults, color: { mode: 'thresholds' } } },
  };
  t.regex(faultsAfter(byThreshold, 'state-timeline'), /thresholds that hide the value mappings/);
  t.regex(faultsAfter({ fieldConfig: fieldConfig! }, 'table'), /empty cells that look good/);
});

test('seriesIn: finds the names of series, and skips functions, labels and keywords', (t) => {
  const expression =
    'histogram_quantile(0.99, sum by (le, node) (rate(a_bucket{b="c d"}[5m]))) - on (node) group_right () max(e offset 30s) or 1e9 * f:g{h=~"[a-z]"}';
  t.deepEqual(seriesIn(expression), ['a_bucket', 'e', 'f:g']);
});

test('alerts: query only known metrics, and each has its section in the runbook', (t) => {
  const runbook = read('RUNBOOK.md');
  const sections = [...runbook.matchAll(/^## (\w+)\n([\s\S]*?)(?=^## |(?![\s\S]))/gm)];
  t.deepEqual(
    sections.map(([, name]) => name),
    ALERTS.map(({ name }) => name),
  );
  for (const [, name, text] of sections)
    t.regex(text!, /\*\*Means\*\*[\s\S]+\*\*Look at\*\*[\s\S]+\*\*Do\*\*/, name);
  for (const { name, expression } of ALERTS) {
    t.deepEqual(
      seriesIn(expression).filter((series) => !SERIES_NAMES.has(series)),
      [],
      name,
    );
  }
});

test('provisioning: Grafana knows how often Prometheus scrapes', (t) => {
  const [datasource] = parse(read('grafana', 'provisioning', 'datasources', 'bramble.yaml')).datasources;
  const prometheus = parse(read('prometheus', 'prometheus.yml'));
  t.is(datasource.jsonData.timeInterval, prometheus.global.scrape_interval);
});
