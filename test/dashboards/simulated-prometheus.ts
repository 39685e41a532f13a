// Evaluates the rules and the committed dashboards' queries on made-up samples, in promtool's simulated time.

import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ruleGroups } from '../../dashboards/alerts.ts';
import { DASHBOARDS } from '../../dashboards/build.ts';
import { type DashboardJson, type PanelJson, queryPanels } from '../../dashboards/json.ts';
import { type Teardown, temporaryFolder } from '../support/processes.ts';
import { substitute } from './prometheus.ts';

export type Labels = Readonly<Record<string, string>>;

export interface Sample {
  readonly labels: Labels;
  readonly value: number;
}

export interface Simulation {
  /**
   * The values of each `name{labels}` from time 0, in promtool's notation: `a+bxn` is a and then n more, each b higher.
   * `_` is no sample, so Prometheus repeats the previous one, as after its restart. `stale` ends a series.
   */
  readonly series: Readonly<Record<string, string>>;
  /** The time between two values. The default is 5. */
  readonly scrapeSeconds?: number;
  /** `alerts` leaves out the recording rules, as if their results could not be stored. The default is `all`. */
  readonly rules?: 'all' | 'alerts' | 'none';
  /** Evaluates these instead of the shipped ones, such as the few that a simulation of hours needs. */
  readonly ownRules?: readonly object[];
  /** The time between two evaluations of the rules. The default is the shipped 5 s, and a longer one saves CPU time. */
  readonly ruleSeconds?: number;
}

export type Query = readonly [expression: string, seconds: number];

const QUOTED = String.raw`"(?:[^"\\]|\\.)*"`;
const SAMPLE = new RegExp(String.raw`\{((?:\w+=${QUOTED},? ?)*)\} ([^\s,]+)`, 'g');
const LABEL = new RegExp(String.raw`(\w+)=(${QUOTED})`, 'g');

/** promtool prints a result only if it is unexpected, so each query expects none. */
function parseResults(output: string, count: number): Sample[][] {
  const results = Array.from({ length: count }, (): Sample[] => []);
  if (/err(or)?:|error (loading|parsing)|yaml:/i.test(output)) throw new Error(output.slice(-3_000));
  for (const [line] of output.matchAll(/^\s*got:.*$/gm)) {
    for (const [, pairs = '', value = ''] of line.matchAll(SAMPLE)) {
      const all = [...pairs.matchAll(LABEL)].map(([, name, text]) => [name, JSON.parse(text!)]);
      const { query, __name__: _, ...labels } = Object.fromEntries(all);
      results[query]!.push({ labels, value: Number(value.replace('Inf', 'Infinity')) });
    }
  }
  return results;
}

/** The result of each query. */
export async function simulate(
  t: Teardown,
  { series, scrapeSeconds = 5, rules = 'all', ownRules, ruleSeconds = 5 }: Simulation,
  queries: readonly Query[],
): Promise<Sample[][]> {
  const folder = temporaryFolder(t);
  const groups = ruleGroups().groups.map((group) => ({
    ...group,
    rules:
      ownRules ?? group.rules.filter((rule) => rules === 'all' || (rules === 'alerts' && 'alert' in rule)),
  }));
  const test = {
    interval: `${scrapeSeconds}s`,
    input_series: Object.entries(series).map(([name, values]) => ({ series: name, values })),
    promql_expr_test: queries.map(([expression, seconds], index) => ({
      expr: `label_replace(${expression}, "query", "${index}", "", "")`,
      eval_time: `${seconds}s`,
    })),
  };
  const file = { rule_files: ['rules.yml'], evaluation_interval: `${ruleSeconds}s`, tests: [test] };
  writeFileSync(join(folder, 'rules.yml'), JSON.stringify({ groups }));
  writeFileSync(join(folder, 'test.yml'), JSON.stringify(file));
  const output = await new Promise<string>((resolve, reject) =>
    execFile(
      'promtool',
      ['test', 'rules', 'test.yml'],
      { cwd: folder, maxBuffer: 2 ** 28 },
      (error, out, err) =>
        error !== null && !err.includes('got:') ? reject(new Error(`${error.message}${out}`)) : resolve(err),
    ),
  );
  return parseResults(output, queries.length);
}

export const panelsOf = (dashboard: keyof typeof DASHBOARDS): PanelJson[] =>
  queryPanels(DASHBOARDS[dashboard] as unknown as DashboardJson);

export const panelTitled = (title: string, dashboard: keyof typeof DASHBOARDS = 'cluster'): PanelJson =>
  panelsOf(dashboard).find((panel) => panel.title === title)!;

/** All queries of a panel as one, for a point that lies `step` seconds after the previous one. */
export function queryOf({ targets = [] }: PanelJson, variables: Labels, step = 5): string {
  const all = targets.map(({ expr }) => `(${expr})`).join(' or ');
  return substitute(
    all,
    { node: 'n1', endurance: '30', ...variables },
    { window: { from: 0, to: 1_800 }, step },
  );
}

export interface FirstScreen {
  /** 0 ok, 1 warning, 2 failure. */
  readonly health: number | undefined;
  /** The rows of Problems, sorted by their texts. */
  readonly rows: readonly { readonly level: number; readonly problem: string; readonly where: string }[];
  /** The labels of each firing alert, without `alertstate`. */
  readonly alerts: readonly Labels[];
}

/** What the first screen shows `at` so many seconds, for each cluster among the series. */
export async function firstScreen(
  t: Teardown,
  { at, ...simulation }: Simulation & { readonly at: number },
): Promise<Record<string, FirstScreen>> {
  const names = Object.keys(simulation.series).map((name) => /\bcluster="([^"]*)"/.exec(name)?.[1]);
  const clusters = [...new Set(names)].filter((name) => name !== undefined);
  const queries = clusters.flatMap((cluster): Query[] => [
    [queryOf(panelTitled('Health'), { cluster }), at],
    [queryOf(panelTitled('Problems'), { cluster }), at],
    [`ALERTS{cluster="${cluster}",alertstate="firing"}`, at],
  ]);
  const results = await simulate(t, simulation, queries);
  return Object.fromEntries(
    clusters.map((cluster, index) => {
      const [health = [], rows = [], alerts = []] = results.slice(3 * index);
      const screen: FirstScreen = {
        health: health[0]?.value,
        rows: rows
          .map(({ labels: { problem = '', where = '' }, value }) => ({ level: value, problem, where }))
          .sort((a, b) => `${a.problem} ${a.where}`.localeCompare(`${b.problem} ${b.where}`)),
        alerts: alerts.map(({ labels: { alertstate: _, ...labels } }) => labels),
      };
      return [cluster, screen];
    }),
  );
}
