// `npm run bench:log`: times an import, a read by time and a batched consumer through each path, beside NATS.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Client, connect } from '#core/index.ts';
import { readOptions } from '../../deploy/options.ts';
import { build, NATS } from '../baselines.ts';
import type { Cluster } from '../cluster.ts';
import { formatNumber } from '../format.ts';
import { describeMachine, softwareVersions } from '../machine.ts';
import { bridgeUnavailableReason, enterBridge, isInNamespaces, LOOPBACK } from '../network.ts';
import { randomText } from '../payloads.ts';
import { otherCpuSeconds } from '../process-tree.ts';
import { readUsage, stopAll } from '../processes.ts';
import { PAGE_FILE, replaceSection } from '../report.ts';
import { buildBinary, startSystem } from '../systems.ts';
import { CONSUMER_BATCH, type Job } from './job.ts';
import { PATHS, type Path, runJob } from './paths.ts';
import {
  fillLogs,
  QUERIES_HEADING,
  QUERY_PATHS,
  type QuerySample,
  queryRows,
  querySection,
} from './queries.ts';
import { LOG_HEADING, type LogRun, type LogSample, logSection } from './report.ts';

const USAGE = `Usage: npm run bench:log      imports, reads by time and batched consumers

  --queries       instead time reads by period, backwards, merged and as CSV
  --report        also write the figures into docs/internals/benchmarks.md
  --rounds N      default 3
  --lines N,…     default 10000,100000; from 4096 to 100000
                  with --queries: default 10000,1000000; up to 10000000
  --only PATH,…   of ${PATHS.join(', ')}
  --loopback      run the servers on loopback, even as root
`;

const LINE_BYTES = 100;

const { values } = readOptions(USAGE, {
  options: {
    report: { type: 'boolean', default: false },
    rounds: { type: 'string', default: '3' },
    queries: { type: 'boolean', default: false },
    lines: { type: 'string' },
    only: { type: 'string' },
    loopback: { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false },
  },
});
const rounds = Number(values.rounds);
const sizes = (values.lines ?? (values.queries ? '10000,1000000' : '10000,100000')).split(',').map(Number);
const offered: readonly Path[] = values.queries ? QUERY_PATHS : PATHS;
const wanted = values.only?.split(',') ?? offered;
const isValid =
  Number.isInteger(rounds) &&
  rounds > 0 &&
  sizes.every(
    (lines) => Number.isInteger(lines) && lines >= 4_096 && lines <= (values.queries ? 1e7 : 1e5),
  ) &&
  wanted.every((name) => offered.some((path) => path === name));
if (values.help || !isValid) {
  (values.help ? process.stdout : process.stderr).write(USAGE);
  process.exit(values.help ? 0 : 2);
}

// The namespaces have no route to Go's modules, so everything is built before they are entered.
const natsProblem = wanted.includes('NATS') ? build(NATS) : null;
if (natsProblem !== null && !isInNamespaces()) process.stdout.write(`Skipping NATS: ${natsProblem}\n`);
const paths = PATHS.filter((path) => wanted.includes(path) && (path !== 'NATS' || natsProblem === null));
if (values.report && paths.length < offered.length) {
  process.stderr.write(`Cannot write the report: it needs all of ${offered.join(', ')}\n`);
  process.exit(2);
}
const binary = await buildBinary();
const network = values.loopback || bridgeUnavailableReason() !== null ? LOOPBACK : enterBridge();
const folder = mkdtempSync(join(tmpdir(), 'bramble-bench-'));
process.on('exit', () => {
  stopAll();
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => process.exit(130));

const bramble = await startSystem('bramble', join(folder, 'bramble'), { binary, network });
const nats = paths.includes('NATS') ? await startSystem('NATS', join(folder, 'nats'), { network }) : null;
const gateway = await bramble.gatewayAddress();
const { servers, keyFile } = bramble.target;
const client = await connect({ servers, keyFile: keyFile as string });

function writeLines(lines: number): string {
  const file = join(folder, `${lines}.txt`);
  const text = randomText(8_000_000);
  const lineAt = (at: number): string => `${text.slice(at * 79, at * 79 + LINE_BYTES - 1)}\n`;
  writeFileSync(file, Array.from({ length: lines }, (_, at) => lineAt(at)).join(''));
  return file;
}

/** The period from the first quarter of a log to its third, and how many records it has. */
async function middleHalf(client: Client, log: string) {
  const times: number[] = [];
  for await (const { time } of client.tail(log)) times.push(Number(time));
  const [since = 0, until = 0] = [1, 3].map((quarters) => times[Math.floor((quarters * times.length) / 4)]);
  const count = times.filter((time) => since <= time && time < until).length;
  return { since: new Date(since).toISOString(), until: new Date(until).toISOString(), count };
}

const serverCpuSeconds = ({ members }: Cluster): number =>
  members.reduce((sum, member) => sum + readUsage(member).cpuSeconds, 0);

/** Imports a new log through one path, and then reads and consumes it. */
async function measure(path: Path, lines: number, round: number): Promise<LogSample[]> {
  const cluster = path === 'NATS' ? (nats as Cluster) : bramble;
  const log = `${path}-${lines}-${round}`;
  const base = { log, lines, file: writeLines(lines), batch: CONSUMER_BATCH, gateway, servers, keyFile };
  const samples: LogSample[] = [];
  const run = async (type: Job['type'], expected: number | null, period = { since: '', until: '' }) => {
    const cpuBefore = serverCpuSeconds(cluster);
    const { records, seconds } = await runJob(path, cluster, { ...base, ...period, type, consumer: type });
    if (records !== (expected ?? records))
      throw new Error(`${type} by ${path}: ${records} records, not ${expected}`);
    const cpuMicroseconds = (1e6 * (serverCpuSeconds(cluster) - cpuBefore)) / records;
    process.stdout.write(
      `${log} ${type}: ${formatNumber(records / seconds)} records/s, and ${formatNumber(cpuMicroseconds)} µs of the servers' CPU for each\n`,
    );
    samples.push({ type, lines, path, perSecond: records / seconds });
  };
  if (path !== 'NATS') await client.logs.create(log);
  await run('import', lines);
  const period = path === 'NATS' ? undefined : await middleHalf(client, log);
  await run('read', period?.count ?? null, period);
  await run('consume', lines);
  if (path === 'library') await run('consume-singly', null);
  if (path !== 'NATS') await client.logs.delete(log);
  return samples;
}

/** Fills two logs, and runs each query through each path. Round 0 warms up the servers and the gateway. */
async function measureQueries(lines: number): Promise<QuerySample[]> {
  const base = {
    type: 'query',
    lines,
    file: '',
    since: '',
    until: '',
    consumer: '',
    batch: 0,
    gateway,
    servers,
    keyFile,
  } as const;
  const samples: QuerySample[] = [];
  await fillLogs(client, lines);
  for (const { title, query, expected, paths: offering = paths } of queryRows(lines)) {
    for (const path of paths.filter((each) => offering.includes(each))) {
      for (let round = expected < 100_000 ? 0 : 1; round <= rounds; round++) {
        const { records, seconds } = await runJob(path, bramble, {
          ...base,
          log: query.logs[0] as string,
          query,
        });
        if (records !== expected) throw new Error(`${title} by ${path}: ${records} records, not ${expected}`);
        if (round > 0) samples.push({ title, lines, path, ms: 1_000 * seconds });
      }
      process.stdout.write(
        `${lines} records, ${title}, ${path}: ${formatNumber(samples.at(-1)?.ms ?? 0)} ms\n`,
      );
    }
  }
  for (const log of ['ordered', 'interleaved']) await client.logs.delete(log);
  return samples;
}

/** Returns a function that describes the run since this call. */
function beginRun(): () => LogRun {
  const [startedAt, otherCpuBefore] = [performance.now(), otherCpuSeconds()];
  return () => ({
    machine: describeMachine(folder),
    versions: softwareVersions(),
    network: network.name,
    rounds,
    otherCpuPercent: Math.max(
      0,
      (1e5 * (otherCpuSeconds() - otherCpuBefore)) / (performance.now() - startedAt),
    ),
  });
}

async function runQueries(): Promise<string> {
  const endRun = beginRun();
  const samples: QuerySample[] = [];
  for (const lines of sizes) samples.push(...(await measureQueries(lines)));
  return querySection(endRun(), samples);
}

async function runImports(): Promise<string> {
  // Round 0 warms up the servers and the gateway.
  for (const path of paths) await measure(path, (path === 'library' ? Math.max : Math.min)(...sizes), 0);
  const endRun = beginRun();
  const samples: LogSample[] = [];
  for (let round = 1; round <= rounds; round++)
    for (const lines of sizes) for (const path of paths) samples.push(...(await measure(path, lines, round)));
  return logSection({ ...endRun(), samples });
}

const section = await (values.queries ? runQueries() : runImports());
const heading = values.queries ? QUERIES_HEADING : LOG_HEADING;
process.stdout.write(`\n${section}\n`);
if (values.report)
  writeFileSync(PAGE_FILE, replaceSection(readFileSync(PAGE_FILE, 'utf8'), heading, section));
process.exit(0);
