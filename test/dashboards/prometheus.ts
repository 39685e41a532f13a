// Starts Prometheus, and queries it as Grafana would for a panel, with the same variables, step and range.

import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { rulesFile } from '../../dashboards/build.ts';
import type { DashboardJson, PanelJson } from '../../dashboards/json.ts';
import {
  freePort,
  type Running,
  startProgram,
  type Teardown,
  temporaryFolder,
} from '../support/processes.ts';

/** Prometheus' scrape_interval, which the provisioned datasource tells Grafana. */
const SCRAPE_SECONDS = 5;
/** Grafana requests one point per pixel of a panel, and 100 points for annotations. */
export const PANEL_COLUMN_PIXELS = 43;
const ANNOTATION_POINTS = 100;
/** How Grafana rounds a step, in seconds: 1.5 s and more become 2 s, 3.5 s and more become 5 s, and so on. */
const STEPS: readonly (readonly [number, number])[] = [
  [0, 1],
  [1.5, 2],
  [3.5, 5],
  [7.5, 10],
  [12.5, 15],
  [17.5, 20],
  [25, 30],
  [45, 60],
  [90, 120],
  [210, 300],
  [450, 600],
  [750, 900],
  [1_050, 1_200],
  [1_500, 1_800],
  [2_700, 3_600],
];

export interface TimeWindow {
  /** Seconds since 1970. */
  readonly from: number;
  readonly to: number;
}

export interface Series {
  /** The name in the panel's legend. */
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Seconds since 1970 and the value, which may be NaN. */
  readonly points: readonly (readonly [number, number])[];
}

export interface PanelData {
  readonly panel: PanelJson;
  readonly series: readonly Series[];
  /** The errors that Prometheus returned. */
  readonly errors: readonly string[];
}

type Result = { metric: Record<string, string>; values?: [number, string][]; value?: [number, string] };

export type Variables = Readonly<Record<string, string>>;

/** Grafana's step for so many points: a round number of seconds, never below the scrape interval. */
export function stepOf({ from, to }: TimeWindow, points: number): number {
  const exact = (to - from) / points;
  const [, round = 1] = STEPS.findLast(([least]) => exact >= least) ?? [];
  return Math.max(SCRAPE_SECONDS, round);
}

/** The seconds between two points of a panel. */
export function panelStep({ gridPos, maxDataPoints }: PanelJson, window: TimeWindow): number {
  return stepOf(window, maxDataPoints ?? (gridPos?.w ?? 24) * PANEL_COLUMN_PIXELS);
}

/** The expression with all variables replaced, Grafana's own ones too. */
export function substitute(
  expression: string,
  variables: Variables,
  { window, step }: { readonly window: TimeWindow; readonly step: number },
): string {
  const all: Variables = {
    ...variables,
    __interval: `${step}s`,
    __rate_interval: `${Math.max(step + SCRAPE_SECONDS, 4 * SCRAPE_SECONDS)}s`,
    __range: `${Math.round(window.to - window.from)}s`,
  };
  return expression.replace(/\$(\w+)/g, (whole, name: string) => all[name] ?? whole);
}

export class Prometheus {
  readonly url: string;

  constructor(url: string) {
    this.url = url;
  }

  async get<T>(path: string, parameters: Readonly<Record<string, string>> = {}): Promise<T> {
    // Like Grafana, post a query, which may be too long for a URL.
    const form = 'query' in parameters ? { method: 'POST', body: new URLSearchParams(parameters) } : {};
    const response = await fetch(`${this.url}/api/v1/${path}`, {
      ...form,
      signal: AbortSignal.timeout(20_000),
    });
    const answer = (await response.json()) as { status: string; error?: string; data: T };
    if (answer.status !== 'success') throw new Error(answer.error);
    return answer.data;
  }

  /** The newest value of each series, or all values of the window with `step` seconds between them. */
  async query(expression: string, window: TimeWindow, step: number | null): Promise<Omit<Series, 'name'>[]> {
    const { result } =
      step === null
        ? await this.get<{ result: Result[] }>('query', { query: expression, time: String(window.to) })
        : await this.get<{ result: Result[] }>('query_range', {
            query: expression,
            // Aligned as Grafana does it, so that a refresh does not move the points.
            start: String(Math.floor(window.from / step) * step),
            end: String(Math.floor(window.to / step) * step),
            step: String(step),
          });
    return result.map(({ metric, values, value }) => ({
      labels: metric,
      points: (values ?? [value!]).map(
        ([at, text]) => [at, Number(text.replace('Inf', 'Infinity'))] as const,
      ),
    }));
  }

  /** All that a panel shows. */
  async panelData(panel: PanelJson, variables: Variables, window: TimeWindow): Promise<PanelData> {
    const series: Series[] = [];
    const errors: string[] = [];
    const step = panelStep(panel, window);
    for (const { expr = '', legendFormat = '', instant = false } of panel.targets ?? []) {
      const expression = substitute(expr, variables, { window, step });
      try {
        const found = await this.query(expression, window, instant ? null : step);
        series.push(...found.map((one) => ({ ...one, name: legend(legendFormat, one.labels) })));
      } catch (error) {
        errors.push(`${(error as Error).message}: ${expression}`);
      }
    }
    return { panel, series, errors };
  }
}

/**
 * Starts one with the shipped jobs and rules, and long global intervals. `targets` is the folder that lists them. Its
 * alerts wait at most 10 s, unless it is blind. It then knows nothing about injected faults.
 */
export async function startPrometheus(
  t: Teardown,
  targets: string,
  { isBlind = false } = {},
): Promise<Prometheus & { readonly running: Running }> {
  const folder = temporaryFolder(t);
  mkdirSync(join(folder, 'rules'));
  symlinkSync(targets, join(folder, 'targets'));
  const shipped = parse(
    readFileSync(new URL('../../dashboards/prometheus/prometheus.yml', import.meta.url), 'utf8'),
  );
  const global = { scrape_interval: '30s', evaluation_interval: '10m' };
  const drop = { source_labels: ['__name__'], regex: 'bramble_fault_.*', action: 'drop' };
  if (isBlind) for (const job of shipped.scrape_configs) job.metric_relabel_configs = [drop];
  writeFileSync(join(folder, 'prometheus.yml'), JSON.stringify({ ...shipped, global }));
  writeFileSync(join(folder, 'rules', 'bramble.yml'), rulesFile(isBlind ? {} : { forSecondsMax: 10 }));
  const address = `127.0.0.1:${await freePort()}`;
  const flags = [
    '--config.file=prometheus.yml',
    '--storage.tsdb.path=data',
    `--web.listen-address=${address}`,
  ];
  const running = startProgram(t, 'prometheus', flags, { folder });
  await running.errorLine(/ready to receive/);
  return Object.assign(new Prometheus(`http://${address}`), { running });
}

export function legend(format: string, labels: Readonly<Record<string, string>>): string {
  return format.replace(/\{\{\s*(\w+)\s*\}\}/g, (_, label: string) => labels[label] ?? '').trim();
}

export interface Region {
  readonly title: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly from: number;
  readonly to: number;
}

/** Grafana makes one region of a series' points above 0 that are no further apart than its step. */
export async function annotationRegions(
  prometheus: Prometheus,
  { annotations }: DashboardJson,
  variables: Variables,
  window: TimeWindow,
): Promise<Region[]> {
  const regions: Region[] = [];
  for (const { expr = '', step: text = '60s', titleFormat = '' } of annotations.list) {
    const step = Math.max(Number.parseInt(text, 10), stepOf(window, ANNOTATION_POINTS));
    for (const { labels, points } of await prometheus.query(
      substitute(expr, variables, { window, step }),
      window,
      step,
    )) {
      let open: { from: number; to: number } | null = null;
      for (const [at, value] of points) {
        if (!(value > 0)) continue;
        if (open === null || at - open.to > step) {
          open = { from: at, to: at };
          regions.push(Object.assign(open, { title: legend(titleFormat, labels), labels }));
        } else open.to = at;
      }
    }
  }
  return regions;
}
