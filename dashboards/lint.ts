// Checks that every dashboard can be interpreted without knowing the code. It reads the generated JSON, not the
// sources.

import * as grafanaUnits from '@grafana/grafana-foundation-sdk/units';
import { RECORDED_AGE_MAX } from '../agent/metrics/table.ts';
import { type DashboardJson, isMatrix, type PanelJson, queryPanels } from './json.ts';
import { SERIES_NAMES } from './metrics.ts';
import { SCRAPED_AGE_MAX } from './promql.ts';

const COLUMNS = 24;
/** Beside Grafana's docked menu on 1366 pixels, a grid column has 43. A panel's icons and padding take 100, and a letter 7. */
const titleLengthMax = (columns: number): number => (43 * columns - 100) / 7;
const UNITS: ReadonlySet<unknown> = new Set(Object.values(grafanaUnits));
/** Panel types whose colours signal health, so they need thresholds or value mappings. */
const HEALTH_PANELS = ['state-timeline', 'table'];
/** Grafana's built-in ranges, which adapt to the selected time range, and the ages from which a sample is old. */
const RANGES: ReadonlySet<string | undefined> = new Set([
  '$__interval',
  '$__rate_interval',
  '$__range',
  RECORDED_AGE_MAX,
  SCRAPED_AGE_MAX,
]);
const KEYWORDS = /^(?:and|or|unless|by|without|on|ignoring|group_left|group_right|offset|bool)$/;
const STRINGS = /"(?:[^"\\]|\\.)*"/g;
/** Matches a description that says which values indicate a problem. */
const BAD = /\b(?:bad|bug|slow|slows|fail|fails|failing|stops|look at)\b/i;

/** The names of series in an expression. */
export function seriesIn(expression: string): string[] {
  const bare = expression
    .replace(STRINGS, '""')
    .replace(/\{[^}]*\}/g, ' ')
    .replace(/\[[^\]]*\]/g, ' ')
    .replace(/\b(?:by|without|on|ignoring|group_left|group_right)\s*\([^)]*\)/g, ' ')
    .replace(/\$\w+/g, ' ');
  return [...bare.matchAll(/(?<![\w.])[a-zA-Z_:][\w:]*(?!\w)(?!\s*\()/g)]
    .map(([name]) => name)
    .filter((name) => !KEYWORDS.test(name));
}

/** A graph must adapt its ranges to its step, or it would skip what happens between two points. A current value has no step. */
function lintExpression(expression: string, variables: ReadonlySet<string>, isInstant = false): string[] {
  const problems = seriesIn(expression)
    .filter((name) => !SERIES_NAMES.has(name))
    .map((name) => `unknown metric ${name}`);
  for (const [, range] of expression.replace(STRINGS, '""').matchAll(/\[([^\]]+)\]/g)) {
    // A subquery has a range and a step.
    if (!isInstant && !RANGES.has(range?.split(':')[0])) problems.push(`the fixed range [${range}]`);
  }
  if (!isInstant && expression.includes('timestamp(')) problems.push('timestamp(), which is slow in a graph');
  for (const [, name = ''] of expression.matchAll(/\$(\w+)/g)) {
    if (!name.startsWith('__') && !variables.has(name)) problems.push(`undefined variable $${name}`);
  }
  if (!expression.includes('cluster="$cluster"')) problems.push('no cluster selector');
  return problems;
}

function lintPanel(panel: PanelJson, variables: ReadonlySet<string>): string[] {
  const { targets = [], fieldConfig, description = '', type } = panel;
  const problems: string[] = [];
  const check = (condition: boolean, problem: string): void => {
    if (!condition) problems.push(problem);
  };
  check((panel.title ?? '') !== '', 'no title');
  const { w = COLUMNS } = panel.gridPos ?? {};
  check((panel.title ?? '').length <= titleLengthMax(w), 'a title that is cut off on a small screen');
  check(
    description.length > 30 && BAD.test(description),
    'a description that does not say what bad looks like',
  );
  check(panel.datasource?.uid === '$datasource', 'a datasource that is not the variable');
  check(targets.length > 0, 'no query');
  check(new Set(targets.map((target) => target.refId)).size === targets.length, 'a refId that occurs twice');
  const { unit, mappings = [], thresholds } = fieldConfig?.defaults ?? {};
  check(UNITS.has(unit), `the unit ${unit}, which Grafana does not have`);
  const steps = thresholds?.steps ?? [];
  check(steps[0]?.value === null, 'no colour for the lowest values');
  check(
    steps.every(
      ({ value }, index) =>
        index === 0 || (value ?? 0) > (steps[index - 1]?.value ?? Number.NEGATIVE_INFINITY),
    ),
    'thresholds that do not rise',
  );
  if (HEALTH_PANELS.includes(type))
    check(steps.length > 1 || mappings.length > 0, 'neither thresholds nor value mappings');
  // Grafana would merge all states between two thresholds, even those with different labels.
  if (type === 'state-timeline')
    check(fieldConfig?.defaults.color?.mode !== 'thresholds', 'thresholds that hide the value mappings');
  if (isMatrix(panel))
    check(
      mappings.some((mapping) => mapping.type === 'special'),
      'empty cells that look good',
    );
  // Blue marks an informational value.
  if (type === 'stat') check(steps.length > 1 || steps[0]?.color === 'blue', 'one colour for good and bad');
  if (type === 'stat')
    check(
      mappings.some((mapping) => mapping.type === 'special'),
      'no mapping for missing data, which would get the first threshold’s colour',
    );
  if (type === 'timeseries') check(panel.options?.legend?.showLegend === true, 'no legend');
  const { min, max, custom } = fieldConfig?.defaults ?? {};
  const { stacking, lineWidth, axisSoftMax } = custom ?? {};
  if (type === 'timeseries')
    check(
      min !== 0 || max !== undefined || axisSoftMax !== undefined,
      'an axis up to 100 for a line of zeros',
    );
  check(
    stacking?.mode !== 'normal' || lineWidth === 0,
    'lines on a stacked graph, where the last hides the others',
  );
  for (const { refId, expr = '', legendFormat, datasource, instant } of targets) {
    check(/^[A-Z]$/.test(refId ?? ''), 'a query without a refId');
    check(datasource?.uid === '$datasource', `query ${refId}: a datasource that is not the variable`);
    check(type === 'table' || (legendFormat ?? '') !== '', `query ${refId}: no legend`);
    problems.push(...lintExpression(expr, variables, instant).map((problem) => `query ${refId}: ${problem}`));
  }
  return problems;
}

function lintGrid(panels: readonly PanelJson[]): string[] {
  const occupied = new Map<string, string>();
  const problems: string[] = [];
  for (const { title = '', gridPos } of panels) {
    if (gridPos === undefined) {
      problems.push(`"${title}" has no grid position`);
      continue;
    }
    const { x, y, w, h } = gridPos;
    if (x < 0 || w < 1 || h < 1 || x + w > COLUMNS)
      problems.push(`"${title}" leaves the grid's ${COLUMNS} columns`);
    const overlapped = new Set<string>();
    for (let column = x; column < x + w; column += 1) {
      for (let line = y; line < y + h; line += 1) {
        const other = occupied.get(`${column} ${line}`);
        if (other !== undefined) overlapped.add(other);
        occupied.set(`${column} ${line}`, title);
      }
    }
    for (const other of overlapped) problems.push(`"${title}" covers "${other}"`);
  }
  return problems;
}

/** Returns one line per problem. */
export function lintDashboard(dashboard: DashboardJson): string[] {
  const { panels, templating, annotations } = dashboard;
  const variables = new Set(templating.list.map(({ name }) => name));
  const problems = [panels, ...panels.map((row) => row.panels ?? [])].flatMap(lintGrid);
  const ids = panels.flatMap((panel) => [panel, ...(panel.panels ?? [])]).map(({ id }) => id);
  if (ids.includes(undefined)) problems.push('a panel has no id');
  if (new Set(ids).size !== ids.length) problems.push('an id occurs twice');
  if ((dashboard.uid ?? '') === '') problems.push('no uid');
  if (!variables.has('datasource')) problems.push('no variable for the datasource');
  for (const { expr = '', datasource } of annotations.list) {
    if (datasource?.uid !== '$datasource') problems.push('annotation: a datasource that is not the variable');
    problems.push(...lintExpression(expr, variables).map((problem) => `annotation: ${problem}`));
  }
  for (const panel of queryPanels(dashboard)) {
    problems.push(...lintPanel(panel, variables).map((problem) => `"${panel.title}": ${problem}`));
  }
  return problems;
}
