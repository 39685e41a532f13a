// faults.yml says what to watch. Everything that it names must exist in the dashboards and alert rules that site.yml installs.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { parse } from 'yaml';
import { ROOT } from '../../deploy/build/places.ts';
import { PROBLEMS } from '../../problems/table.ts';

interface Step {
  readonly title: string;
  readonly look: { readonly dashboard: string; readonly panels: readonly string[] };
  readonly expect: string;
  readonly alerts?: string;
}

const read = (path: string): string => readFileSync(join(ROOT, 'ansible/roles', path), 'utf8');
const RULES = read('monitoring/files/prometheus/rules/bramble.yml');

for (const { title, look, expect, alerts = '' } of parse(
  read('bramble/files/demonstration/faults.yml'),
) as Step[]) {
  test(`faults.yml: the step "${title}" names only panels, problems and alerts that exist`, (t) => {
    const name = look.dashboard.toLowerCase();
    const dashboard = JSON.parse(read(`monitoring/files/grafana/dashboards/bramble/${name}.json`));
    t.like(dashboard, { title: look.dashboard, uid: `bramble-${name}` });
    // The panels of a collapsed row are not in this list, and a user would not see them either.
    const panels: readonly { readonly title: string }[] = dashboard.panels;
    const panelNamed = (wanted: string) => panels.find((panel) => panel.title === wanted);
    for (const panel of look.panels) t.truthy(panelNamed(panel), panel);
    for (const problem of expect.match(/(?<=")[A-Z][^"]+(?=")/g) ?? []) {
      t.true(look.panels.includes('Problems'));
      t.true(['No problem', ...Object.values(PROBLEMS).map((row) => row.title)].includes(problem), problem);
    }
    for (const alert of alerts.match(/Bramble\w+/g) ?? []) t.true(RULES.includes(`alert: ${alert}\n`), alert);
  });
}
