// What a folder that follows its service costs: bytes and pause for a small change, time for a restore, memory for a
// save, writes to the disk, the cost of many small files, and the outage of `bramble move`. It runs the real commands
// against three local servers, on Linux, in a few minutes.
//
//     node_modules/.bin/node bench/folder.ts [small] [large] [database] [many] [move]
//
// BRAMBLE_BENCH_ENTRY names the entry file of another release, to measure that instead. BRAMBLE_BENCH_BASE names one
// to measure as well, afterwards.

import { type ChildProcess, execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '#core/index.ts';
import { headKey } from '#service-manager/records/folders.ts';
import { randomFreePorts } from '../lab/local/ports.ts';
import { localServers, serverArguments } from '../lab/local/servers.ts';
import { readProcesses, totalCpuSeconds, treeOf } from './process-tree.ts';
import { nextLine, readUsage, start, stderrTail, stop, stopAll, withTimeout } from './processes.ts';
import { median } from './results.ts';

const ENTRY = process.env.BRAMBLE_BENCH_ENTRY ?? join(import.meta.dirname, '../bin/main.js');
const { BRAMBLE_BENCH_BASE: BASE, ...ENVIRONMENT } = process.env;
const MOVES = 3;
const SAVES = 20;
const SAVES_PER_DAY = 86_400 / 5;
/** Prints a line when it starts, and for each line of input the longest time since the last in which it did not run. */
const SERVICE = `let last = performance.now(), longest = 0;
  setInterval(() => { const now = performance.now(); longest = Math.max(longest, now - last); last = now; }, 1);
  process.stdin.on('data', () => { console.log(longest); longest = 0; });
  console.log('started');`;
/** Changes 4 KiB of a file when it is stopped, so that each move has a final save. */
const writerOf = (file: string): string => `process.once('SIGTERM', () => {
    console.log('stopped');
    fs.writeFileSync(${JSON.stringify(file)}, require('node:crypto').randomBytes(4096), { flag: 'r+' });
    process.exit();
  });
  setInterval(() => {}, 60000);
  console.log('started');`;

const root = fs.mkdtempSync(join(tmpdir(), 'bramble-folder-'));
const bramble = (...args: string[]): ChildProcess =>
  start({ command: process.execPath, args: [ENTRY, ...args] });
process.on('exit', () => {
  stopAll();
  fs.rmSync(root, { recursive: true, force: true, maxRetries: 5 });
});
process.on('SIGINT', () => process.exit(130));

async function run(...args: string[]): Promise<void> {
  const child = bramble(...args);
  if ((await new Promise((resolve) => child.on('close', resolve))) !== 0) throw new Error(stderrTail(child));
}

const keyFile = join(root, 'key');
await run('key', 'new', keyFile);
const servers = localServers(root, await randomFreePorts(3));
const serverProcesses = servers.map((server) =>
  bramble(...serverArguments(server, servers), '--key-file', keyFile),
);
const addresses = servers.map(({ address }) => address);
const client = await connect({ servers: addresses, keyFile, timeoutMs: 30_000 });

async function newFolder(name: string, files: Readonly<Record<string, number>> | null): Promise<string> {
  const path = fs.mkdtempSync(join(root, name));
  for (const [file, bytes] of Object.entries(files ?? {}))
    fs.writeFileSync(join(path, file), randomBytes(bytes));
  if (files !== null) await run('folder', 'init', name, path);
  return path;
}

function elect(name: string, folder: string | null, interval = '200ms', service = SERVICE): ChildProcess {
  const flags = folder === null ? [] : ['--folder', folder, '--save-interval', interval];
  const connection = ['--servers', addresses.join(), '--key-file', keyFile];
  return bramble(
    'elect',
    name,
    '--ttl',
    '30s',
    ...flags,
    ...connection,
    '--',
    process.execPath,
    '-e',
    service,
  );
}

const until = (description: string, holds: () => Promise<boolean>): Promise<void> =>
  withTimeout(
    60,
    description,
    (async () => {
      while (!(await holds())) await sleep(20);
    })(),
  );

async function saveAfter(name: string, change: () => void): Promise<void> {
  const revision = async () => (await client.kv.get(headKey(name)))?.revision;
  const before = await revision();
  change();
  await until('a save', async () => (await revision()) !== before);
}

function overwrite(path: string, at: number, data: Buffer): void {
  const file = fs.openSync(path, 'r+');
  fs.writeSync(file, data, 0, data.length, at);
  fs.closeSync(file);
}

function watcherOf({ pid }: ChildProcess): { pid: number } {
  const isWatcher = (each: number): boolean =>
    fs.readFileSync(`/proc/${each}/cmdline`, 'utf8').includes('__watch');
  return readProcesses().find((each) => each.parent === pid && isWatcher(each.pid)) as { pid: number };
}

function report(label: string, value: number, unit: string, goal?: number): void {
  const verdict = goal === undefined ? '' : ` (goal: under ${goal}; ${value < goal ? 'met' : 'MISSED'})`;
  console.log(`${label}: ${value.toFixed(1)} ${unit}${verdict}`);
}

async function longestPauseMs(holder: ChildProcess): Promise<number> {
  holder.stdin?.write('\n');
  return Number(await nextLine(holder, 'the service'));
}

async function smallChanges(): Promise<void> {
  const folder = await newFolder('small', { data: 10e6 });
  const holder = elect('small', folder);
  await nextLine(holder, 'the service');
  const appended = async () => (await client.logs.list()).reduce((sum, { bytes }) => sum + bytes, 0);
  const written = () => serverProcesses.reduce((sum, each) => sum + readUsage(each).writtenBytes, 0) / 3;
  await sleep(2_000);
  await longestPauseMs(holder);
  const watcher = watcherOf(holder);
  const before = { appended: await appended(), server: written(), holder: readUsage(watcher).writtenBytes };
  for (let save = 0; save < SAVES; save++)
    await saveAfter('small', () => overwrite(join(folder, 'data'), save * 409_600, randomBytes(4_096)));
  report(
    '4 KiB changed in 10 MB, appended',
    ((await appended()) - before.appended) / SAVES / 1_024,
    'KiB',
    32,
  );
  report(`longest pause in ${SAVES} such saves`, await longestPauseMs(holder), 'ms', 100);
  const perDay = (bytes: number): number => ((bytes / SAVES) * SAVES_PER_DAY) / 1e6;
  report('with one such save every 5 s, each server writes', perDay(written() - before.server), 'MB a day');
  report('and the holder', perDay(readUsage(watcher).writtenBytes - before.holder), 'MB a day');
  await stop(holder, 'SIGTERM');
}

/** From the signal that stops the holder to the start of the service on the standby. */
async function move(name: string, holder: ChildProcess, folder: string | null, interval?: string) {
  const standby = elect(name, folder, interval);
  await until('a standby', async () => (await client.locks.find(name))?.waiters.length === 1);
  const startedAt = performance.now();
  await Promise.all([stop(holder, 'SIGTERM'), nextLine(standby, 'the standby')]);
  return { standby, tookMs: performance.now() - startedAt };
}

/** The CPU time of the process that saves, and how far its resident memory rises. */
async function costOf(
  holder: ChildProcess,
  work: () => Promise<void>,
): Promise<{ cpuMs: number; addedBytes: number }> {
  const { pid } = watcherOf(holder);
  const before = readUsage({ pid });
  fs.writeFileSync(`/proc/${pid}/clear_refs`, '5');
  await work();
  const peakBytes =
    Number(/^VmHWM:\s+(\d+)/m.exec(fs.readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1_024;
  return {
    cpuMs: (readUsage({ pid }).cpuSeconds - before.cpuSeconds) * 1_000,
    addedBytes: peakBytes - before.residentBytes,
  };
}

async function largeDatabase(): Promise<void> {
  const folder = await newFolder('database', { data: 0 });
  // Zeros cost as much to read and to hash as any other content, and shorten the first save.
  fs.writeFileSync(join(folder, 'data'), Buffer.alloc(120 * 2 ** 20));
  const holder = elect('database', folder, '2s');
  // Each line that is read adds listeners.
  holder.stdout?.setMaxListeners(0);
  await nextLine(holder, 'the service');
  await sleep(9_000);
  const pausesMs: number[] = [];
  const { cpuMs, addedBytes } = await costOf(holder, async () => {
    for (let save = 0; save < 9; save++) {
      await longestPauseMs(holder);
      await saveAfter('database', () => overwrite(join(folder, 'data'), save * 2 ** 23, randomBytes(4_096)));
      pausesMs.push(await longestPauseMs(holder));
    }
  });
  report('4 KiB changed in a file of 120 MiB, CPU time of a save', cpuMs / pausesMs.length, 'ms');
  report('such saves add to the memory', addedBytes / 2 ** 20, 'MiB');
  report('their median pause', median(pausesMs), 'ms');
  await stop(holder, 'SIGTERM');
}

async function restoreAndMemory(): Promise<void> {
  const plain = elect('plain', null);
  await nextLine(plain, 'the service');
  const baseline = await move('plain', plain, null);
  await stop(baseline.standby, 'SIGTERM');
  const files = Object.fromEntries(['a', 'b', 'c', 'd', 'e'].map((file) => [file, 10e6]));
  const first = elect('large', await newFolder('large', files));
  await nextLine(first, 'the service');
  const folder = await newFolder('large', null);
  const { standby, tookMs } = await move('large', first, folder);
  report('50 MB add to a planned move, with the final save', (tookMs - baseline.tookMs) / 1_000, 's', 5);
  // By then, the watcher has collected the garbage of the restore.
  await sleep(9_000);
  const { addedBytes } = await costOf(standby, () =>
    saveAfter('large', () => overwrite(join(folder, 'a'), 0, randomBytes(10e6))),
  );
  report('saving 10 MB that have changed, of 50 MB, adds to the memory', addedBytes / 1e6, 'MB');
  await stop(standby, 'SIGTERM');
}

/** Like Node-RED's folder with its node_modules: 16,000 entries in 85 MiB. */
async function newFolderOfMany(name: string): Promise<string> {
  const folder = await newFolder(name, { flows: 4_096 });
  for (let index = 0; index < 2_000; index++) {
    const path = join(folder, `node_modules/package${index >> 2}`, index % 4 === 0 ? '' : `lib${index % 4}`);
    fs.mkdirSync(path, { recursive: true });
    for (let file = 0; file < 7; file++)
      fs.writeFileSync(join(path, `${file}.js`), randomBytes(1_061).toString('hex').repeat(3));
  }
  return folder;
}

async function manyFiles(): Promise<void> {
  const folder = await newFolderOfMany('many');
  const holder = elect('many', folder, '5s');
  await nextLine(holder, 'the service');
  await sleep(7_000);
  const cpuSeconds = (): number => readUsage(watcherOf(holder)).cpuSeconds;
  const before = cpuSeconds();
  await sleep(30_000);
  report('16,000 entries in 85 MiB, idle', ((cpuSeconds() - before) / 30) * 100, '% of a core');
  const touch = (path: string) => saveAfter('many', () => overwrite(join(path, 'flows'), 0, randomBytes(8)));
  await longestPauseMs(holder);
  const pausesMs: number[] = [];
  while (pausesMs.length < 3) pausesMs.push(await touch(folder).then(() => longestPauseMs(holder)));
  report('the median pause after one of them has changed', median(pausesMs), 'ms');
  const other = await newFolder('many', null);
  const there = await move('many', holder, other, '5s');
  report('their move to an empty node', there.tookMs / 1_000, 's');
  await touch(other);
  const back = await move('many', there.standby, folder, '5s');
  report('and back', back.tookMs / 1_000, 's');
  await stop(back.standby, 'SIGTERM');
}

/** From the service's stop to its start on the other node. The CPU time is that of both nodes and the servers. */
async function outageOfMove(label: string, name: string, first: string, file: string): Promise<void> {
  const second = await newFolder(name, null);
  const startOn = (folder: string) => elect(name, folder, '5s', writerOf(join(folder, file)));
  let holder = startOn(first);
  await nextLine(holder, 'the service', 300);
  let standby = startOn(second);
  const readTimes = () => {
    const processes = readProcesses();
    const trees = [holder, standby, ...serverProcesses].flatMap(({ pid }) => treeOf(pid, processes));
    return { wall: performance.now() / 1_000, cpu: totalCpuSeconds(trees) };
  };
  const seconds: Record<string, number>[] = [];
  for (; seconds.length < MOVES; [holder, standby] = [standby, holder]) {
    await until('a standby', async () => (await client.locks.find(name))?.waiters.length === 1);
    const began = readTimes();
    const [stopped, started, ended] = await Promise.all([
      nextLine(holder, 'the holder', 300).then(readTimes),
      nextLine(standby, 'the standby', 300).then(readTimes),
      run('move', name, '--servers', addresses.join(), '--key-file', keyFile).then(readTimes),
    ]);
    execFileSync('diff', ['-rq', '-x', '.bramble', first, second]);
    seconds.push({
      outage: started.wall - stopped.wall,
      'CPU time within the outage': started.cpu - stopped.cpu,
      'the whole command': ended.wall - began.wall,
    });
  }
  for (const what of Object.keys(seconds[0] ?? {}))
    report(
      `a planned move of ${label}, ${what}`,
      1_000 * median(seconds.flatMap((each) => each[what] ?? [])),
      'ms',
    );
  for (const node of [standby, holder]) await stop(node, 'SIGTERM');
}

async function plannedMoves(): Promise<void> {
  const folder = await newFolder('move-large', { data: 0 });
  // Like a database, it compresses to about a third.
  for (let bytes = 0; bytes < 120 * 2 ** 20; bytes += 16_384)
    fs.appendFileSync(join(folder, 'data'), randomBytes(4_096).toString('hex').repeat(2));
  await outageOfMove('120 MiB', 'move-large', folder, 'data');
  await outageOfMove('16,000 entries', 'move-many', await newFolderOfMany('move-many'), 'flows');
}

const parts = {
  small: smallChanges,
  large: restoreAndMemory,
  database: largeDatabase,
  many: manyFiles,
  move: plannedMoves,
};
for (const [name, measure] of Object.entries(parts))
  if (process.argv.length === 2 || process.argv.includes(name)) await measure();
await client.close();
if (BASE !== undefined) {
  stopAll();
  console.log(`\nWith ${BASE}:`);
  execFileSync(process.execPath, process.argv.slice(1), {
    env: { ...ENVIRONMENT, BRAMBLE_BENCH_ENTRY: BASE },
    stdio: 'inherit',
  });
}
process.exit(0);
