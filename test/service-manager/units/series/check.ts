// Checks random series of changes, and prints how often each event occurred.
// Usage: sh sandbox.sh NODE check.ts FOLDER_OF_THE_PREVIOUS_RELEASE FIRST_SEED LAST_SEED

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync } from 'node:fs';
import process from 'node:process';
import { Prng } from '#core/base/prng.ts';
import type { Outcome } from '#service-manager/units/apply.ts';
import { formatFlags, type UnitId, unitName, valuesOf } from '#service-manager/units/description.ts';
import { fieldOf } from '#service-manager/units/entry.ts';
import { readDescription, settingsFile } from '#service-manager/units/installed.ts';
import type { Plan } from '#service-manager/units/plan.ts';
import { isIdle, JOBS, namesOf } from '#service-manager/units/settings.ts';
import { ROOT } from '../../../../deploy/build/places.ts';
import { Scope } from '../../../support/processes.ts';
import {
  type Build,
  ENABLED,
  type Files,
  loadBuild,
  type Result,
  RUNNING,
  readFiles,
  resetFiles,
  startNode,
} from './node.ts';
import { drawStep, HAND_EDITS, SAMPLES, type Step } from './steps.ts';

const STEPS = 16;
const ADDRESS = { template: 'vip', name: '192.168.1.83' } as const;
const SERVICE = { template: 'failover', name: 'notes' } as const;
const UNITS: readonly UnitId[] = [{ template: 'work', name: 'sums' }, ADDRESS, SERVICE, ADDRESS, SERVICE];

const [releaseFolder = '', firstSeed, lastSeed] = process.argv.slice(2);
const [current, released] = [await loadBuild(ROOT), await loadBuild(releaseFolder)];
const counts: Record<string, number> = {};

function count(event: string): void {
  counts[event] = (counts[event] ?? 0) + 1;
}

type Settings = Readonly<Record<string, string>>;

function readSettings(id: UnitId): Settings {
  const description = readDescription(id);
  const variables = Object.entries(description.environment).map(([name, value]) => [
    `environment.${name}`,
    value,
  ]);
  return { ...valuesOf(description), ...Object.fromEntries(variables) };
}

async function perform(build: Build, id: UnitId, step: Step, isDryRun = false): Promise<Result> {
  const { type, values, unset, isFirst, environment } = step;
  if (type !== 'entry')
    return build([
      ...[type === 'set' ? 'failover' : id.template, type, id.name, '--json'],
      ...(isDryRun ? ['--dry-run'] : []),
      ...(isFirst ? ['--first'] : []),
      ...unset.map((name) => `--unset=${name}`),
      ...formatFlags(values),
    ]);
  const fields = Object.fromEntries(Object.entries(values).map(([name, value]) => [fieldOf(name), value]));
  const entry = { name: id.name, ...fields, environment, first: isFirst ? 'pi1' : 'pi2' };
  const lists = { vip: [], failover: [], work: [], [id.template]: [entry] };
  const result = await build(['apply-units'], { ...lists, host: 'pi1', isDryRun });
  const [outcome] = (result.json ?? []) as Outcome[];
  // This is the playbook's part.
  if (outcome !== undefined && !isDryRun) {
    execFileSync('systemctl', [outcome.needsRestart ? 'restart' : 'start', outcome.unit]);
    await build(['release-units']);
  }
  return { ...result, json: outcome };
}

async function checkStep(id: UnitId, step: Step): Promise<void> {
  const [before, former] = [readFiles(), readSettings(id)];
  const dryRun = await perform(current, id, step, true);
  assert.deepEqual(readFiles(), before, new Error('The dry run has changed a file'));
  const result = await perform(current, id, step);
  const after = readFiles();
  assert.equal(result.code, dryRun.code, result.messages.join());
  resetFiles(before);
  const { code, json, messages } = await perform(released, id, step);
  assert.equal(result.code, code, [...result.messages, ...messages].join());
  assert.partialDeepStrictEqual(result.json, json);
  assert.deepEqual(after, readFiles());
  resetFiles(after);
  count(result.code === 0 ? step.type : 'refused');
  if (result.code !== 0) return assert.deepEqual(after, before);

  const plan = dryRun.json as Plan;
  assert.deepEqual(result.messages.slice(0, dryRun.messages.length), dryRun.messages);
  checkOutcome(plan, former, before, after);
  if (step.type === 'set' || step.type === 'enable') checkKeeps(step, plan);
  assert.partialDeepStrictEqual((await perform(current, id, step, true)).json, { action: 'none' });
  assert.equal((await perform(current, id, step)).code, 0);
  assert.deepEqual(readFiles(), after);
  if (step.type === 'enable') await checkRestoration(plan, former);
  resetFiles(after);
}

function checkOutcome(plan: Plan, former: Settings, before: Files, after: Files): void {
  const settings = readSettings(plan);
  const changes = Object.keys({ ...former, ...settings })
    .filter((setting) => former[setting] !== settings[setting])
    .map((setting) => ({ setting, from: former[setting] ?? null, to: settings[setting] ?? null }));
  assert.deepEqual(new Set(plan.changes), new Set(changes));
  const [startsBefore, starts] = [before, after].map((files) => files[`${RUNNING}/${plan.unit}`]);
  const action = startsBefore === undefined ? 'start' : starts === undefined ? 'stop' : 'restart';
  assert.equal(plan.action, startsBefore === starts ? 'none' : action);
  assert.equal(`${ENABLED}/${plan.unit}` in after, starts !== undefined);
  // No unit really runs, so the cluster never has a save.
  const winner = `${settings.folder}/.bramble/first` in after ? 'first' : 'none';
  if (starts !== undefined) assert.equal(plan.files, 'folder' in settings ? winner : null);
  count(plan.action);
}

function checkKeeps({ values, unset }: Step, plan: Plan): void {
  const settings = readSettings(plan);
  assert.partialDeepStrictEqual(settings, values);
  // A short TTL gets a grace period that fits.
  const fitted: string[] =
    plan.template === 'failover' && settings.ttl === '6s' && settings.grace === '1s' ? ['grace'] : [];
  for (const name of unset) assert(!(name in settings) || fitted.includes(name), `${name} is still set`);
  const allowed = [
    ...[...namesOf(values), ...unset, ...fitted],
    ...(JOBS.some((job) => job in values) ? JOBS : []),
    ...(unset.includes('folder') ? ['exclude', 'save-interval'] : []),
  ];
  for (const { setting } of plan.changes) assert(allowed.includes(setting), `${setting} was not kept`);
}

/** Runs the command that the warning about dropped settings has, with the words into which a shell splits it. */
async function checkRestoration(plan: Plan, former: Settings): Promise<void> {
  const settings = readSettings(plan);
  const dropped = namesOf(former).filter((name) => !(name in settings) && !isIdle(name, former));
  if (dropped.length === 0) return;
  const line = /To restore that, run: sudo bramble (.*)/.exec(plan.warnings.join('\n'))?.[1];
  const words = execFileSync('sh', ['-c', `printf '%s\\n' ${line}`], { encoding: 'utf8' });
  const { code, messages } = await current(words.trimEnd().split('\n'));
  assert.equal(code, 0, `${line}: ${messages.join()}`);
  for (const name of dropped) assert.equal(readSettings(plan)[name], former[name]);
  count('restored');
}

const scope = new Scope();
try {
  const newNode = await startNode(scope);
  for (let seed = Number(firstSeed); seed <= Number(lastSeed); seed++) {
    const [random, id] = [new Prng(seed), UNITS[seed % UNITS.length]!];
    resetFiles({ ...newNode, ...Object.fromEntries(SAMPLES.folder.map((path) => [`${path}/list`, 'milk'])) });
    for (let at = 0; at < STEPS; at++) {
      const file = `/etc/bramble/${settingsFile(id)}`;
      if (random.chance(0.25) && existsSync(file)) appendFileSync(file, `${random.pick(HAND_EDITS)}\n`);
      const present = readSettings(id);
      const step = drawStep(random, id, present, at > STEPS / 2, seed % 7 === 1);
      await checkStep(id, step).catch((cause: unknown) => {
        throw new Error(`Seed ${seed}, ${unitName(id)}: ${JSON.stringify({ present, step })}`, { cause });
      });
    }
  }
  process.stdout.write(JSON.stringify(counts));
} finally {
  await scope.close();
}
