// Uses promtool to check every alert on series that must make it fire and on series that must not.

import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { parse, stringify } from 'yaml';
import { ALERTS } from '../../dashboards/alerts.ts';
import { type AlertCase, ALERT_CASES as NODE_CASES, SECONDS_BETWEEN_SCRAPES } from './alert-cases.ts';
import { HOME_ALERT_CASES } from './home-alert-cases.ts';
import { LINK_ALERT_CASES } from './link-alert-cases.ts';
import { STALL_ALERT_CASES } from './stall-alert-cases.ts';

const ALERT_CASES = [...NODE_CASES, ...LINK_ALERT_CASES, ...STALL_ALERT_CASES, ...HOME_ALERT_CASES];
const rules = join(import.meta.dirname, '..', '..', 'dashboards', 'prometheus', 'rules', 'bramble.yml');
const interval = `${SECONDS_BETWEEN_SCRAPES}s`;

function promtoolTest({ alert, when, series, at, expectedAlerts }: AlertCase): object {
  const severity = ALERTS.find(({ name }) => name === alert)?.severity;
  return {
    name: `${alert}: ${when}`,
    interval,
    input_series: Object.entries(series).map(([name, values]) => ({ series: name, values })),
    alert_rule_test: [
      {
        eval_time: at,
        alertname: alert,
        exp_alerts: expectedAlerts.map(({ labels, summary }) => ({
          exp_labels: { ...labels, severity },
          exp_annotations: { summary, runbook: `docs/operations/runbook.md#${alert.toLowerCase()}` },
        })),
      },
    ],
  };
}

/** promtool's error output for the cases, or an empty string. */
async function promtoolErrors(cases: readonly AlertCase[]): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'bramble-alerts-'));
  try {
    const file = join(folder, 'alerts.yml');
    // promtool evaluates every rule for every case, so it gets only the rules that these cases test.
    const [group] = parse(await readFile(rules, 'utf8')).groups as [{ rules: { alert?: string }[] }];
    const tested = group.rules.filter((rule) => cases.some(({ alert }) => alert === rule.alert));
    await writeFile(join(folder, 'rules.yml'), stringify({ groups: [{ ...group, rules: tested }] }));
    const content = {
      rule_files: ['rules.yml'],
      evaluation_interval: interval,
      tests: cases.map(promtoolTest),
    };
    await writeFile(file, stringify(content, { lineWidth: 0, aliasDuplicateObjects: false }));
    await promisify(execFile)('promtool', ['test', 'rules', file]);
    return '';
  } catch (error) {
    const { stdout = '', stderr = '' } = error as { stdout?: string; stderr?: string };
    return `${stdout}${stderr}` || String(error);
  } finally {
    await rm(folder, { recursive: true });
  }
}

test('alerts: each fires when it must and is quiet when it must', async (t) => {
  for (const { name } of ALERTS) {
    const cases = ALERT_CASES.filter(({ alert }) => alert === name);
    t.true(
      cases.some(({ expectedAlerts }) => expectedAlerts.length > 0) &&
        cases.some(({ expectedAlerts }) => expectedAlerts.length === 0),
      name,
    );
    t.is(await promtoolErrors(cases), '');
  }
  t.log(`${ALERT_CASES.length} tests of ${ALERTS.length} alerts`);
});

test('alerts: the check itself notices an alert that does not fire, and one that should not', async (t) => {
  const firing = ALERT_CASES.find(({ expectedAlerts }) => expectedAlerts.length > 0)!;
  t.regex(await promtoolErrors([{ ...firing, expectedAlerts: [] }]), /exp:\[\s*\]/);
  const quiet = ALERT_CASES.find(({ expectedAlerts }) => expectedAlerts.length === 0)!;
  t.regex(await promtoolErrors([{ ...quiet, expectedAlerts: firing.expectedAlerts }]), /got:\[\s*\]/);
});
