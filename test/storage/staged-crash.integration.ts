// Crashes the machine at every call while it stores the records of another server's snapshot. The next start must
// recover either the old state or the new one, with exactly the files of that state.

import test, { type ExecutionContext } from 'ava';
import { concatBytes, utf8, utf8Text } from '#core/base/bytes.ts';
import { crc32c } from '#core/base/crc32c.ts';
import { SCRUB_PAUSE_MS } from '#core/base/limits.ts';
import type { Clock } from '#core/base/ports.ts';
import type { Storage } from '#core/storage/interface.ts';
import { CRASH_STATES, FaultyFileSystem } from '../support/faulty-file-system.ts';
import { same } from '../support/same.ts';
import { scale } from '../support/scale.ts';
import { entry, LogModel, openOn, openTest, stillClock, writeDurably } from '../support/storage-kit.ts';
import { DIRECTORY } from './record-kit.ts';

const clock = stillClock;

function appendAll(model: LogModel, id: number, texts: readonly string[]) {
  return texts.map((text) => model.append(id, text));
}

function begin(model: LogModel) {
  return [
    ...[model.create(1, 'a'), model.create(2, 'b'), model.create(3, 'c')],
    ...[
      ...appendAll(model, 1, ['a0', 'a1', 'a2']),
      ...appendAll(model, 2, ['b0', 'b1']),
      model.append(3, 'c0'),
    ],
  ];
}

/** The leader's logs: a has grown, b is a new log of that name, c is trimmed past our end, d is new, e is empty. */
function leaderLogs(): LogModel {
  const model = new LogModel();
  begin(model);
  appendAll(model, 1, ['a3', 'a4']);
  model.trim(1, 1);
  model.delete(2);
  model.create(4, 'b');
  model.append(4, 'another');
  appendAll(model, 3, ['c1', 'c2', 'c3', 'c4']);
  model.trim(3, 3);
  model.create(5, 'd');
  model.append(5, 'd0');
  model.create(6, 'e');
  return model;
}

/** Works like a follower: stores the records, deletes the logs that the manifest lacks, then saves the snapshot. */
async function receive(storage: Storage): Promise<void> {
  const model = leaderLogs();
  for (const { info, records } of model.logs.values()) {
    const { id, name, start } = info;
    let from = storage.fileState(id)?.count ?? 0;
    if (from < start || storage.fileState(id) === null) {
      from = start;
      const before = concatBytes(records.slice(0, start));
      storage.stage([{ type: 'begin', id, name, start, bytes: before.length, chain: crc32c(before) }]);
    }
    storage.stage(records.slice(from).map((data) => ({ type: 'record', id, data }) as const));
  }
  for (const { id, name, start } of storage.fileStates()) {
    const log = model.logs.get(id)?.info;
    if (log === undefined) storage.applyFiles([{ type: 'delete', id, name }]);
    else if (start < log.start) storage.applyFiles([{ type: 'trim', id, before: log.start }]);
  }
  await storage.saveSnapshot(model.snapshot(50, 9));
}

async function live(disk: FaultyFileSystem, progress: { snapshot: number }): Promise<void> {
  const storage = await openOn(disk, { clock });
  const model = new LogModel();
  storage.applyFiles(begin(model));
  await writeDurably(storage, { entries: [entry(1)] });
  await storage.saveSnapshot(model.snapshot(1));
  progress.snapshot = 1;
  await receive(storage);
  progress.snapshot = 50;
  await storage.close();
}

interface Expected {
  readonly model: LogModel;
  readonly about: string;
  /** With many logs, a start keeps the leftovers of a crash until the next snapshot. */
  readonly mayHaveMore?: boolean;
}

/** Scrubs without pauses. */
const fastScrubClock: Clock = {
  ...clock,
  after(delayMs, callback) {
    if (delayMs !== SCRUB_PAUSE_MS) return clock.after(delayMs, callback);
    const immediate = setImmediate(callback);
    return { cancel: () => clearImmediate(immediate) };
  },
};

async function compare(
  t: ExecutionContext,
  found: { readonly storage: Storage; readonly disk: FaultyFileSystem },
  { model, about, mayHaveMore = false }: Expected,
): Promise<void> {
  const { storage, disk } = found;
  await storage.filesWritten();
  // Log 1 is trimmed here, which leaves its file as it is.
  const fileOf = (id: number) =>
    id === 1 ? Buffer.concat(model.logs.get(id)?.records ?? []) : model.plain(id);
  const isRight = () =>
    [...model.logs].every(([id, { info }]) => {
      const plain = disk.contents().get(`${DIRECTORY}/files/${info.name}`);
      return plain?.equals(fileOf(id)) === true;
    });
  for (let turn = 0; turn < 1_000 && !isRight(); turn++) await new Promise((done) => setImmediate(done));
  for (const [id, { info, records }] of model.logs) {
    const range = { from: info.start, to: info.count, bytesMax: 10_000 };
    const texts = (await storage.readRecords(id, range)).records.map(utf8Text);
    same(t, texts, records.slice(info.start).map(utf8Text), `${about}: log ${id}`);
    same(t, disk.get(`${DIRECTORY}/files/${info.name}`), fileOf(id), `${about}: ${info.name}`);
  }
  const names = disk.paths('/files/');
  const wanted = [...model.logs.values()].map(({ info }) => `${DIRECTORY}/files/${info.name}`).sort();
  if (!mayHaveMore) same(t, names, wanted, `${about}: names`);
}

for (const logsCheckedMax of [100, 0]) {
  test(`stage: a power cut at every call leaves the old state or the new one; a start checks ${logsCheckedMax} logs`, (t) =>
    checkEveryCrash(t, logsCheckedMax));
}

async function checkEveryCrash(t: ExecutionContext, logsCheckedMax: number): Promise<void> {
  const whole = new FaultyFileSystem();
  await live(whole, { snapshot: 0 });
  const stride = scale(10) < 10 ? 3 : 1;
  for (let crashAt = 1; crashAt <= whole.calls; crashAt += stride) {
    const disk = new FaultyFileSystem();
    disk.crashAt = crashAt;
    const progress = { snapshot: 0 };
    await Promise.race([disk.crashed, live(disk, progress)]);
    for (const left of CRASH_STATES) {
      const about = `crash at call ${crashAt}, names ${left.names}, data ${left.data}`;
      const after = disk.powerCut(left);
      const storage = await openTest(DIRECTORY, { clock: fastScrubClock, fileSystem: after, logsCheckedMax });
      const index = storage.recovered.snapshot?.index ?? 0;
      t.true(index >= progress.snapshot, about);
      const found = { storage, disk: after };
      if (index === 1) {
        const model = new LogModel();
        begin(model);
        await compare(t, found, { model, about, mayHaveMore: logsCheckedMax === 0 });
        await receive(storage);
      }
      const mayHaveMore = logsCheckedMax === 0 && index > 1;
      if (index > 0) await compare(t, found, { model: leaderLogs(), about, mayHaveMore });
      await storage.close();
    }
  }
}

test('stage: a new log takes over the name of an older log, and files/ keeps no extra file', async (t) => {
  const disk = new FaultyFileSystem();
  await live(disk, { snapshot: 0 });
  const files = disk.paths('/files/');
  t.deepEqual(
    files,
    ['a', 'b', 'c', 'd', 'e'].map((name) => `${DIRECTORY}/files/${name}`),
  );
});

test('stage: a link points to the newest log that has it, whichever of them is created, trimmed or deleted', async (t) => {
  const disk = new FaultyFileSystem();
  const storage = await openOn(disk, { clock });
  const model = new LogModel();
  const leadsTo = async (records: string) => {
    await storage.filesWritten();
    t.is(disk.get(`${DIRECTORY}/files/a`).toString(), records);
    same(t, disk.paths('/files/').length, 1);
  };
  storage.stage([
    { type: 'begin', id: 3, name: 'a', start: 0, bytes: 0, chain: 0 },
    { type: 'record', id: 3, data: utf8('3') },
  ]);
  storage.applyFiles([model.create(1, 'a'), ...appendAll(model, 1, ['1', '1'])]);
  await leadsTo('3');
  storage.applyFiles([model.trim(1, 1)]);
  await leadsTo('3');
  storage.applyFiles([model.delete(1)]);
  await leadsTo('3');
  storage.applyFiles([model.create(2, 'a'), model.append(2, '2'), { type: 'delete', id: 3, name: 'a' }]);
  await leadsTo('2');
  await storage.close();
});
