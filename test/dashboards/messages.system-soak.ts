// How often an alert starts and ends, and when the heartbeat stops, over hours of promtool's simulated time.

import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { parse } from 'yaml';
import { monitoringQuery } from '../../agent/console/monitoring.ts';
import { RECORDED_PROBLEM, RULES_LOADED } from '../../agent/metrics/table.ts';
import { ruleGroups } from '../../dashboards/alerts.ts';
import {
  RECORDED_ENDED,
  RECORDED_RECENT,
  RECORDED_RECURRING,
  RECORDED_UNDELIVERED,
} from '../../dashboards/metrics.ts';
import { temporaryFolder } from '../support/processes.ts';
import { type Query, simulate } from './simulated-prometheus.ts';

const STEP_SECONDS = 15;
const STEPS = { scrapeSeconds: STEP_SECONDS, ruleSeconds: STEP_SECONDS };
const HEARTBEAT = new URL('../../ansible/roles/monitoring/files/heartbeat-rule.yml', import.meta.url);

const rulesNamed = (...names: string[]) =>
  ruleGroups().groups[0]!.rules.filter((rule) => names.includes('alert' in rule ? rule.alert : rule.record));

/** A series in promtool's notation, from a function of the minute. */
const sampled = (minutes: number, valueAt: (minute: number) => number | string): string =>
  Array.from({ length: (minutes * 60) / STEP_SECONDS + 1 }, (_, step) =>
    valueAt((step * STEP_SECONDS) / 60),
  ).join(' ');

/** The minutes at which `expression` starts or ceases to have a result. */
async function changes(
  t: ExecutionContext,
  simulation: Parameters<typeof simulate>[1],
  expression: string,
  minutes: number,
) {
  const queries = Array.from({ length: minutes + 1 }, (_, minute): Query => [expression, 60 * minute]);
  const states = (await simulate(t, { ...STEPS, ...simulation }, queries)).map(({ length }) => length > 0);
  return states.flatMap((state, minute) => (state === (states[minute - 1] ?? false) ? [] : minute));
}

const DIPS: Readonly<Record<string, readonly [isPresent: (minute: number) => boolean, messages: number[]]>> =
  {
    'a single problem ends at once': [(minute) => minute < 5, [0, 5]],
    'a dip every ten minutes ends an hour after the last': [
      (minute) => minute < 180 && minute % 10 < 5,
      [0, 5, 10, 236],
    ],
    'a dip every 65 minutes sends two messages each': [
      (minute) => minute % 65 < 1,
      [0, 1, 65, 127, 130, 192, 195],
    ],
    'a problem that returns after hours is new': [(minute) => minute % 150 < 5, [0, 5, 150, 155]],
  };

for (const [title, [isPresent, messages]] of Object.entries(DIPS)) {
  test(`alerts: ${title}`, async (t) => {
    const problem = `${RECORDED_PROBLEM}{cluster="c",node="n1",alert="BrambleUnderVoltage"}`;
    const series = { [problem]: sampled(240, (minute) => (isPresent(minute) ? 1 : 'stale')) };
    const ownRules = rulesNamed('BrambleUnderVoltage', RECORDED_ENDED, RECORDED_RECURRING, RECORDED_RECENT);
    t.deepEqual(await changes(t, { series, ownRules }, 'ALERTS{alertstate="firing"}', 240), messages);
  });
}

test('alerts: one that waits for its problem’s return says so, and keeps no other node’s alert firing', async (t) => {
  const problem = (node: string, values: string) => ({
    series: `${RECORDED_PROBLEM}{cluster="c",node="${node}",code="under-voltage",alert="BrambleUnderVoltage"}`,
    values,
  });
  const expected = {
    exp_labels: { cluster: 'c', node: 'n1', severity: 'warning' },
    exp_annotations: {
      summary: 'c: intermittently, n1 reports under-voltage; replace the power supply or the cable of n1',
      runbook: 'docs/operations/runbook.md#brambleundervoltage',
    },
  };
  const dips = {
    interval: '15s',
    input_series: [problem('n1', '1 stale 1 stale'), problem('n2', '1 1 1 stale')],
    alert_rule_test: [{ eval_time: '2m', alertname: 'BrambleUnderVoltage', exp_alerts: [expected] }],
  };
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'rules.yml'), JSON.stringify(ruleGroups()));
  const file = { rule_files: ['rules.yml'], evaluation_interval: '15s', tests: [dips] };
  writeFileSync(join(folder, 'dips.yml'), JSON.stringify(file));
  await t.notThrowsAsync(promisify(execFile)('promtool', ['test', 'rules', join(folder, 'dips.yml')]));
});

/** The totals of accepted and of failed requests so far, for each type of receiver. */
type Requests = (minute: number) => Readonly<Record<string, readonly [accepted: number, failed: number]>>;

/** Alertmanager retries twice a minute. */
const retries = (minute: number, from: number, to = Number.POSITIVE_INFINITY): number =>
  Math.max(0, Math.ceil(2 * (Math.min(minute, to) - from)));
const after = (minute: number, ...moments: number[]): number => moments.filter((at) => minute >= at).length;

const DELIVERIES: Readonly<Record<string, readonly [Requests, problem: number[], heartbeat: number[]]>> = {
  'a brief failure is no problem': [(at) => ({ webhook: [after(at, 11), retries(at, 10, 11)] }), [], [0]],
  'a quota ends just after a success, and is renewed': [
    (at) => ({ webhook: [after(at, 9, 30), retries(at, 10, 30)], discord: [Math.floor(at), 0] }),
    [14, 32],
    [0, 16, 30],
  ],
  'a webhook fails, but ntfy works': [(at) => ({ webhook: [after(at, 10, 15), retries(at, 10)] }), [14], [0]],
  'e-mail fails, and later ntfy too': [
    (at) => ({ email: [0, retries(at, 10)], webhook: [after(at, 10, 15), retries(at, 30)] }),
    [14],
    [0, 31],
  ],
  'only the heartbeat’s URL fails': [(at) => ({ discord: [0, retries(at, 10)] }), [14], [0]],
  'a message is refused again after 30 minutes': [
    (at) => ({ webhook: [0, after(at, 5, 35)] }),
    [35, 37],
    [0],
  ],
};

for (const [title, [requests, problem, heartbeat]] of Object.entries(DELIVERIES)) {
  test(`notifications: ${title}`, async (t) => {
    const minutes = 40;
    const series = { 'up{job="bramble",cluster="c",node="n1"}': sampled(minutes, () => 1) };
    for (const integration of Object.keys(requests(0))) {
      const labels = `{job="bramble-alertmanager",integration="${integration}"}`;
      const counter = (total: (accepted: number, failed: number) => number): string =>
        sampled(minutes, (minute) => total(...requests(minute)[integration]!));
      Object.assign(series, {
        [`alertmanager_notification_requests_total${labels}`]: counter(
          (accepted, failed) => accepted + failed,
        ),
        [`alertmanager_notification_requests_failed_total${labels}`]: counter((_, failed) => failed),
      });
    }
    const [{ rules }] = parse(readFileSync(HEARTBEAT, 'utf8')).groups;
    const simulation = { series, ownRules: [...rulesNamed(RULES_LOADED, RECORDED_UNDELIVERED), ...rules] };
    t.deepEqual(await changes(t, simulation, RECORDED_UNDELIVERED, minutes), problem);
    t.deepEqual(await changes(t, simulation, 'ALERTS', minutes), heartbeat);
  });
}

test('an agent takes no problem from before a power cut, and none without a level, as current', async (t) => {
  const row = (code: string, node: string): string =>
    `${RECORDED_PROBLEM}{cluster="c",code="${code}",node="${node}"}`;
  const series = {
    [`${RULES_LOADED}{cluster="c"}`]: '1 1 _x10 1x4',
    [row('exporter-down', 'before')]: '1 1',
    [row('exporter-down', 'current')]: '1 1 _x10 1x4',
    [row('clock-unsynchronised', 'booting')]: '_x12 0x4',
  };
  const [found] = await simulate(t, { series, rules: 'none' }, [[monitoringQuery('c'), 70]]);
  t.deepEqual(
    found?.flatMap(({ labels }) => labels.node ?? []),
    ['current'],
  );
});
