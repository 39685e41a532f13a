// Runs tests with ava. Prints a line for each finished job, details for failures, and "N passed, N failed" at the end.

import { type ChildProcess, spawn } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { availableParallelism, constants, setPriority } from 'node:os';
import { isAbsolute, join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { compileCache, ROOT } from './compile-cache.ts';
import { CAPACITY_PER_CORE, CHECKS, inStartOrder, type Job, jobOf, PREPARE, shardOf } from './jobs.ts';
import { KINDS, kindOf, kindsNamed } from './kinds.ts';
import { type Outcome, outcomeOf } from './outcome.ts';
import { ResultRecord } from './record.ts';
import { schedule } from './schedule.ts';
import { groupFiles, selectFiles } from './select.ts';
import { logTime } from './times.ts';
import { smallTwins } from './twins.ts';

const USAGE = `Usage: npm test -- [OPTION...] [AREA | FILE]...

An AREA is a folder below test/, such as storage or gateway. A FILE runs whatever its tier.

  -m, --match TITLE    only tests with this title; * matches any characters
  -v, --verbose        print every test and its log; the default for a single file
  -c, --concurrency N  how many processes run at a time; a system test counts as two
      --tier LIST      tiers (quick, ci, long, weekly) or kinds (${Object.keys(KINDS).join(', ')})
      --shard K/N      only the Kth of N parts of about equal time
      --checks         also run lint and types, unless an area or a file is named
      --fresh          also run the files that have passed with the same inputs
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
  readonly record: ResultRecord | null;
  /** The files that are not run again, because they have passed with the same inputs. */
  readonly resumed: ReadonlyMap<string, Outcome>;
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
  // The quick tests always run, since several of them read the whole repository.
  const slow = groups.filter(({ kind }) => kind !== 'test').map(({ name }) => name);
  const record =
    values.match === undefined && slow.length > 0 ? ResultRecord.open(values.fresh ?? false) : null;
  const resumed = new Map<string, Outcome>();
  for (const file of values.fresh ? [] : slow) {
    const result = isNamed(file) ? undefined : record?.find(file);
    if (result !== undefined) resumed.set(file, result);
  }
  const pending = groups.filter(({ name }) => !resumed.has(name));
  const tests = inStartOrder(pending.map((group) => jobOf(group, values.match ?? [])));
  const isWhole = filters.length === 0 && values.match === undefined;
  const prepare = isWhole && tests.some(({ after }) => after?.test(PREPARE.name)) ? [PREPARE] : [];
  return {
    jobs: [...prepare, ...(isWhole && values.checks ? CHECKS : []), ...tests],
    capacity,
    isVerbose: values.verbose ?? files.length === 1,
    isMatching: values.match !== undefined,
    leftOut: files.filter((file) => !mayRun(file)).length,
    record,
    resumed,
  };
}

const children = new Set<ChildProcess>();

/** Resolves to the job's output and whether it succeeded. */
function execute(job: Job, isStreamed: boolean, record: ResultRecord | null): Promise<[string, boolean]> {
  const [program, ...args] = job.command;
  const env = {
    ...process.env,
    NODE_COMPILE_CACHE: compileCache(),
    ...record?.environment,
    ...job.environment,
  };
  const child = spawn(program, args, { cwd: ROOT, env, stdio: ['ignore', 'pipe', 'pipe'] });
  children.add(child);
  if (job.isBackground && child.pid !== undefined) setPriority(child.pid, constants.priority.PRIORITY_LOW);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text;
      if (isStreamed) process.stdout.write(text);
    });
  }
  return new Promise((resolve) => {
    child.on('error', (error) => resolve([error.message, false]));
    child.on('close', (code) => {
      children.delete(child);
      resolve([output, code === 0]);
    });
  });
}

const secondsSince = (startMs: number): string => `${((performance.now() - startMs) / 1_000).toFixed(1)} s`;

/** Returns the exit code. */
async function run({
  jobs,
  capacity,
  isVerbose,
  isMatching,
  leftOut,
  record,
  resumed,
}: Plan): Promise<number> {
  const outcomes = new Map(resumed);
  if (resumed.size > 0)
    console.log(`Resuming: ${resumed.size} files have passed with the same inputs. --fresh runs them again.`);
  const isStreamed = isVerbose && jobs.length === 1;
  // A file that resumes from its kept parts would look faster than it is.
  const isTimed = !isMatching && (record?.isCold ?? true);
  const runJob = async (job: Job): Promise<Outcome> => {
    const startMs = performance.now();
    const [output, succeeded] = await execute(job, isStreamed, record);
    const matchedNothing = isMatching && /Couldn.t find any matching tests/.test(output);
    const outcome = outcomeOf(output, succeeded || matchedNothing);
    outcomes.set(job.name, outcome);
    if (matchedNothing) return outcome;
    if (succeeded && isTimed) logTime(job.name, (performance.now() - startMs) / 1_000);
    if (isVerbose && !isStreamed) console.log(output);
    const progress = `[${outcomes.size}/${resumed.size + jobs.length}]`.padStart(9);
    const tests = outcome.passed + outcome.failed;
    const count =
      job.command[0] === 'npm' || job === PREPARE ? '' : `${tests} ${tests === 1 ? 'test' : 'tests'}, `;
    console.log(`${progress} ${succeeded ? 'ok  ' : 'FAIL'} ${job.name} (${count}${secondsSince(startMs)})`);
    if (!succeeded && !isVerbose) console.log(`${outcome.details}\n`);
    return outcome;
  };
  await schedule(jobs, capacity, (job) =>
    record === null || kindOf(job.name) === undefined ? runJob(job) : record.run(job.name, () => runJob(job)),
  );

  const sum = (field: 'passed' | 'failed' | 'skipped'): number =>
    [...outcomes.values()].reduce((total, outcome) => total + outcome[field], 0);
  const failures = [...outcomes].filter(([, { failed }]) => failed > 0).map(([name]) => name);
  const isEmpty = sum('passed') + sum('failed') === 0;
  // A viewer that keeps only the end of a long log must still show why a job failed.
  if (jobs.length > RECAP_JOBS_MIN && !isVerbose)
    for (const name of failures) console.log(`\n${name}:\n${outcomes.get(name)?.details}`);
  console.log(`\nFinished in ${secondsSince(0)}.`);
  if (isEmpty) console.log('No test matches.');
  if (leftOut > 0) console.log(`Left out ${leftOut} files that need root.`);
  if (sum('skipped') > 0) console.log(`Skipped ${sum('skipped')} tests.`);
  if (failures.length > 0) console.log(`Failed: ${failures.join('; ')}`);
  console.log(`${sum('passed')} passed, ${sum('failed')} failed`);
  return isEmpty || failures.length > 0 ? 1 : 0;
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.once(signal, () => {
    // On SIGINT ava stops its workers.
    for (const child of children) child.kill('SIGINT');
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
