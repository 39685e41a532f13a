// Crashes the machine at every call that changes the disk, and checks what the next start recovers.

import test, { type ExecutionContext } from 'ava';
import { utf8, utf8Text } from '#core/base/bytes.ts';
import type { Retention } from '#core/state-machine/commands.ts';
import type { Snapshot, Storage } from '#core/storage/interface.ts';
import { CRASH_STATES, type CrashState, FaultyFileSystem } from '../support/faulty-file-system.ts';
import { same } from '../support/same.ts';
import { scale } from '../support/scale.ts';
import {
  abandonedClock,
  DurableWatch,
  entry,
  LogModel,
  newStorage,
  openOn,
  writeDurably,
} from '../support/storage-kit.ts';
import { assertRecords, DIRECTORY, openAt, TINY } from './record-kit.ts';
import { modelAfter, type Progress, recover, run, type Step, TRIMS, toEffect, toEntry } from './steps.ts';

/**
 * How many logs are checked at startup. With none, the files are repaired in the background, as with thousands of logs.
 */
const CHECKED = { few: 100, none: 0 } as const;

/** How the storage is opened. */
interface Setting {
  readonly logsCheckedMax: number;
  /** The retention of every log. */
  readonly cluster?: { readonly keep?: Retention };
  /** True if the disk always counts as low on space. */
  readonly isShort?: boolean;
}

function openIn(disk: FaultyFileSystem, { logsCheckedMax, cluster, isShort }: Setting): Promise<Storage> {
  if (isShort === true) disk.space = async () => ({ freeBytes: 100, totalBytes: 1_000_000 });
  return openAt(disk, cluster ?? {}, { logsCheckedMax, ...TINY });
}

interface Plan {
  readonly steps: readonly Step[];
  readonly setting: Setting;
  readonly progress: Progress;
  readonly about: string;
}

async function check(t: ExecutionContext, disk: FaultyFileSystem, plan: Plan): Promise<void> {
  const { steps, setting, progress, about } = plan;
  const storage = await openIn(disk, setting);
  const { count } = recover(storage);
  if (count < progress.durable)
    t.fail(`${about}: ${progress.durable} steps were durable, ${count} are there`);
  const expected = modelAfter(steps, count);
  for (const [id, { info, records }] of expected.logs) {
    const range = { from: info.start, to: info.count, bytesMax: 10_000 };
    const { records: found } = await storage.readRecords(id, range);
    same(t, found.map(utf8Text), records.slice(info.start).map(utf8Text), `${about}: log ${id}`);
  }
  // With a snapshot, the leftovers are removed and the next start depends on the segments alone.
  if (setting.cluster !== undefined && count > 0) {
    await storage.saveSnapshot(expected.snapshot(count));
    const next = await openIn(disk.powerCut({ names: 'synced', data: 'synced' }), {
      ...setting,
      logsCheckedMax: 100,
    });
    await assertRecords(next, expected);
    await next.close();
  }
  await storage.close();
  const names = disk.paths('/files/');
  const wanted = [...expected.logs.values()].map(({ info }) => `${DIRECTORY}/files/${info.name}`).sort();
  same(t, names, wanted, `${about}: names`);
  const snapshots = disk.paths('.snapshot');
  t.true(snapshots.length <= 1, `${about}: ${snapshots}`);
  for (const { info, records } of expected.logs.values()) {
    const plain = disk.get(`${DIRECTORY}/files/${info.name}`);
    const all = Buffer.concat(records);
    const isWhole = setting.cluster === undefined && info.start === 0;
    same(t, plain, all.subarray(isWhole ? 0 : all.length - plain.length), `${about}: file ${info.name}`);
    if (setting.isShort !== true)
      t.true(plain.length >= expected.plain(info.id).length, `${about}: partial file`);
  }
}

/** Crashes at each call of the scenario, recovers from every state that the crash can leave, then recovers again. */
async function enumerate(
  t: ExecutionContext,
  plan: {
    readonly steps: readonly Step[];
    readonly snapshotsAfter: readonly number[];
    readonly setting: Setting;
  },
): Promise<void> {
  const { steps, setting } = plan;
  const whole = new FaultyFileSystem();
  await run(await openIn(whole, setting), plan, { durable: 0 });
  const progress = { durable: steps.length };
  await check(t, whole.reboot(), { steps, setting, progress, about: 'no crash' });
  const stride = Math.max(1, Math.round(10 / scale(10)) > 1 ? 3 : 1);
  for (let crashAt = 1; crashAt <= whole.calls; crashAt += stride) {
    const disk = new FaultyFileSystem();
    disk.crashAt = crashAt;
    const progress: Progress = { durable: 0 };
    const work = openIn(disk, setting).then((storage) => run(storage, plan, progress));
    await Promise.race([disk.crashed, work]);
    const remains = CRASH_STATES.filter((_, at) => stride === 1 || (crashAt + at) % 2 === 0);
    for (const left of remains) await checkTwice(t, disk, { steps, setting, progress, crashAt, left });
  }
}

async function checkTwice(
  t: ExecutionContext,
  disk: FaultyFileSystem,
  plan: Omit<Plan, 'about'> & { readonly crashAt: number; readonly left: CrashState },
): Promise<void> {
  const { steps, setting, progress, crashAt, left } = plan;
  const about = `crash at call ${crashAt}, names ${left.names}, data ${left.data}`;
  try {
    await check(t, disk.powerCut(left), { steps, setting, progress, about });
    // Cuts the power a second time, in the middle of the recovery.
    const second = disk.powerCut(left);
    second.crashAt = 1 + (crashAt % 7);
    const again = openIn(second, setting);
    await Promise.race([second.crashed, again.then(recover)]);
    await check(t, second.powerCut(left), { steps, setting, progress, about: `${about}, and again` });
  } catch (error) {
    throw new Error(`${about}: ${(error as Error).message}`, { cause: error });
  }
}

const WORKLOAD: readonly Step[] = [
  { type: 'create', id: 1, name: 'a' },
  { type: 'append', id: 1, text: 'one' },
  { type: 'append', id: 1, text: 'two' },
  { type: 'create', id: 2, name: 'b' },
  { type: 'append', id: 2, text: 'x' },
  { type: 'append', id: 1, text: 'three' },
  { type: 'append', id: 2, text: 'y' },
];

const TRIMMED: Readonly<Record<string, Omit<Setting, 'logsCheckedMax'>>> = {
  'a file is rewritten': { cluster: { keep: { bytes: 100 } } },
  'a plain file is split': { cluster: {}, isShort: true },
};

for (const [checked, logsCheckedMax] of Object.entries(CHECKED)) {
  const when = `startup checks ${checked} logs`;

  test(`saveSnapshot: a power cut at every call leaves everything that was durable; ${when}`, async (t) => {
    await enumerate(t, { steps: WORKLOAD, snapshotsAfter: [2, 5], setting: { logsCheckedMax } });
  });

  test(`applyFiles: a power cut at every call of a trim leaves the retained records; ${when}`, async (t) => {
    const steps: Step[] = [
      ...WORKLOAD,
      { type: 'trim', id: 1, before: 1 },
      { type: 'append', id: 1, text: 'four' },
      { type: 'trim', id: 1, before: 2 },
      { type: 'append', id: 1, text: 'five' },
      { type: 'trim', id: 2, before: 2 },
      { type: 'append', id: 2, text: 'z' },
    ];
    await enumerate(t, { steps, snapshotsAfter: [7, 9, 12], setting: { logsCheckedMax } });
  });

  for (const [what, setting] of Object.entries(TRIMMED)) {
    test(`applyFiles: survives a power cut at every call while ${what}; ${when}`, async (t) => {
      await enumerate(t, { steps: TRIMS, snapshotsAfter: [7, 13], setting: { ...setting, logsCheckedMax } });
    });
  }

  test(`applyFiles: survives a power cut at every call that deletes a log and creates one of that name; ${when}`, async (t) => {
    const steps: Step[] = [
      ...WORKLOAD,
      { type: 'delete', id: 1 },
      { type: 'create', id: 3, name: 'a' },
      { type: 'append', id: 3, text: 'new' },
      { type: 'delete', id: 2 },
      { type: 'append', id: 3, text: 'newer' },
      { type: 'delete', id: 3 },
      { type: 'create', id: 4, name: 'a' },
      { type: 'append', id: 4, text: 'newest' },
    ];
    await enumerate(t, { steps, snapshotsAfter: [4, 8, 12], setting: { logsCheckedMax } });
  });
}

test('saveSnapshot: survives a power cut at every call while a snapshot replaces the log', async (t) => {
  const received = (model: LogModel): Snapshot => model.snapshot(50, 9);
  const script = async (fileSystem: FaultyFileSystem, progress: { index: number; voted: boolean }) => {
    const storage = await openOn(fileSystem);
    await writeDurably(storage, {
      entries: [entry(1), entry(2)],
      hardState: { term: 1, votedFor: 'a', commitIndex: 0 },
    });
    progress.index = 2;
    await writeDurably(storage, { hardState: { term: 9, votedFor: null, commitIndex: 0 } });
    progress.index = 3;
    const saved = storage.saveSnapshot(received(new LogModel()));
    await writeDurably(storage, { hardState: { term: 9, votedFor: 'b', commitIndex: 0 } });
    progress.voted = true;
    await writeDurably(storage, { entries: [entry(51, 'behind', 9)] });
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
    for (const left of CRASH_STATES) {
      const about = `crash at ${crashAt}, names ${left.names}, data ${left.data}`;
      const after = disk.powerCut(left);
      const storage = await openOn(after);
      const { recovered } = storage;
      const last = recovered.entries.at(-1)?.index ?? recovered.snapshot?.index ?? 0;
      t.true(last >= (progress.index === 3 ? 2 : progress.index), about);
      if (progress.index >= 3) t.is(recovered.hardState.term, 9, about);
      if (progress.voted) t.is(recovered.hardState.votedFor, 'b', about);
      if (last === 51) t.is(recovered.snapshot?.index, 50, about);
      // The log accepts new entries after the recovery.
      const next = entry(last + 1, 'next', 10);
      await new DurableWatch(storage).reach(storage.write({ entries: [next] }));
      const again = await openOn(after.reboot());
      same(t, again.recovered.entries.at(-1), next, about);
    }
  }
});

test('saveSnapshot: keeps the files that a snapshot needs, even if their log is trimmed before the snapshot is durable', async (t) => {
  const { fileSystem, storage, model } = await newStorage({ clock: abandonedClock });
  for (const [at, step] of WORKLOAD.slice(0, 3).entries()) {
    await writeDurably(storage, { entries: [toEntry(at + 1, step)] });
    storage.applyFiles([toEffect(model, step)]);
  }
  const { promise: machine, resolve: encoded } = Promise.withResolvers<Uint8Array>();
  const saved = storage.saveSnapshot({ ...model.snapshot(3), machine });
  await storage.filesWritten();
  storage.applyFiles([model.trim(1, 1)]);
  await storage.filesWritten();
  encoded(utf8('machine'));
  t.true(await saved);
  const again = await openOn(fileSystem.reboot());
  const { records } = await again.readRecords(1, { from: 0, to: 2, bytesMax: 100 });
  same(t, records.map(utf8Text), ['one', 'two']);
});

test('saveSnapshot: writes no snapshot file until the entries that it covers are durable', async (t) => {
  const { fileSystem, storage } = await newStorage();
  const { promise: held, resolve: release } = Promise.withResolvers<void>();
  fileSystem.intercept = ({ path }) => (path.includes('/wal/') ? held : undefined);
  storage.write({ entries: [entry(1)] });
  const saved = storage.saveSnapshot(new LogModel().snapshot(1));
  for (let turn = 0; turn < 100; turn++) await new Promise((resolve) => setImmediate(resolve));
  same(t, fileSystem.paths('/snapshots/'), []);
  release();
  t.true(await saved);
  await storage.close();
});

test('saveSnapshot: once a snapshot that conflicts with the log survives a power cut, no entry of that log is recovered', async (t) => {
  const script = async (fileSystem: FaultyFileSystem) => {
    const storage = await openOn(fileSystem);
    storage.write({ entries: [entry(1), entry(2), entry(3)] });
    await storage.saveSnapshot(new LogModel().snapshot(2, 9));
    await storage.close();
  };
  const whole = new FaultyFileSystem();
  await script(whole);
  for (let crashAt = 1; crashAt <= whole.calls; crashAt++) {
    const disk = new FaultyFileSystem();
    disk.crashAt = crashAt;
    await Promise.race([disk.crashed, script(disk)]);
    for (const left of CRASH_STATES) {
      const { recovered } = await openOn(disk.powerCut(left));
      if (recovered.snapshot !== null) same(t, recovered.entries, [], `crash at ${crashAt}`);
    }
  }
});

test('saveSnapshot: a vote does not wait for a snapshot that replaces the log, but later entries do', async (t) => {
  const { fileSystem, storage } = await newStorage();
  const watch = new DurableWatch(storage);
  await watch.reach(storage.write({ entries: [entry(1), entry(2)] }));
  const { promise: machine, resolve: encoded } = Promise.withResolvers<Uint8Array>();
  const saved = storage.saveSnapshot({ ...new LogModel().snapshot(50, 9), machine });
  const vote = { term: 10, votedFor: 'b', commitIndex: 0 };
  await watch.reach(storage.write({ hardState: vote }));
  same(t, watch.last, { write: 2, index: 2, term: 1 });
  const behind = storage.write({ entries: [entry(51, 'behind', 9)] });
  const later = storage.write({ hardState: { ...vote, term: 11 } });
  await storage.filesWritten();
  t.is(watch.last?.write, 2);
  encoded(utf8('machine'));
  t.true(await saved);
  await watch.reach(later);
  t.true(behind < later);
  await storage.close();
  same(t, watch.last, { write: later, index: 51, term: 9 });
  const { recovered } = await openOn(fileSystem.reboot());
  same(t, recovered.hardState, { ...vote, term: 11 });
  same(t, recovered.entries, [entry(51, 'behind', 9)]);
});
