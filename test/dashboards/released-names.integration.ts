// Users' own dashboards and alert routes refer to the metrics, labels and alerts of the previous release.

import { readFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import test from 'ava';
import { METRICS, type Metric } from '../../agent/metrics/table.ts';
import { previousReleaseFolder } from '../support/releases.ts';

const RULES = 'dashboards/prometheus/rules/bramble.yml';

const metricFacts = (metrics: Readonly<Record<string, Metric>>): string[] =>
  Object.entries(metrics).flatMap(([name, { type, labels = [], buckets = [] }]) =>
    [type, ...labels, ...buckets].map((fact) => `${name} ${fact}`),
  );
const alertNames = (rules: URL): string[] => readFileSync(rules, 'utf8').match(/alert: \w+/g)!;

test('the previous release’s metrics with their labels and buckets, and its alerts, still exist', async (t) => {
  const root = pathToFileURL(`${previousReleaseFolder()}/`);
  const table = await import(new URL('agent/metrics/table.ts', root).href);
  const released = [...metricFacts(table.METRICS), ...alertNames(new URL(RULES, root))];
  const current = [...metricFacts(METRICS), ...alertNames(new URL(`../../${RULES}`, import.meta.url))];
  t.deepEqual(
    released.filter((fact) => !current.includes(fact)),
    [],
  );
});
