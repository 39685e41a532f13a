// Crashes the machine at every call that changes the disk, and checks what the next start recovers.

import test, { type ExecutionContext } from 'ava';
import { utf8, utf8Text } from '#core/base/bytes.ts';
import type { LogEntry } from '#core/raft/types.ts';
import type { FileEffect } from '#core/state-machine/commands.ts';
import type { Snapshot, Storage } from '#core/storage/interface.ts';
import { EVERY_REMAINS, FaultyFileSystem, type Remains } from '../support/faulty-file-system.ts';
import { scale } from '../support/scale.ts';
import { abandonedClock, DurableWatch, entry, LogBook, openTest } from '../support/storage-kit.ts';

const DIRECTORY = '/data';
const clock = abandonedClock;
/**
 * How many logs a start checks. With none, each start repairs the logs' files later, as it does with thousands of
 * logs.
 */
const CHECKED = { few: 100, none: 0 } as const;

/** A tiny state machine: each entry is a step by name, and the book is what the steps so far have made. */
type Step =
  | { readonly type: 'create'; readonly id: number; readonly name: string }
  | { readonly type: 'append'; readonly id: number; readonly text: string }
  | { readonly type: 'trim'; readonly id: number; readonly before: number }
  | { readonly type: 'delete'; readonly id: number };

function toEntry(index: number, step: Step): LogEntry {
  return entry(index, JSON.stringify(step));
}

function toEffect(book: LogBook, step: Step): FileEffect {
  if (step.type === 'create') return book.create(step.id, step.name);
  if (step.type === 'append') return book.append(step.id, step.text);
  if (step.type === 'trim') return book.trim(step.id, step.before);
  return book.delete(step.id);
}

/** The book after the first `count` steps. */
function bookAfter(steps: readonly Step[], count: number): LogBook {
  const book = new LogBook();
  for (const step of steps.slice(0, count)) toEffect(book, step);
  return book;
}

interface Progress {
  /** Steps that were reported durable. */
  durable: number;
}

/** Writes and applies the steps in turn, with snapshots after the given counts. After a restart it resumes. */
async function run(
  storage: Storage,
  plan: { readonly steps: readonly Step[]; readonly snapshotsAfter: readonly number[] },
  progress: Progress,
): Promise<void> {
  const { steps, snapshotsAfter } = plan;
  const watch = new DurableWatch(storage);
  const { book, count } = recover(storage);
  for (let at = count; at < steps.length; at++) {
    const step = steps[at] as Step;
    await watch.reach(storage.write({ entries: [toEntry(at + 1, step)] }));
    progress.durable = at + 1;
    storage.applyFiles([toEffect(book, step)]);
    if (!snapshotsAfter.includes(at + 1)) continue;
    const saved = storage.saveSnapshot({ ...book.snapshot(at + 1), machine: utf8(String(at + 1)) });
    // The next steps go on while the snapshot is under way.
    const next = steps[at + 1];
    if (next !== undefined) {
      await watch.reach(storage.write({ entries: [toEntry(at + 2, next)] }));
      progress.durable = at + 2;
      storage.applyFiles([toEffect(book, next)]);
      at += 1;
    }
    await saved;
  }
  await storage.close();
}

/** Does what a server does at the start: loads the snapshot's logs, then applies every later entry. */
function recover(storage: Storage): { book: LogBook; count: number } {
  const { snapshot, entries } = storage.recovered;
  const book = new LogBook();
  for (const info of snapshot?.logs ?? []) {
    book.logs.set(info.id, { info, records: [] });
  }
  for (const { data } of entries) storage.applyFiles([toEffect(book, JSON.parse(utf8Text(data) ?? ''))]);
  return { book, count: (snapshot?.index ?? 0) + entries.length };
}

async function check(
  t: ExecutionContext,
  disk: FaultyFileSystem,
  plan: {
    readonly steps: readonly Step[];
    readonly logsCheckedMax: number;
    readonly progress: Progress;
    readonly about: string;
  },
): Promise<void> {
  const { steps, logsCheckedMax, progress, about } = plan;
  const storage = await openTest(DIRECTORY, { clock, fileSystem: disk, logsCheckedMax });
  const { count } = recover(storage);
  if (count < progress.durable)
    t.fail(`${about}: ${progress.durable} steps were durable, ${count} are there`);
  const expected = bookAfter(steps, count);
  for (const [id, { info, records }] of expected.logs) {
    const range = { from: info.start, to: info.count, bytesMax: 10_000 };
    const found = await storage.readRecords(id, range);
    t.deepEqual(found.map(utf8Text), records.slice(info.start).map(utf8Text), `${about}: log ${id}`);
  }
  await storage.close();
  const names = [...disk.contents().keys()].filter((path) => path.includes('/files/')).sort();
  const wanted = [...expected.logs.values()].map(({ info }) => `${DIRECTORY}/files/${info.name}`).sort();
  t.deepEqual(names, wanted, `${about}: names`);
  const snapshots = [...disk.contents().keys()].filter((path) => path.endsWith('.snapshot'));
  t.true(snapshots.length <= 1, `${about}: ${snapshots}`);
  for (const [id, { info }] of expected.logs) {
    const plain = disk.get(`${DIRECTORY}/files/${info.name}`);
    t.deepEqual(plain, expected.plain(id), `${about}: plain file of log ${id}`);
  }
}

/** Crashes at each call of the scenario, recovers from every state that the crash can leave, then recovers again. */
async function enumerate(
  t: ExecutionContext,
  plan: {
    readonly steps: readonly Step[];
    readonly snapshotsAfter: readonly number[];
    readonly logsCheckedMax: number;
  },
): Promise<void> {
  const { steps, logsCheckedMax } = plan;
  const whole = new FaultyFileSystem();
  await run(await openTest(DIRECTORY, { clock, fileSystem: whole, logsCheckedMax }), plan, { durable: 0 });
  const progress = { durable: steps.length };
  await check(t, whole.reboot(), { steps, logsCheckedMax, progress, about: 'no crash' });
  const stride = Math.max(1, Math.round(10 / scale(10)) > 1 ? 3 : 1);
  for (let crashAt = 1; crashAt <= whole.calls; crashAt += stride) {
    const disk = new FaultyFileSystem();
    disk.crashAt = crashAt;
    const progress: Progress = { durable: 0 };
    const work = openTest(DIRECTORY, { clock, fileSystem: disk, logsCheckedMax }).then((storage) =>
      run(storage, plan, progress),
    );
    await Promise.race([disk.crashed, work]);
    const remains = EVERY_REMAINS.filter((_, at) => stride === 1 || (crashAt + at) % 2 === 0);
    for (const left of remains) await checkTwice(t, disk, { steps, logsCheckedMax, progress, crashAt, left });
  }
}

async function checkTwice(
  t: ExecutionContext,
  disk: FaultyFileSystem,
  plan: {
    readonly steps: readonly Step[];
    readonly logsCheckedMax: number;
    readonly progress: Progress;
    readonly crashAt: number;
    readonly left: Remains;
  },
): Promise<void> {
  const { steps, logsCheckedMax, progress, crashAt, left } = plan;
  const about = `crash at call ${crashAt}, names ${left.names}, data ${left.data}`;
  try {
    await check(t, disk.powerCut(left), { steps, logsCheckedMax, progress, about });
    // Cuts the power a second time, in the middle of the recovery.
    const second = disk.powerCut(left);
    second.crashAt = 1 + (crashAt % 7);
    const again = openTest(DIRECTORY, { clock, fileSystem: second, logsCheckedMax });
    await Promise.race([second.crashed, again.then(recover)]);
    await check(t, second.powerCut(left), { steps, logsCheckedMax, progress, about: `${about}, and again` });
  } catch (error) {
    throw new Error(`${about}: ${(error as Error).message}`, { cause: error });
  }
}

const LIFE: readonly Step[] = [
  { type: 'create', id: 1, name: 'a' },
  { type: 'append', id: 1, text: 'one' },
  { type: 'append', id: 1, text: 'two' },
  { type: 'create', id: 2, name: 'b' },
  { type: 'append', id: 2, text: 'x' },
  { type: 'append', id: 1, text: 'three' },
  { type: 'append', id: 2, text: 'y' },
];

for (const [checked, logsCheckedMax] of Object.entries(CHECKED)) {
  const when = `a start that checks ${checked} of the logs`;

  test(`saveSnapshot: a power cut at every call leaves everything that was durable; ${when}`, async (t) => {
    await enumerate(t, { steps: LIFE, snapshotsAfter: [2, 5], logsCheckedMax });
  });

  test(`applyFiles: a power cut at every call of a trim leaves the kept records; ${when}`, async (t) => {
    const steps: Step[] = [
      ...LIFE,
      { type: 'trim', id: 1, before: 1 },
      { type: 'append', id: 1, text: 'four' },
      { type: 'trim', id: 1, before: 2 },
      { type: 'append', id: 1, text: 'five' },
      { type: 'trim', id: 2, before: 2 },
      { type: 'append', id: 2, text: 'z' },
    ];
    await enumerate(t, { steps, snapshotsAfter: [7, 9, 12], logsCheckedMax });
  });

  test(`applyFiles: survives a power cut at every call that deletes a log and creates one of that name; ${when}`, async (t) => {
    const steps: Step[] = [
      ...LIFE,
      { type: 'delete', id: 1 },
      { type: 'create', id: 3, name: 'a' },
      { type: 'append', id: 3, text: 'new' },
      { type: 'delete', id: 2 },
      { type: 'append', id: 3, text: 'newer' },
      { type: 'delete', id: 3 },
      { type: 'create', id: 4, name: 'a' },
      { type: 'append', id: 4, text: 'newest' },
    ];
    await enumerate(t, { steps, snapshotsAfter: [4, 8, 12], logsCheckedMax });
  });
}

test('saveSnapshot: survives a power cut at every call while a snapshot replaces the log', async (t) => {
  const received = (book: LogBook): Snapshot => book.snapshot(50, 9);
  const script = async (fileSystem: FaultyFileSystem, progress: { index: number; voted: boolean }) => {
    const storage = await openTest(DIRECTORY, { clock, fileSystem });
    const watch = new DurableWatch(storage);
    await watch.reach(
      storage.write({ entries: [entry(1), entry(2)], hardState: { term: 1, votedFor: 'a', commitIndex: 0 } }),
    );
    progress.index = 2;
    await watch.reach(storage.write({ hardState: { term: 9, votedFor: null, commitIndex: 0 } }));
    progress.index = 3;
    const saved = storage.saveSnapshot(received(new LogBook()));
    await watch.reach(storage.write({ hardState: { term: 9, votedFor: 'b', commitIndex: 0 } }));
    progress.voted = true;
    await watch.reach(storage.write({ entries: [entry(51, 'behind', 9)] }));
    progress.index = 51;
    await saved;
    await storage.close();
  };
  const whole = new FaultyFileSystem();
  await script(whole, { index: 0, voted: false });
  for (let crashAt = 1; crashAt <= whole.calls; crashAt++) {
    const disk = new FaultyFileSystem();
    disk.crashAt = crashAt;
    const progress = { index: 0, voted: false };
    await Promise.race([disk.crashed, script(disk, progress)]);
    for (const left of EVERY_REMAINS) {
      const about = `crash at ${crashAt}, names ${left.names}, data ${left.data}`;
      const after = disk.powerCut(left);
      const storage = await openTest(DIRECTORY, { clock, fileSystem: after });
      const { recovered } = storage;
      const last = recovered.entries.at(-1)?.index ?? recovered.snapshot?.index ?? 0;
      t.true(last >= (progress.index === 3 ? 2 : progress.index), about);
      if (progress.index >= 3) t.is(recovered.hardState.term, 9, about);
      if (progress.voted) t.is(recovered.hardState.votedFor, 'b', about);
      if (last === 51) t.is(recovered.snapshot?.index, 50, about);
      // The log accepts new entries after the recovery.
      const next = entry(last + 1, 'next', 10);
      await new DurableWatch(storage).reach(storage.write({ entries: [next] }));
      const again = await openTest(DIRECTORY, { clock, fileSystem: after.reboot() });
      t.deepEqual(again.recovered.entries.at(-1), next, about);
    }
  }
});

test('saveSnapshot: keeps the files that a snapshot needs, even if their log is trimmed before the snapshot is durable', async (t) => {
  const fileSystem = new FaultyFileSystem();
  const storage = await openTest(DIRECTORY, { clock, fileSystem });
  const watch = new DurableWatch(storage);
  const book = new LogBook();
  for (const [at, step] of LIFE.slice(0, 3).entries()) {
    await watch.reach(storage.write({ entries: [toEntry(at + 1, step)] }));
    storage.applyFiles([toEffect(book, step)]);
  }
  let encoded: (machine: Uint8Array) => void = () => {};
  const machine = new Promise<Uint8Array>((resolve) => {
    encoded = resolve;
  });
  const saved = storage.saveSnapshot({ ...book.snapshot(3), machine });
  await storage.filesWritten();
  storage.applyFiles([book.trim(1, 1)]);
  await storage.filesWritten();
  encoded(utf8('machine'));
  t.true(await saved);
  const again = await openTest(DIRECTORY, { clock: abandonedClock, fileSystem: fileSystem.reboot() });
  const records = await again.readRecords(1, { from: 0, to: 2, bytesMax: 100 });
  t.deepEqual(records.map(utf8Text), ['one', 'two']);
});

test('saveSnapshot: writes no snapshot file until the entries that it covers are durable', async (t) => {
  const fileSystem = new FaultyFileSystem();
  const storage = await openTest(DIRECTORY, { fileSystem });
  let release = (): void => {};
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  fileSystem.intercept = ({ path }) => (path.includes('/wal/') ? held : undefined);
  storage.write({ entries: [entry(1)] });
  const saved = storage.saveSnapshot(new LogBook().snapshot(1));
  for (let turn = 0; turn < 100; turn++) await new Promise((resolve) => setImmediate(resolve));
  t.false([...fileSystem.contents().keys()].some((path) => path.includes('/snapshots/')));
  release();
  t.true(await saved);
  await storage.close();
});

test('saveSnapshot: once a snapshot that conflicts with the log survives a power cut, no entry of that log comes back', async (t) => {
  const script = async (fileSystem: FaultyFileSystem) => {
    const storage = await openTest(DIRECTORY, { clock, fileSystem });
    storage.write({ entries: [entry(1), entry(2), entry(3)] });
    await storage.saveSnapshot(new LogBook().snapshot(2, 9));
    await storage.close();
  };
  const whole = new FaultyFileSystem();
  await script(whole);
  for (let crashAt = 1; crashAt <= whole.calls; crashAt++) {
    const disk = new FaultyFileSystem();
    disk.crashAt = crashAt;
    await Promise.race([disk.crashed, script(disk)]);
    for (const left of EVERY_REMAINS) {
      const { recovered } = await openTest(DIRECTORY, { clock, fileSystem: disk.powerCut(left) });
      if (recovered.snapshot !== null) t.deepEqual(recovered.entries, [], `crash at ${crashAt}`);
    }
  }
});

test('saveSnapshot: a vote does not wait for a snapshot that replaces the log, but later entries do', async (t) => {
  const fileSystem = new FaultyFileSystem();
  const storage = await openTest(DIRECTORY, { fileSystem });
  const watch = new DurableWatch(storage);
  await watch.reach(storage.write({ entries: [entry(1), entry(2)] }));
  let encoded: (machine: Uint8Array) => void = () => {};
  const machine = new Promise<Uint8Array>((resolve) => {
    encoded = resolve;
  });
  const saved = storage.saveSnapshot({ ...new LogBook().snapshot(50, 9), machine });
  const vote = { term: 10, votedFor: 'b', commitIndex: 0 };
  await watch.reach(storage.write({ hardState: vote }));
  t.deepEqual(watch.last, { write: 2, index: 2, term: 1 });
  const behind = storage.write({ entries: [entry(51, 'behind', 9)] });
  const later = storage.write({ hardState: { ...vote, term: 11 } });
  await storage.filesWritten();
  t.is(watch.last?.write, 2);
  encoded(utf8('machine'));
  t.true(await saved);
  await watch.reach(later);
  t.true(behind < later);
  await storage.close();
  t.deepEqual(watch.last, { write: later, index: 51, term: 9 });
  const { recovered } = await openTest(DIRECTORY, { fileSystem: fileSystem.reboot(), clock: abandonedClock });
  t.deepEqual(recovered.hardState, { ...vote, term: 11 });
  t.deepEqual(recovered.entries, [entry(51, 'behind', 9)]);
});
