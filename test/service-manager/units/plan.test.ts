// The plan of a change: its warnings, and whose files win. series.system-soak.ts compares plans with their outcomes.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { VIP_ENABLE } from '#cli/commands/vip.ts';
import { parseArguments } from '#host/parsing/arguments.ts';
import type { Held, Setting, Situation } from '#service-manager/folder/decision.ts';
import { type Forecast, predictCopy, readForecast } from '#service-manager/folder/forecast.ts';
import { makeCopyLast } from '#service-manager/folder/lasting-copy.ts';
import { fingerprintOf, LocalFolder } from '#service-manager/folder/local-folder.ts';
import { makeStateFolder, writeMarker } from '#service-manager/folder/markers.ts';
import { type Description, parseDescription, withValues } from '#service-manager/units/description.ts';
import { type Plan, planChange } from '#service-manager/units/plan.ts';
import type { Facts } from '#service-manager/units/plan-facts.ts';
import { afterEntry, afterSet, type Installed, type Target } from '#service-manager/units/rules.ts';
import type { Values } from '#service-manager/units/settings.ts';

const NOTES = { template: 'failover', name: 'notes' } as const;
const FACTS: Facts = {
  id: NOTES,
  origin: 'enable',
  named: [],
  isFirst: false,
  state: 'running',
  isEnabled: true,
  isDeclared: false,
  hasOtherChange: false,
  file: { path: 'notes.env', text: '' },
  override: null,
  preference: null,
  folder: null,
  hasSave: false,
  runsWithoutFolder: false,
  findings: [],
};
const HEAD = { token: 5, number: 2, firstToken: 1 };
const HELD: Held & Setting = {
  ...HEAD,
  name: 'notes',
  phase: 'held',
  clusterId: 'c',
  base: null,
  fingerprint: 'f',
};
const [WRONG, RIGHT] = [{ folder: '/etc/notes' }, { folder: '/srv/notes' }];

const describe = (values: Values, file = ''): Description =>
  withValues(parseDescription(NOTES, file), values);
const plan = (present: Values | null, wanted: Values, facts: Partial<Facts> = {}): Plan =>
  planChange(present && describe(present), describe(wanted), { ...FACTS, ...facts });
const warningsOf = (...args: Parameters<typeof plan>): string => plan(...args).warnings.join('\n');
const forecast = (situation: Partial<Situation> = {}): Forecast => ({
  situation: {
    name: 'notes',
    clusterId: 'c',
    head: HEAD,
    marker: null,
    first: null,
    isEmpty: false,
    fingerprint: 'f',
    ...situation,
  },
  isSaveKnown: true,
  copies: [{ name: 'original-3', path: '', kind: 'original', number: 3, madeAt: 0 }],
});

test('a changed folder gets a warning, and a second unless its files win or it has none', (t) => {
  for (const [situation, files, warning] of [
    [{}, 'save', /sudo bramble folder restore notes \/srv\/notes\/\.bramble\/original-4$/],
    [{ marker: { ...HELD, token: 4 } }, 'save', /original-4$/],
    [{ isEmpty: true }, 'save', /^$/],
    [{ marker: HELD }, 'own', /^$/],
    [{ marker: { ...HELD, name: 'wiki' } }, 'other-lock', /follows "wiki"/],
    [{ head: null }, 'none', /--first/],
    [{ head: null, first: { name: 'notes', mayBeEmpty: false } }, 'first', /^$/],
  ] as const) {
    const result = plan(WRONG, RIGHT, { folder: forecast(situation) });
    t.is(result.files, files);
    const [ofPath = '', ...others] = result.warnings;
    t.regex(ofPath, /^\/etc\/notes is no longer saved.* itself must keep its data in \/srv\/notes/);
    t.regex(others.join(), warning);
  }
  for (const marker of [null, HELD])
    t.regex(
      warningsOf(WRONG, RIGHT, { folder: { ...forecast({ marker, head: null }), isSaveKnown: false } }),
      /did not respond/,
    );
});

test('the copy has the name in the warning, whether or not the service still writes to the folder', async (t) => {
  const place = { path: mkdtempSync(join(tmpdir(), 'bramble-plan-')), patterns: [] };
  t.teardown(() => rmSync(place.path, { recursive: true }));
  const folder = new LocalFolder(place.path, []);
  const read = () => readForecast('notes', place, { clusterId: 'c', head: HEAD });
  writeFileSync(join(place.path, 'list'), 'milk');
  await makeStateFolder(folder);
  await writeMarker(folder, { ...HELD, token: 4, fingerprint: fingerprintOf(await folder.list()) });
  const planned = await read();
  t.is(predictCopy(planned), 'previous-1');
  t.regex(warningsOf(WRONG, { folder: place.path }, { folder: planned }), /original-1$/);
  await makeCopyLast(place, planned);
  t.is(predictCopy(await read()), 'original-1');
  writeFileSync(join(place.path, 'list'), 'milk and eggs');
  t.is(predictCopy(await read()), 'original-1');
});

test('a missing folder of a running service gets a warning, except on a new standby', (t) => {
  const warnings = (facts: Partial<Facts>): string =>
    warningsOf(null, { unit: 'app', ...RIGHT }, { origin: 'inventory', runsWithoutFolder: true, ...facts });
  const folder = forecast({ isEmpty: true, head: null });
  for (const isFirst of [true, false])
    t.regex(warnings({ folder, isFirst }), /created empty, although app already runs\. Check the spelling/);
  t.is(warnings({ folder, isFirst: true, runsWithoutFolder: false }), '');
  t.is(warnings({ folder: forecast({ isEmpty: true }) }), '');
});

test('a unit without a folder gets both remedies if its service has a save', (t) => {
  const unit = { unit: 'app' };
  for (const origin of ['inventory', 'enable', 'set'] as const)
    t.regex(
      warningsOf(null, unit, { origin, hasSave: true }),
      /will not start notes.* --folder, or, .*folder delete notes$/,
    );
  t.is(warningsOf(null, unit), '');
  t.is(warningsOf(null, { ...unit, ...RIGHT }, { hasSave: true }), '');
});

test('a unit without a folder is warned if the cluster could not say whether there is a save', (t) => {
  const unit = { unit: 'app' };
  t.regex(warningsOf(null, unit, { hasSave: null }), /did not respond.* whether notes has a save/);
  t.is(warningsOf(null, { ...unit, ...RIGHT }, { hasSave: null }), '');
});

test('a replaced unit or container gets one warning', (t) => {
  for (const origin of ['inventory', 'enable', 'set'] as const)
    for (const present of [{ unit: 'app' }, { container: 'app' }])
      for (const wanted of [{ unit: 'other' }, { container: 'other' }, { command: 'other' }])
        t.regex(warningsOf(present, wanted, { origin }), /^.*, so app no longer runs on this node.*$/);
  t.is(warningsOf({ unit: 'app' }, { unit: 'app.service' }), '');
});

test('a standby’s files lose without a warning, unless they were meant to be the first', (t) => {
  for (const present of [null, RIGHT]) t.is(warningsOf(present, RIGHT, { folder: forecast() }), '');
  t.regex(warningsOf(null, RIGHT, { folder: forecast(), isFirst: true }), /folder restore/);
  const renamed = plan(null, RIGHT, { folder: forecast({ marker: { ...HELD, token: 4 } }), isFirst: true });
  t.notRegex(JSON.stringify(renamed), /folder restore/);
});

test('a dropped setting gets the command that restores it, unless the owner has unset it', (t) => {
  const present = { unit: 'notes', ...RIGHT, exclude: 'a b' };
  t.regex(
    warningsOf(present, { command: 'app', 'stop-signal': 'INT' }),
    /failover set notes --unset stop-signal --unit notes --folder \/srv\/notes '--exclude=a b'$/,
  );
  t.is(warningsOf(present, { unit: 'notes' }, { origin: 'set', named: ['folder'] }), '');
});

test('a removed exclusion gets a warning that its files are not saved yet, and an added one none', (t) => {
  const [wider, narrower] = [
    { ...RIGHT, exclude: 'a,b' },
    { ...RIGHT, exclude: 'a' },
  ];
  t.regex(warningsOf(wider, narrower), /^the files that match b are not saved .*failover stop notes/);
  t.is(warningsOf(narrower, wider), '');
});

test('what a play prints has no password', (t) => {
  const [present, wanted] = [
    describe({ check: 'ping hunter1' }, 'KEY=hunter2'),
    describe({ command: 'app hunter3' }, 'KEY=hunter4'),
  ];
  t.like(planChange(present, wanted, { ...FACTS, origin: 'inventory' }), {
    lines: [
      'Restart bramble-failover@notes.service.',
      'Unset check.',
      'Change environment.KEY.',
      'Set command.',
      'The service survives an outage of the cluster or the network of up to 16.75 s.',
    ],
    warnings: ['bramble-failover@notes.service loses check, which its entry omits.'],
  });
});

test('variables that cannot reach the service get a warning', (t) => {
  const warnings = (values: Values): string =>
    planChange(null, describe(values, 'TZ=UTC\nDOCKER_HOST=x'), FACTS).warnings.join();
  t.regex(warnings({ unit: 'app' }), /Set TZ with: sudo systemctl edit app$/);
  t.regex(warnings({ container: 'app' }), /does not reach the container app/);
  for (const values of [{ command: 'app' }, { unit: 'app', check: 'test $TZ' }]) t.is(warnings(values), '');
});

test('a check that needs the adopted unit gets a warning', (t) => {
  t.regex(
    warningsOf(null, { unit: 'app', check: 'systemctl is-active app.service' }),
    /only after its check/,
  );
  for (const check of ['systemctl is-active unbound', '! pidof app || app-ping'])
    t.is(warningsOf(null, { unit: 'app', check }), '');
});

test('a change that the owner’s drop-in overrides gets a warning', (t) => {
  const override = { path: 'override.conf', description: describe({ ttl: '1m', prefer: 'pi1' }) };
  t.regex(warningsOf({}, { ttl: '40s', prefer: 'pi1' }, { override }), /override\.conf .* change ttl there/);
});

test('the next play reverts what set has added, and keeps a folder that was never the entry’s', (t) => {
  const install = ({ wanted, file }: Target): Installed => ({ present: wanted, file, dropIn: '' });
  const entry = { name: 'notes', command: 'app' };
  const declared = afterEntry({ present: describe(WRONG), file: '', dropIn: '' }, entry);
  const changed = afterSet(
    install(declared),
    { ...RIGHT, unit: 'app', 'stop-timeout': '9s', prefer: 'pi1' },
    [],
  );
  t.like(afterEntry(install(changed), entry), {
    file: declared.file,
    wanted: describe({ ...RIGHT, command: 'app' }),
  });
});

test('a repeated flag gets a warning if it replaces another value', (t) => {
  const warnings: string[] = [];
  const line = '10.0.0.1 --unit a --unit b --ttl 5s --ttl 5s --exclude a --exclude b';
  t.is(parseArguments(VIP_ENABLE, line.split(' '), (text) => warnings.push(text)).flags.get('unit'), 'b');
  t.deepEqual(warnings, ['Warning: --unit is given more than once, and only the last one counts.']);
});

test('the plan says which outage a service survives, unless that stays the same', (t) => {
  const outage = (present: Values | null, wanted: Values): string | undefined =>
    /outage .* up to (\S+ s)\./.exec(
      planChange(present && describe(present), describe(wanted), FACTS).lines.join('\n'),
    )?.[1];
  const app = { command: 'app' };
  t.is(outage(null, app), '16.75 s');
  t.is(outage(app, { ...app, ttl: '10s' }), '2.25 s');
  t.is(outage(app, { ...app, ttl: '10s', grace: '2s' }), '5.25 s');
  t.is(outage(app, { command: 'other' }), undefined);
});
