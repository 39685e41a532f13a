// Keeps the tests in services/ and the playbooks complete when a playbook, a unit template or a setting is added.

import { globSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { parse } from 'yaml';
import { INSTANCE_UNITS } from '#host/installation/node-config.ts';
import { SETTINGS, TEMPLATES } from '#service-manager/units/description.ts';
import { INVENTORY_LISTS } from '#service-manager/units/entry.ts';
import { ROOT } from '../../deploy/build/places.ts';
import { entries } from './services/cluster.ts';

test('the journeys and the upgrade run every playbook', (t) => {
  const isPlaybook = (name: string): boolean =>
    name.endsWith('.yml') &&
    /^ {2}hosts:/m.test(readFileSync(join(ROOT, 'ansible', name), 'utf8')) &&
    name !== 'inventory.yml';
  const played = globSync(['services/*.system-soak.ts', 'ansible-upgrade.system-soak.ts'], {
    cwd: import.meta.dirname,
  })
    .map((path) => readFileSync(join(import.meta.dirname, path), 'utf8'))
    .flatMap((source) => source.match(/(?<=(?:\.succeed\(|playUnderLoad\(t,)\s*')[\w-]+\.yml/g) ?? []);
  t.deepEqual([...new Set(played)].sort(), readdirSync(join(ROOT, 'ansible')).filter(isPlaybook).sort());
});

test('those tests, the description and the restarts know every unit template', (t) => {
  const templatesIn = (names: string[]): string[] =>
    names.flatMap((name) => /^(?:bramble-)?(.*)@/.exec(name)?.[1] ?? []);
  const templates = templatesIn(readdirSync(join(ROOT, 'deploy/systemd'))).sort();
  for (const known of [Object.keys(entries('', '')), TEMPLATES, templatesIn(INSTANCE_UNITS)])
    t.deepEqual(known.toSorted(), templates);
});

test('an inventory can declare every setting', (t) => {
  const specs = parse(readFileSync(join(ROOT, 'ansible/roles/bramble/meta/argument_specs.yml'), 'utf8'));
  for (const template of TEMPLATES) {
    const { options } = specs.argument_specs.main.options[INVENTORY_LISTS[template]];
    for (const setting of SETTINGS[template]) t.truthy(options[setting.replaceAll('-', '_')], setting);
  }
});
