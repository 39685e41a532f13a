/**
 * `npm run sim` runs the production servers and clients under simulated faults, one seed at a time. It is a development
 * tool, so it is a separate program and not part of the released binary.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import process from 'node:process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { findCommit } from '../../cli/commands/version.ts';
import { DURATION_FORM, parseDuration } from '../../host/parsing/durations.ts';
import { SCRIPT_NAMES } from '../liveness/simulation.ts';
import { LOAD_SCRIPT_NAMES } from '../load/simulation.ts';
import type { Run } from '../runner.ts';
import { SCENARIO_NAMES } from '../scenarios/names.ts';
import { EPISODE_NAMES } from '../services/simulation.ts';
import { playgroundUrl } from './playground.ts';
import { type SeedReport, Summary, toReport } from './report.ts';
import { runApiSeed, runLivenessSeed, runLoadSeed, runSeed, runServicesSeed } from './run-seed.ts';
import { shrink } from './shrink.ts';

const HELP = `Usage: npm run sim -- [--seeds N | --for 3m] [--seed S] [--jobs J] [--json] [--no-shrink] [--api | --recipes | --liveness | --load | --services]

Runs four or six servers and several clients on a simulated network, disk and clock, and injects faults drawn from the
seed. Checks Raft's invariants after every event and the linearizability of the clients' history at the end.

  --seeds N      number of consecutive seeds (default: 1 with --seed, otherwise 100)
  --for TIME     run seeds until this time has elapsed
  --seed S       first seed (default: derived from the commit, so that each commit tests different seeds)
  --faults 2,5   inject only these faults of the seed's schedule, as printed for a shrunk failure
  --releases     only kill, pause and partition leaders that have acknowledged a release but not yet written it
  --api          run the API simulation: random library calls with all options, sizes and cluster versions, on full
                 disks and across restores, checked against a reference model
  --recipes      run elections, consumers, queues and periodic jobs; the same as --scenario recipes
  --scenario A,B give every seed these scenarios; by default, each seed draws its own
  --liveness     require progress while faults last: slow links and disks, a failed minority, frequent leader changes
  --load         raise the load past what slow servers or links can carry, and lower it again; require steady
                 throughput, no lost lock and no leader change. A single seed also prints its measurements
  --services     run the life cycle of a service with a folder; require one copy at a time, and no unreported loss
  --jobs J       number of parallel processes (default: 1)
  --json         print one JSON object per seed
  --log          print server logs and injected faults to stderr
  --no-shrink    do not minimize the fault schedule of a failing seed

Scenarios: ${SCENARIO_NAMES.join(', ')}
Scenarios of --liveness: ${SCRIPT_NAMES.join(', ')}
Scenarios of --load: ${LOAD_SCRIPT_NAMES.join(', ')}
Scenarios of --services: ${EPISODE_NAMES.join(', ')}, or groups, which draws only groups
mixed-releases runs servers of the previous release from git history, with upgrades and rollbacks as faults. With --load,
it gives that release the followers and a quarter of the clients; servers=X.Y.Z and clients=X.Y.Z give it all of them.
With --api, it gives it all servers, and the clients append concurrently.

Exit code: 0 if at least one seed ran and none found a violation, otherwise 1.
`;

type Flags = ReturnType<typeof parse>;

const scenariosOf = ({ scenario = [], recipes }: Flags): string[] => [
  ...scenario.flatMap((names) => names.split(',')),
  ...(recipes ? ['recipes'] : []),
];

const scenarioFlags = (flags: Flags): string[] => scenariosOf(flags).flatMap((name) => ['--scenario', name]);

async function reportSeed(seed: number, flags: Flags, faults: readonly number[] | null): Promise<SeedReport> {
  const scenarios = scenariosOf(flags);
  const log = flags.log ? { log: (line: string) => void process.stderr.write(`${line}\n`) } : {};
  const options = { ...log, scenarios };
  const report = (run: Run, ...replay: string[]) =>
    toReport(run, [...scenarioFlags(flags), ...replay].join(' '));
  if (flags.liveness) return report(await runLivenessSeed(seed, options), '--liveness');
  if (flags.load) return report(await runLoadSeed(seed, options), '--load');
  if (flags.services) return report(await runServicesSeed(seed, options), '--services');
  if (flags.api) return report(await runApiSeed(seed, options), '--api');
  if (flags.releases) return report(await runSeed(seed, { ...options, releasesOnly: true }), '--releases');
  const run = await runSeed(seed, { ...options, faults });
  if (faults !== null) return report(run, faultsFlag(faults));
  if (run.failure === null || flags['no-shrink']) return report(run);
  const shrunk = await shrink(run, (subset) => runSeed(seed, { scenarios, faults: subset }));
  return report(shrunk.run, faultsFlag(shrunk.faults));
}

const faultsFlag = (faults: readonly number[]): string => `--faults ${faults.join(',') || 'none'}`;

/** Runs seeds in a child process, which prints one report per line. */
async function runInChild(args: readonly string[], onReport: (report: SeedReport) => void): Promise<void> {
  const child = spawn(process.execPath, [...process.execArgv, fileURLToPath(import.meta.url), ...args], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const closed = once(child, 'close');
  for await (const line of createInterface({ input: child.stdout })) onReport(JSON.parse(line));
  const [code] = (await closed) as [number | null];
  if (code !== 0 && code !== 1) throw new Error(`a simulator process exited with code ${code}`);
}

/** Returns the first seed for this commit, from the commit's first 32 bits. Each commit has a thousand seeds. */
function seedOfCommit(): number {
  const commit = findCommit(fileURLToPath(new URL('.', import.meta.url)));
  return 1_000 * (Number.parseInt(commit.slice(0, 8), 16) || 1);
}

function parse() {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string' },
      for: { type: 'string' },
      seed: { type: 'string' },
      faults: { type: 'string' },
      scenario: { type: 'string', multiple: true },
      jobs: { type: 'string' },
      json: { type: 'boolean' },
      'no-shrink': { type: 'boolean' },
      releases: { type: 'boolean' },
      recipes: { type: 'boolean' },
      liveness: { type: 'boolean' },
      load: { type: 'boolean' },
      services: { type: 'boolean' },
      api: { type: 'boolean' },
      log: { type: 'boolean' },
      help: { type: 'boolean', short: 'h' },
      step: { type: 'string' },
    },
  });
  return values;
}

function parseInteger(text: string, name: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new Error(`--${name} is ${text}, not a whole number`);
}

function duration(text: string): number {
  const durationMs = parseDuration(text);
  if (durationMs === null) throw new Error(`--for is ${text}, not ${DURATION_FORM}`);
  return durationMs;
}

async function main(): Promise<number> {
  const values = parse();
  if (values.help === true) {
    process.stdout.write(HELP);
    return 0;
  }
  const startedAt = performance.now();
  if (values.api && scenariosOf(values).some((name) => name !== 'mixed-releases'))
    throw new Error('--api has no scenarios but mixed-releases');
  const first = values.seed === undefined ? seedOfCommit() : parseInteger(values.seed, 'seed');
  const forMs = values.for === undefined ? null : duration(values.for);
  const defaultCount = forMs !== null ? Number.POSITIVE_INFINITY : values.seed === undefined ? 100 : 1;
  const count = values.seeds === undefined ? defaultCount : parseInteger(values.seeds, 'seeds');
  const jobs = Math.max(1, Math.min(parseInteger(values.jobs ?? '1', 'jobs'), count));
  const faults =
    values.faults === undefined
      ? null
      : values.faults === 'none'
        ? []
        : values.faults.split(',').map((each) => parseInteger(each, 'faults'));
  const untilMs = forMs === null ? Number.POSITIVE_INFINITY : startedAt + forMs;
  const summary = new Summary({
    hasMinimums: !values.releases && !values.api && !values.liveness && !values.load && !values.services,
  });
  const printReport = (report: SeedReport): void => {
    summary.add(report);
    if (values.json === true) process.stdout.write(`${JSON.stringify(report)}\n`);
    else if (report.failure !== null)
      process.stdout.write(
        `seed ${report.seed} FAILED ${report.failure}\n  replay: ${report.replay}\n${watchLine(report)}`,
      );
    else if (count === 1) process.stdout.write(`${details(report)}\n`);
    if (count === 1 && values.json !== true)
      for (const line of report.measured ?? []) process.stdout.write(`  ${line}\n`);
  };
  const step = values.step === undefined ? 1 : parseInteger(values.step, 'step');
  if (jobs === 1) {
    for (let number = 0; number < count && performance.now() < untilMs; number += step)
      printReport(await reportSeed(first + number, values, faults));
  } else {
    const switches = (['no-shrink', 'releases', 'api', 'liveness', 'load', 'services'] as const).filter(
      (name) => values[name],
    );
    const sharedArgs = ['--json', '--step', String(jobs), ...switches.map((name) => `--${name}`)];
    sharedArgs.push(...scenarioFlags(values));
    if (values.for !== undefined) sharedArgs.push('--for', values.for);
    await Promise.all(
      Array.from({ length: jobs }, (_, job) => {
        const seeds = count === Number.POSITIVE_INFINITY ? [] : ['--seeds', String(count - job)];
        return runInChild([...sharedArgs, ...seeds, '--seed', String(first + job)], printReport);
      }),
    );
  }
  if (values.json !== true) {
    process.stdout.write(`${summary.lines(performance.now() - startedAt).join('\n')}\n`);
    process.stdout.write(`from seed ${first}\n`);
  }
  return summary.passed ? 0 : 1;
}

/** Formats the playground URL that replays a failing run event by event. */
function watchLine({ seed, replay }: SeedReport): string {
  if (/ --(releases|api|liveness|load|services|scenario)\b/.test(replay ?? '')) return '';
  const faults = / --faults (\S+)$/.exec(replay ?? '')?.[1] ?? null;
  const address = playgroundUrl(seed, faults);
  return address === null ? '' : `  watch:  ${address}\n`;
}

function details(report: SeedReport): string {
  return `seed ${report.seed}: trace ${report.trace}, ${report.events} events, ${report.unknown} unknown outcomes`;
}

// If the reader closes the pipe (| head), the program ends quietly.
process.stdout.on('error', () => process.exit());

main().then(
  (code) => {
    process.exitCode = code;
  },
  (error: unknown) => {
    process.stderr.write(`${(error as Error).message}\n`);
    process.exitCode = 2;
  },
);
