// Runs tests with ava. Prints a line for each finished job, details for failures, and "N passed, N failed" at the end.

import { type ChildProcess, spawn } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { availableParallelism, constants, setPriority } from 'node:os';
import { isAbsolute, join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { compileCache, ROOT } from './compile-cache.ts';
import { CAPACITY_PER_CORE, CHECKS, inStartOrder, type Job, jobOf, PREPARE, shardOf } from './jobs.ts';
import { KINDS, kindOf, kindsNamed } from './kinds.ts';
import { failedFiles, filesOfFailedTests, type Outcome, outcomeOf } from './outcome.ts';
import { CommitRecord, type Progress } from './record.ts';
import { schedule } from './schedule.ts';
import { groupFiles, selectFiles } from './select.ts';
import { logTime } from './times.ts';
import { smallTwins } from './twins.ts';

const USAGE = `Usage: npm test -- [OPTION...] [AREA | FILE]...

An AREA is a folder below test/, such as storage or gateway. A FILE runs whatever its tier.

  -m, --match TITLE    only tests with this title; * matches any characters
  -v, --verbose        print every test and its log; the default for a single file
  -c, --concurrency N  how many processes run at a time; a system or soak test counts as two
      --tier LIST      tiers (quick, ci, long) or kinds (${Object.keys(KINDS).join(', ')})
      --shard K/N      only the Kth of N parts of about equal time
      --checks         also run lint and types, unless an area or a file is named
      --fresh          start again, instead of resuming an interrupted or failed run
      --list           print the selected files and run nothing`;

const OPTIONS = {
  match: { type: 'string', short: 'm', multiple: true },
  verbose: { type: 'boolean', short: 'v' },
  concurrency: { type: 'string', short: 'c' },
  tier: { type: 'string' },
  shard: { type: 'string', default: '1/1' },
  checks: { type: 'boolean' },
  fresh: { type: 'boolean' },
  list: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' },
} as const;

/** The output of fewer jobs fits on a screen or two. */
const RECAP_JOBS_MIN = 30;

interface Plan {
  readonly jobs: readonly Job[];
  readonly capacity: number;
  readonly isVerbose: boolean;
  readonly isMatching: boolean;
  /** How many files are left out because they need root. */
  readonly leftOut: number;
  readonly record: CommitRecord | null;
  /** A run of slow tiers resumes, and answers for every failure on its commit. A quick test or a named file always runs. */
  readonly isGate: boolean;
  /** What the interrupted or failed attempts before this one have achieved. */
  readonly earlier: Progress | null;
}

const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

const mayRun = (file: string): boolean =>
  !KINDS[kindOf(file) ?? 'test'].needsRoot || process.getuid?.() === 0;

function parseShard(text: string): [number: number, count: number] {
  const [, number = 0, count = 0] = (/^(\d{1,3})\/(\d{1,3})$/.exec(text) ?? []).map(Number);
  if (number < 1 || number > count)
    throw new Error(`--shard is "${text}", but must be K/N, with K from 1 to N`);
  return [number, count];
}

/** Returns null if the arguments ask only for a listing. */
function planOf(args: string[]): Plan | null {
  const { values, positionals } = parseArgs({ args, options: OPTIONS, allowPositionals: true });
  const filters = positionals.map((filter) => (isAbsolute(filter) ? relative(ROOT, filter) : filter));
  const kinds = kindsNamed(values.tier ?? process.env.BRAMBLE_TEST_TIER ?? 'quick');
  const selected = selectFiles(globSync('test/**/*.ts', { cwd: ROOT }), kinds, filters);
  const isNamed = (file: string): boolean => filters.some((filter) => `./${file}`.endsWith(filter));
  const covered = values.match === undefined ? smallTwins(selected.filter(mayRun), read) : [];
  const all = selected.filter((file) => isNamed(file) || !covered.includes(file));
  const allGroups = groupFiles(all, read);
  const shard = shardOf(
    allGroups.map((group) => jobOf(group, [])),
    ...parseShard(values.shard),
  ).map(({ name }) => name);
  const files = allGroups.flatMap((group) => (shard.includes(group.name) ? group.files : [])).sort();
  if (values.help || values.list) {
    console.log(values.help ? USAGE : files.join('\n'));
    return null;
  }
  const capacity = Number(values.concurrency ?? CAPACITY_PER_CORE * availableParallelism());
  if (!Number.isInteger(capacity) || capacity < 1)
    throw new Error('--concurrency must be a positive integer');

  const groups = groupFiles(files.filter(mayRun), read);
  if (files.length === 0) throw new Error('this shard has no tests');
  if (groups.length === 0) throw new Error('all of the selected tests need root');
  const isGate =
    values.match === undefined && groups.some(({ kind, name }) => kind !== 'test' && !isNamed(name));
  const settings = Object.entries(process.env).filter(([name]) => name.startsWith('BRAMBLE_TEST_'));
  const record = CommitRecord.open([files, values.checks, settings.sort()]);
  const earlier = isGate && !values.fresh ? (record?.readProgress() ?? null) : null;
  const tests = inStartOrder(groups.map((group) => jobOf(group, values.match ?? [])));
  const isWhole = filters.length === 0 && values.match === undefined;
  const prepare = isWhole && tests.some(({ after }) => after === PREPARE.name) ? [PREPARE] : [];
  const jobs = [...prepare, ...(isWhole && values.checks ? CHECKS : []), ...tests];
  return {
    jobs: jobs.filter(({ name }) => earlier?.passed[name] === undefined),
    capacity,
    isVerbose: values.verbose ?? files.length === 1,
    isMatching: values.match !== undefined,
    leftOut: files.filter((file) => !mayRun(file)).length,
    record,
    isGate,
    earlier,
  };
}

/** The running jobs, with their output so far. */
const children = new Map<ChildProcess, { readonly job: Job; output: string }>();

/** Resolves to the job's output and whether it succeeded. */
function execute(job: Job, isStreamed: boolean): Promise<[string, boolean]> {
  const [program, ...args] = job.command;
  const env = {
    ...process.env,
    NODE_COMPILE_CACHE: compileCache(),
    ...job.environment,
  };
  const child = spawn(program, args, { cwd: ROOT, env, stdio: ['ignore', 'pipe', 'pipe'] });
  const running = { job, output: '' };
  children.set(child, running);
  if (job.isBackground && child.pid !== undefined) setPriority(child.pid, constants.priority.PRIORITY_LOW);
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      running.output += text;
      if (isStreamed) process.stdout.write(text);
    });
  }
  return new Promise((resolve) => {
    child.on('error', (error) => resolve([error.message, false]));
    child.on('close', (code) => {
      children.delete(child);
      resolve([running.output, code === 0]);
    });
  });
}

function formatTime(ms: number): string {
  return ms < 600_000 ? `${(ms / 1_000).toFixed(1)} s` : `${(ms / 60_000).toFixed(1)} minutes`;
}

/** Resolves to the job's outcome, and to its line of progress unless it had no test to run. */
async function runJob(job: Job, { jobs, isVerbose, isMatching }: Plan): Promise<[Outcome, string | null]> {
  const startMs = performance.now();
  const isStreamed = isVerbose && jobs.length === 1;
  const [output, succeeded] = await execute(job, isStreamed);
  const elapsedMs = performance.now() - startMs;
  const matchedNothing = isMatching && /Couldn.t find any matching tests/.test(output);
  const outcome = outcomeOf(output, succeeded || matchedNothing);
  if (matchedNothing) return [outcome, null];
  if (succeeded && !isMatching) logTime(job.name, elapsedMs / 1_000);
  if (isVerbose && !isStreamed) console.log(output);
  const tests = outcome.passed + outcome.failed;
  const count =
    job.command[0] === 'npm' || job === PREPARE ? '' : `${tests} ${tests === 1 ? 'test' : 'tests'}, `;
  const line = `${succeeded ? 'ok  ' : 'FAIL'} ${job.name} (${count}${formatTime(elapsedMs)})`;
  return [outcome, succeeded || isVerbose ? line : `${line}\n${outcome.details}\n`];
}

/** Returns the exit code. */
async function run(plan: Plan): Promise<number> {
  const { jobs, capacity, record, isGate, earlier } = plan;
  const outcomes = new Map(Object.entries(earlier?.passed ?? {}));
  const total = outcomes.size + jobs.length;
  if (earlier !== null)
    console.log(`Resuming: ${outcomes.size} jobs have passed on this commit. --fresh runs them again.`);
  if (isGate && record === null)
    console.log('This run cannot be resumed, because the checkout has uncommitted changes.');

  const passed = { ...earlier?.passed };
  const saveProgress = (): void => {
    if (isGate) record?.saveProgress({ passed, elapsedMs: (earlier?.elapsedMs ?? 0) + performance.now() });
  };
  process.on('exit', (code) => {
    if (code === 0 && isGate) return record?.deleteProgress();
    // An interruption erases neither the time until then, nor a test that has failed in an unfinished file.
    saveProgress();
    const failures = [...children.values()].flatMap(({ job, output }) =>
      filesOfFailedTests(job.name, output),
    );
    if (failures.length === 0) return;
    if (record?.isCurrent) record.addFailures(failures);
    console.log(`Failed before the interruption: ${failures.join('; ')}`);
  });
  await schedule(jobs, capacity, async (job) => {
    const [outcome, line] = await runJob(job, plan);
    outcomes.set(job.name, outcome);
    if (record?.isCurrent) {
      if (outcome.failed === 0) passed[job.name] = outcome;
      else record.addFailures(failedFiles(job.name, outcome));
      saveProgress();
    } else if (isGate && record !== null)
      console.log(`The checkout has changed, so ${job.name} is not recorded.`);
    if (line !== null) console.log(`${`[${outcomes.size}/${total}]`.padStart(9)} ${line}`);
  });
  return summarize(outcomes, plan);
}

/** Returns the exit code. */
function summarize(outcomes: ReadonlyMap<string, Outcome>, plan: Plan): number {
  const { jobs, isVerbose, leftOut, record, isGate, earlier } = plan;
  const sum = (field: 'passed' | 'failed' | 'skipped'): number =>
    outcomes.values().reduce((total, outcome) => total + outcome[field], 0);
  const failedJobs = [...outcomes].filter(([, { failed }]) => failed > 0);
  const failures = failedJobs.flatMap(([name, outcome]) => failedFiles(name, outcome));
  // A test that fails now and then must not hide behind a later pass.
  const earlierFailures = (isGate ? (record?.failures ?? []) : []).filter((file) => !failures.includes(file));
  const failed = sum('failed') + earlierFailures.length;
  const isEmpty = sum('passed') + failed === 0;
  // A viewer that keeps only the end of a long log must still show why a job failed.
  if (jobs.length > RECAP_JOBS_MIN && !isVerbose)
    for (const [name, { details }] of failedJobs) console.log(`\n${name}:\n${details}`);
  const time = formatTime((earlier?.elapsedMs ?? 0) + performance.now());
  console.log(`\nFinished in ${time}${earlier === null ? '' : ', including the earlier attempts'}.`);
  if (isEmpty) console.log('No test matches.');
  if (leftOut > 0) console.log(`Left out ${leftOut} files that need root.`);
  if (sum('skipped') > 0) console.log(`Skipped ${sum('skipped')} tests.`);
  if (failures.length > 0) console.log(`Failed: ${failures.join('; ')}`);
  if (earlierFailures.length > 0) {
    console.log(`Failed earlier on this commit: ${earlierFailures.join('; ')}`);
    console.log('A later pass does not undo a failure. Fix its cause, and commit the fix.');
  }
  console.log(`${sum('passed')} passed, ${failed} failed`);
  return isEmpty || failed > 0 ? 1 : 0;
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.once(signal, () => {
    // On SIGINT ava stops its workers.
    for (const child of children.keys()) child.kill('SIGINT');
    process.exit(128 + constants.signals[signal]);
  });
}

let plan: Plan | null;
try {
  plan = planOf(process.argv.slice(2));
} catch (error) {
  console.error(`Cannot run the tests: ${(error as Error).message}\n\n${USAGE}`);
  process.exit(2);
}
if (plan !== null) process.exitCode = await run(plan);
