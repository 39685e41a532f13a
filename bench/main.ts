// `npm run bench`: compares bramble and etcd in alternating rounds. This is not a test: slow results never fail it.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readOptions } from '../deploy/options.ts';
import { measureMemory } from './extras.ts';
import { measureFullRun } from './full.ts';
import { describeMachine, softwareVersions } from './machine.ts';
import { stopAll } from './processes.ts';
import { goalsText } from './report.ts';
import type { Results } from './results.ts';
import { measure } from './rounds.ts';
import { Run } from './run.ts';
import type { SystemUnderTest } from './systems.ts';
import { WORKLOADS } from './works.ts';
import { RESULTS, writeReport } from './write.ts';

const USAGE = `Usage: npm run bench                      the main workloads, in under two minutes
       npm run bench -- --full            everything, in about twenty minutes; writes bench/results
       npm run bench -- --report [FILE]   writes the report and plots from the saved results or FILE, without measuring

  --only TEXT     run only workloads whose id contains TEXT
  --seconds N     duration of each round of a workload
  --rounds N      rounds per workload; default 3
  --minutes N     start no measurement after N minutes; default 25
  --json FILE     write the results to FILE
  --no-etcd       measure only bramble
  --small         with --full: a smoke test of every measurement, in a few minutes
`;

const { values, positionals } = readOptions(USAGE, {
  allowPositionals: true,
  options: {
    full: { type: 'boolean', default: false },
    report: { type: 'boolean', default: false },
    json: { type: 'string' },
    seconds: { type: 'string' },
    rounds: { type: 'string', default: '3' },
    only: { type: 'string', default: '' },
    minutes: { type: 'string', default: '25' },
    small: { type: 'boolean', default: false },
    'no-etcd': { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false },
  },
});
const { full, small, only } = values;
if (values.help) {
  process.stdout.write(USAGE);
  process.exit(0);
}
if (values.report) {
  writeReport(JSON.parse(readFileSync(positionals[0] ?? RESULTS, 'utf8')) as Results);
  process.exit(0);
}
const seconds = Number(values.seconds ?? (full ? 3 : 1));
const rounds = Number(values.rounds);

const folder = mkdtempSync(join(tmpdir(), 'bramble-bench-'));
process.on('exit', () => {
  stopAll();
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
});
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => process.exit(130));

const results: Results = {
  machine: describeMachine(folder),
  versions: softwareVersions(),
  began: new Date().toISOString(),
  loadBefore: Number(readFileSync('/proc/loadavg', 'utf8').split(' ')[0]),
  seconds,
  rounds,
  tookSeconds: 0,
  notes: [],
  rows: [],
  curves: [],
  profiles: [],
};
const json = values.json ?? (full ? RESULTS : null);
const secondsMax = Number(values.minutes) * 60;
const run = new Run({ folder, results, json, secondsMax, withEtcd: !values['no-etcd'], only });
await run.prepare();
await run.row('memory-fresh', 'memory of a server that has just started', async () =>
  run.systems.map(measureMemory),
);

/** etcd's client for Node gets only one round: it is shown for information, and no goal compares with it. */
function withNodeClient(systems: readonly SystemUnderTest[]): (SystemUnderTest & { rounds: number })[] {
  const others = systems
    .filter(({ name }) => name !== 'bramble')
    .map((system) => ({ ...system, name: 'etcd (Node)' as const }));
  return [
    ...systems.map((system) => ({ ...system, rounds })),
    ...others.map((system) => ({ ...system, rounds: 1 })),
  ];
}

for (const { id, title, work, full: isFull = false } of WORKLOADS) {
  if (isFull && !full) continue;
  await run.row(id, title, async () => {
    const { figures: systems, failures } = await measure(withNodeClient(run.systems), work, seconds);
    for (const { system } of failures) await run.discardCluster(system.cluster);
    if (failures.length === 0) return systems;
    return {
      systems,
      failure: failures.map(({ system, error }) => `${system.name}: ${error.message}`).join('; '),
    };
  });
}

await run.row('memory', 'memory of a server after all of these requests', async () =>
  run.systems.map(measureMemory),
);
if (full) await measureFullRun(run, { seconds, rounds, small });
run.save();
process.stdout.write(`\n${goalsText(results)}`);
process.exit(0);
