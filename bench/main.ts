// `npm run bench`: compares bramble with etcd and NATS in alternating rounds. This is not a test: slow results never fail it.

import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { readOptions } from '../deploy/options.ts';
import { allocationTable } from './allocations.ts';
import { type Baseline, build, ETCD, NATS } from './baselines.ts';
import { describeMachine, softwareVersions } from './machine.ts';
import { bridgeUnavailableReason, enterBridge, isInNamespaces, LOOPBACK } from './network.ts';
import { stopAll } from './processes.ts';
import { describeConditions, RESULTS_FILE, storeRows, writeReport } from './report.ts';
import type { Results, SystemName } from './results.ts';
import { Run } from './run.ts';
import { comparisonSuite, headlineSuite, idleSuite, WITHOUT_TLS } from './suites.ts';
import { buildBinary } from './systems.ts';
import { comparisonTable } from './table.ts';

const USAGE = `Usage: npm run bench                      the headline workloads, in about three minutes
       npm run bench -- --comparison      the manual's whole table, in about an hour
       npm run bench -- --full            the same
       npm run bench -- --report [FILE]   write saved results into the manual and the README, without measuring
       npm run bench -- --merge FILE      store the rows of a partial run, marked as a run of their own, and then --report
       npm run bench -- --allocations [REVISION…]
                                          only the bytes that an operation allocates, beside the previous release or REVISIONs

  --only TEXT,…   measure only the rows whose id contains a TEXT
  --seconds N     the duration of a round; default 2, or 1 for the headline workloads alone
  --rounds N      default 5, or 3 for the headline workloads alone
  --minutes N     start no row after N minutes; default 70
  --json FILE     write the results to FILE
  --no-etcd       measure only bramble
  --no-nats       measure only bramble and etcd
  --loopback      run the servers on loopback, even as root
  --small         a smoke test: small sizes, and one short round

As root, each server runs in a network namespace of its own, on a bridge with an MTU of 1,500. Otherwise, all run on loopback.
The results are saved after every row: in bench/results/full.json for the whole table on the bridge, otherwise in .artifacts/bench.json.
`;

const { values, positionals } = readOptions(USAGE, {
  allowPositionals: true,
  options: {
    comparison: { type: 'boolean', default: false },
    full: { type: 'boolean', default: false },
    report: { type: 'boolean', default: false },
    allocations: { type: 'boolean', default: false },
    merge: { type: 'string' },
    json: { type: 'string' },
    seconds: { type: 'string' },
    rounds: { type: 'string' },
    only: { type: 'string', default: '' },
    minutes: { type: 'string' },
    small: { type: 'boolean', default: false },
    'no-etcd': { type: 'boolean', default: false },
    'no-nats': { type: 'boolean', default: false },
    loopback: { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false },
  },
});
const { full, small, only } = values;
const isComparison = values.comparison || full;

function fail(message: string): never {
  process.stderr.write(`${message}\n`);
  process.exit(2);
}

function positive(flag: 'seconds' | 'rounds' | 'minutes', fallback: number): number {
  const value = Number(values[flag] ?? fallback);
  return value > 0 && Number.isFinite(value) ? value : fail(`--${flag} must be a positive number`);
}

function printAllocations(revisions: readonly string[]): boolean {
  try {
    process.stdout.write(`${allocationTable(revisions)}\n`);
    return true;
  } catch (error) {
    process.stderr.write(`Cannot compare the allocations: ${(error as Error).message}\n`);
    return false;
  }
}

if (values.help) {
  process.stdout.write(USAGE);
  process.exit(0);
}
if (values.merge !== undefined) {
  try {
    storeRows(values.merge);
  } catch (error) {
    fail(`Cannot merge ${values.merge}: ${(error as Error).message}`);
  }
}
if (values.report || values.merge !== undefined) {
  const file = positionals[0] ?? RESULTS_FILE;
  if (!existsSync(file)) fail(`Cannot read ${file}: no such file`);
  process.stdout.write(writeReport(file));
  process.exit(0);
}
if (values.allocations)
  process.exit(printAllocations(positionals.length > 0 ? positionals : [PREVIOUS_RELEASE.version]) ? 0 : 2);
const defaults = small
  ? { seconds: 0.25, rounds: 1 }
  : isComparison
    ? { seconds: 2, rounds: 5 }
    : { seconds: 1, rounds: 3 };
const seconds = positive('seconds', defaults.seconds);
const rounds = Math.ceil(positive('rounds', defaults.rounds));
const secondsMax = 60 * positive('minutes', 70);
const [loadAverage = 0] = loadavg();

/** The namespaces have no route to Go's modules, so everything is built before they are entered, and found built there. */
function announce(text: string): void {
  if (!isInNamespaces()) process.stdout.write(`${text}\n`);
}

function isBuilt(name: string, baseline: Baseline, flag: string | null): boolean {
  const unavailableReason = flag ?? build(baseline);
  if (unavailableReason !== null) announce(`Skipping ${name}: ${unavailableReason}`);
  return unavailableReason === null;
}

announce('Building the programs. The first builds of etcd and NATS take minutes.');
const onlyBramble = values['no-etcd'] ? '--no-etcd' : null;
const isOnlyQueue = only.split(',').every((part) => part.startsWith('work-'));
const hasEtcd = isBuilt('etcd', ETCD, isOnlyQueue ? 'it has no work queue' : onlyBramble);
const hasNats = isBuilt('NATS', NATS, values['no-nats'] ? '--no-nats' : onlyBramble);
const systems: SystemName[] = ['bramble'];
if (hasEtcd) systems.push('etcd', 'etcd with TLS');
if (hasNats) systems.push('NATS');
const binary = await buildBinary();
const loopbackReason = values.loopback ? '--loopback' : bridgeUnavailableReason();
const loopbackNote = `The servers run on loopback (${loopbackReason}), whose large datagrams flatter bramble's figures for large records.`;
if (loopbackReason !== null) announce(loopbackNote);
const network = loopbackReason === null ? enterBridge() : LOOPBACK;

const folder = mkdtempSync(join(tmpdir(), 'bramble-bench-'));
process.on('exit', () => {
  stopAll();
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => process.exit(130));

const results: Results = {
  machine: describeMachine(folder),
  versions: softwareVersions(),
  network: network.name,
  startedAt: new Date().toISOString(),
  loadAverage,
  seconds,
  rounds,
  ciphers: [],
  elapsedSeconds: 0,
  rows: [],
};
const isWholeTable = isComparison && hasEtcd && network !== LOOPBACK && !small && only === '';
const resultsFile =
  values.json ??
  (isWholeTable ? RESULTS_FILE : fileURLToPath(new URL('../.artifacts/bench.json', import.meta.url)));
const run = new Run({
  folder,
  binary,
  results,
  resultsFile,
  secondsMax,
  systems,
  network,
  only: only.split(','),
  small,
});
const idleRun = new Run({ ...run.options, folder: join(folder, 'idle') });
const hasIdleRows = only === '' ? isComparison : run.options.only.some((part) => part.startsWith('idle'));
if (hasIdleRows) await idleRun.startClusters(WITHOUT_TLS);
await headlineSuite(run);
// --only may name any row of the table.
if (isComparison || only !== '') {
  await comparisonSuite(run);
  await idleSuite(idleRun);
}
if (results.rows.length === 0) fail(`No row's id contains ${only}`);
process.stdout.write(
  `\n${comparisonTable(results)}\n\n${describeConditions(results)}\nCipher: ${results.ciphers.join(', ') || 'not recorded'}\nResults: ${resultsFile}\n`,
);
if (only === '') printAllocations([PREVIOUS_RELEASE.version]);
process.exit(0);
