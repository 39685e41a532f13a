// Runs an example with two builds side by side, and compares what a script can observe.
//
// That is the exit code, whether the command ends, whether stderr is empty, which servers get a datagram, and the JSON
// and bare values on stdout. New JSON fields, and the values of times, tokens, ids and release numbers, do not count.
// Each build has its own network and mount namespace.

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ROOT } from '../runner/compile-cache.ts';
import { type Running, Scope, WAIT_TIMEOUT_MS } from '../support/processes.ts';
import type { Program } from '../support/releases.ts';
import { type Example, isCommandReference } from './examples.ts';
import { Machine } from './machine.ts';
import { enter, STATES, type State, type StateName, seed } from './states.ts';

interface Observation {
  /** The exit code, or `none` if the command does not end. */
  readonly exit: string;
  readonly stderr: 'empty' | 'not empty';
  /** The addresses of the servers that it contacts. */
  readonly contacts: string;
  readonly output: readonly string[];
}

export interface Finding {
  readonly state: StateName;
  readonly command: string;
  /** The exit code of the earlier build, or `none`. */
  readonly exit: string;
  /** Each aspect that differs, as `exit: 5 -> none`. */
  readonly changes: readonly string[];
  /** What both builds wrote to stderr, to explain the changes. */
  readonly stderr: readonly string[];
}

/** A command that both builds still run after this time counts as one that does not end. */
const ENDLESS_AFTER_MS = 5_000;
const START_MS_MAX = 30_000;
/** How far one build may lag behind the other. Each lasting difference costs this time. */
const LAG_MS_MAX = WAIT_TIMEOUT_MS / 3;
/** Compiled code, which all machines share. */
const CACHE = join(ROOT, '.artifacts', 'differential-cache');

/** Fields that differ from run to run of one build. Only their type is compared. */
const VOLATILE =
  /(Ms|Ns|At|Index|PerSecond|\.(pid|time|seed|version|commit|token|revision|claim|lease|session|term|index|clusterId|client|message|operations|address|floor|bytes))$|^\.(\w+\.)*(metrics|latency)/;

/** A release's number, but not part of an IP address. */
const RELEASE_NUMBER = /(?<![\d.])\d+\.\d+\.\d+(?!\.?\d)/g;

/** A port that the system has chosen. */
const FREE_PORT = /(?<=127\.0\.0\.1:)\d{5}/g;

/** These print measurements and random events. */
const RANDOM_OUTPUT = /bramble (bench|lab|chaos)\b(?! --list)/;

/** Flattens JSON to facts of the form `.path=value`. */
function factsOf(json: unknown, path: string): string[] {
  if (Array.isArray(json)) return json.flatMap((item) => factsOf(item, path));
  if (typeof json === 'object' && json !== null)
    return Object.entries(json).flatMap(([name, value]) => factsOf(value, `${path}.${name}`));
  const value = VOLATILE.test(path) ? typeof json : JSON.stringify(json).replace(RELEASE_NUMBER, 'X.Y.Z');
  return [`${path}=${value.replace(FREE_PORT, 'PORT')}`];
}

/** The machine-readable part of stdout: JSON, and lines of bare values. Sentences and tables have spaces. */
function outputOf(stdout: string): string[] {
  const facts = stdout.split('\n').flatMap((line) => {
    if (!/^[{[]/.test(line)) return /^[^ ]+$/.test(line) ? line.replace(/[\w-]{32}/, 'SECRET') : [];
    try {
      return factsOf(JSON.parse(line), '');
    } catch {
      return [];
    }
  });
  return [...new Set(facts)];
}

async function observe(machine: Machine, running: Running): Promise<Observation> {
  const exit = running.hasEnded ? String((await running.ended).code) : 'none';
  const contacts = (await machine.contacts()).join() || 'none';
  return {
    exit,
    stderr: running.stderr === '' ? 'empty' : 'not empty',
    contacts,
    output: outputOf(running.stdout),
  };
}

/** A new field in JSON is no change, since it affects no script. */
function changesBetween(before: Observation, after: Observation): string[] {
  const changes = (['exit', 'stderr', 'contacts'] as const)
    .filter((aspect) => before[aspect] !== after[aspect])
    .map((aspect) => `${aspect}: ${before[aspect]} -> ${after[aspect]}`);
  const lost = before.output.filter((fact) => !after.output.includes(fact));
  const gained = after.output.filter((fact) => !before.output.includes(fact));
  const show = (facts: readonly string[]): string => facts.slice(0, 6).join(' ') || 'nothing';
  const hasChanged = lost.length > 0 || gained.some((fact) => !/^\..*=/.test(fact));
  return hasChanged ? [...changes, `output: ${show(lost)} -> ${show(gained)}`] : changes;
}

/** On a busy machine one build may lag, so a difference counts only once it has lasted or both have ended. */
async function compare(machines: readonly Machine[], name: StateName, example: Example): Promise<Finding> {
  const { variables, outageMs = START_MS_MAX }: State = STATES[name];
  const { command, files } = example;
  for (const machine of machines) machine.write(files);
  await Promise.all(machines.map((machine) => machine.forgetContacts()));
  const runs = machines.map((machine) => machine.start(command, variables));
  const ended = Promise.all(runs.map((run) => run.ended));
  const pause = (ms: number): Promise<unknown> => Promise.race([ended, sleep(ms, null, { ref: false })]);
  const isActive = async (run: Running, at: number): Promise<boolean> =>
    run.hasEnded || run.stdout + run.stderr !== '' || (await machines[at]!.contacts()).length > 0;
  // The time counts from the first sign of activity, since a busy machine starts programs slowly.
  for (let waitedMs = 0; waitedMs < START_MS_MAX; waitedMs += 2_000) {
    await pause(2_000);
    if ((await Promise.all(runs.map(isActive))).every(Boolean)) break;
  }
  await pause(ENDLESS_AFTER_MS);
  // A command that prints results is not waiting for the cluster, and may be a lab that keeps the machine busy.
  for (let waitedMs = 0; waitedMs < outageMs && runs.some((run) => run.stdout === ''); waitedMs += 2_000)
    await pause(2_000);
  const deadline = performance.now() + LAG_MS_MAX;
  for (; ; await pause(1_000)) {
    const isFinal = runs.every((run) => run.hasEnded) || performance.now() > deadline;
    const [before, after] = await Promise.all(machines.map((machine, at) => observe(machine, runs[at]!)));
    const changes = changesBetween(before!, after!).filter(
      (change) => !(change.startsWith('output') && RANDOM_OUTPUT.test(command)),
    );
    if (changes.length > 0 && !isFinal) continue;
    const stderr = runs.map((run) => run.stderr.slice(0, 300));
    await Promise.all(machines.map((machine, at) => machine.stop(runs[at]!)));
    return { state: name, command, exit: before!.exit, changes, stderr };
  }
}

/** Returns one finding for each example, with or without changes. */
export async function compareBuilds(
  builds: readonly [before: Program, after: Program],
  name: StateName,
  examples: readonly Example[],
): Promise<Finding[]> {
  const state: State = STATES[name];
  const scope = new Scope();
  try {
    const seeded = await Machine.start(scope, builds[0], CACHE);
    await seed(seeded);
    // Examples that build on each other stay in one lane: those of a page, and those of one command's help.
    const topic = ({ page, command }: Example): string =>
      isCommandReference(page) ? (/bramble (\w+)/.exec(command)?.[1] ?? '') : page;
    const batches = [
      ...Map.groupBy(examples, state.services.length > 0 ? topic : ({ command }) => command).values(),
    ];
    const startMachines = async (): Promise<Machine[]> => {
      const machines = await Promise.all(builds.map((build) => Machine.start(scope, build, CACHE)));
      await Promise.all(machines.map((machine) => enter(machine, state, seeded)));
      return machines;
    };
    const run = async (machines: readonly Machine[], batch: readonly Example[]): Promise<Finding[]> => {
      const findings: Finding[] = [];
      for (const example of batch) findings.push(await compare(machines, name, example));
      return findings;
    };
    const lane = async (): Promise<Finding[]> => {
      let machines = await startMachines();
      const findings: Finding[] = [];
      for (let batch = batches.shift(); batch !== undefined; batch = batches.shift()) {
        let found = await run(machines, batch);
        // An earlier batch, such as a benchmark, may have left the two clusters in different states. A difference
        // between the builds also shows on new machines.
        if (state.services.length > 0 && found.some(({ changes }) => changes.length > 0)) {
          machines = await startMachines();
          found = await run(machines, batch);
        }
        findings.push(...found);
      }
      return findings;
    };
    const lanes = await Promise.allSettled(
      Array.from({ length: Math.min(state.lanes, batches.length) }, lane),
    );
    return lanes.flatMap((result) => {
      if (result.status === 'rejected') throw result.reason;
      return result.value;
    });
  } finally {
    await scope.close();
  }
}
