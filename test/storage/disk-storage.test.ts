// The contract of core/storage/interface.ts, on a real disk.

import test from 'ava';
import { utf8, utf8Text } from '#core/base/bytes.ts';
import type { LogInfo } from '#core/state-machine/commands.ts';
import type { RecordsState, Storage } from '#core/storage/interface.ts';
import { type Teardown, temporaryFolder } from '../support/processes.ts';
import { DurableWatch, entries, entry, LogModel, openTest, writeDurably } from '../support/storage-kit.ts';

function omitGuard(model: LogModel, id: number): RecordsState {
  const { guard, ...state } = model.snapshot(1).logs.find((log) => log.id === id) as LogInfo;
  return state;
}

for (const [name, options] of Object.entries({
  openStorage: {},
  'openStorage with many logs': { logsCheckedMax: 0 },
})) {
  /** `reopen` opens the same directory after a `close`. */
  async function start(t: Teardown) {
    const directory = temporaryFolder(t);
    const reopen = () => openTest(directory, options);
    return { storage: await reopen(), model: new LogModel(), reopen };
  }

  test(`${name}: a new storage is empty and keeps its storage id`, async (t) => {
    const { storage: first, reopen } = await start(t);
    t.true(first.recovered.fresh);
    t.regex(first.recovered.storageId, /^[0-9a-f]{32}$/);
    t.deepEqual(first.recovered.hardState, { term: 0, votedFor: null, commitIndex: 0 });
    t.is(first.recovered.snapshot, null);
    t.deepEqual(first.recovered.entries, []);
    t.is(first.unpersistedBytes, 0);
    t.is(first.space, 'ok');
    t.true(first.freeBytes > 0);
    await first.close();
    const second = await reopen();
    t.false(second.recovered.fresh);
    t.is(second.recovered.storageId, first.recovered.storageId);
    await second.close();
  });

  test(`${name}: releaseRecovered drops the storage's own copy of the recovered snapshot and entries`, async (t) => {
    const { storage: first, reopen } = await start(t);
    await writeDurably(first, { entries: entries(1, 4) });
    t.true(await first.saveSnapshot({ ...new LogModel().snapshot(2), machine: new Uint8Array(9) }));
    await first.close();
    const second = await reopen();
    const { recovered } = second;
    t.deepEqual([recovered.snapshot?.machine.length, recovered.entries.length], [9, 1]);
    second.releaseRecovered();
    t.deepEqual([second.recovered.snapshot?.machine.length, second.recovered.entries.length], [0, 0]);
    t.is(second.recovered.storageId, recovered.storageId);
    await second.close();
  });

  test(`${name}: writes get consecutive numbers, become durable in order, and survive a stop`, async (t) => {
    const { storage, reopen } = await start(t);
    const watch = new DurableWatch(storage);
    t.is(
      storage.write({ hardState: { term: 3, votedFor: 'n1', commitIndex: 0 }, entries: entries(1, 3, 3) }),
      1,
    );
    t.is(storage.write({ entries: [entry(3, '', 3)] }), 2);
    t.is(storage.write({ hardState: { term: 4, votedFor: null, commitIndex: 0 } }), 3);
    t.true(storage.unpersistedBytes > 0);
    t.is(watch.last, null, 'nothing is durable at once');
    await watch.reach(3);
    t.deepEqual(watch.last, { write: 3, index: 3, term: 3 });
    t.is(storage.unpersistedBytes, 0);
    t.is(storage.stalledMs, 0);
    const numbers = watch.reports.map((report) => report.write);
    t.deepEqual(
      numbers,
      [...new Set(numbers)].sort((a, b) => a - b),
      'each once and in order',
    );
    await storage.close();
    const again = await reopen();
    t.deepEqual(again.recovered.hardState, { term: 4, votedFor: null, commitIndex: 0 });
    t.deepEqual(again.recovered.entries, [...entries(1, 3, 3), entry(3, '', 3)]);
    t.true(again.recovered.sealed);
    t.is(again.recovered.cutBytes, 0);
    await again.close();
  });

  test(`${name}: all types of entries and all bytes survive a restart`, async (t) => {
    const { storage, reopen } = await start(t);
    const data = Uint8Array.from({ length: 256 }, (_, byte) => byte);
    const written = [
      { index: 1, term: 1, type: 'no-op', data: new Uint8Array(0) },
      { index: 2, term: 1, type: 'configuration', data },
      { index: 3, term: 2 ** 40, type: 'command', data },
    ] as const;
    storage.write({ entries: written });
    await storage.close();
    const again = await reopen();
    t.deepEqual(again.recovered.entries, written);
    await again.close();
  });

  test(`${name}: an entry replaces what is at its index and above`, async (t) => {
    const { storage, reopen } = await start(t);
    const watch = new DurableWatch(storage);
    storage.write({ entries: entries(1, 10) });
    await watch.reach(1);
    await watch.reach(storage.write({ entries: [entry(4, 'other', 2)] }));
    t.deepEqual(watch.last, { write: 2, index: 4, term: 2 });
    // The same holds within one batch.
    storage.write({ entries: entries(5, 9, 2) });
    storage.write({ entries: [entry(6, 'third', 3)] });
    await storage.close();
    const again = await reopen();
    t.deepEqual(again.recovered.entries, [
      ...entries(1, 4),
      entry(4, 'other', 2),
      entry(5, 'entry 5', 2),
      entry(6, 'third', 3),
    ]);
    await again.close();
  });

  test(`${name}: records are readable immediately, before and after they are written to their files`, async (t) => {
    const { storage, model } = await start(t);
    storage.applyFiles([
      model.create(1, 'a'),
      model.append(1, 'x'),
      model.append(1, 'yy'),
      model.append(1, 'zzz'),
    ]);
    const read = async (range: { from: number; to: number; bytesMax: number }) =>
      (await storage.readRecords(1, range)).records.map(utf8Text);
    t.deepEqual(await read({ from: 0, to: 3, bytesMax: 100 }), ['x', 'yy', 'zzz']);
    t.true(await storage.saveSnapshot(await written(storage, model)));
    t.deepEqual(await read({ from: 0, to: 3, bytesMax: 100 }), ['x', 'yy', 'zzz']);
    storage.applyFiles([model.append(1, 'late')]);
    t.deepEqual(await read({ from: 0, to: 9, bytesMax: 100 }), ['x', 'yy', 'zzz', 'late']);
    t.deepEqual(await read({ from: 1, to: 2, bytesMax: 100 }), ['yy']);
    t.deepEqual(await read({ from: 4, to: 9, bytesMax: 100 }), [], 'at count');
    t.deepEqual(await read({ from: 2, to: 2, bytesMax: 100 }), [], 'an empty range');
    t.deepEqual(await read({ from: 2, to: 4, bytesMax: 1 }), ['zzz'], 'at least one record');
    t.deepEqual(await read({ from: 0, to: 4, bytesMax: 3 }), ['x', 'yy'], 'bytesMax exactly');
    t.deepEqual(await read({ from: 0, to: 4, bytesMax: 2 }), ['x'], 'one byte short');
    t.deepEqual(await read({ from: 2, to: 4, bytesMax: 7 }), ['zzz', 'late'], 'across disk and memory');
    t.deepEqual(await read({ from: 2, to: 4, bytesMax: 6 }), ['zzz']);
    await storage.close();
  });

  /** Writes one entry, waits until it is durable, and returns the model's snapshot at its index. */
  async function written(storage: Storage, model: LogModel) {
    await writeDurably(storage, { entries: [entry(1)] });
    return model.snapshot(1);
  }

  test(`${name}: a read of a missing log or record is refused with a descriptive error`, async (t) => {
    const { storage, model } = await start(t);
    storage.applyFiles([model.create(1, 'a'), model.append(1, 'x'), model.append(1, 'y'), model.trim(1, 1)]);
    const range = { from: 0, to: 2, bytesMax: 10 };
    await t.throwsAsync(storage.readRecords(1, range), {
      instanceOf: RangeError,
      message: /first record is 1/,
    });
    await t.throwsAsync(storage.readRecords(2, range), { instanceOf: RangeError, message: /log 2/ });
    t.deepEqual((await storage.readRecords(1, { ...range, from: 1 })).records.map(utf8Text), ['y']);
    storage.applyFiles([model.delete(1)]);
    await t.throwsAsync(storage.readRecords(1, { ...range, from: 1 }), { instanceOf: RangeError });
    await storage.close();
  });

  test(`${name}: a restart recovers the snapshot, the entries after it, and the records up to it`, async (t) => {
    const { storage, model, reopen } = await start(t);
    await writeDurably(storage, {
      hardState: { term: 1, votedFor: 'n1', commitIndex: 0 },
      entries: entries(1, 6),
    });
    const before = storage.logBytes;
    storage.applyFiles([model.create(1, 'a'), model.append(1, 'x'), model.append(1, 'y'), model.trim(1, 1)]);
    const snapshot = model.snapshot(4);
    t.true(await storage.saveSnapshot(snapshot));
    t.true(storage.logBytes < before);
    t.is(storage.counters.snapshots, 1);
    await storage.close();
    const again = await reopen();
    t.deepEqual(again.recovered.snapshot, snapshot);
    t.deepEqual(again.recovered.entries, [entry(5)]);
    t.deepEqual(again.recovered.hardState, { term: 1, votedFor: 'n1', commitIndex: 0 });
    t.deepEqual(
      (await again.readRecords(1, { from: 1, to: 2, bytesMax: 10 })).records,
      [utf8('y')].map((bytes) => bytes),
    );
    await again.close();
  });

  test(`${name}: stage stores another server's records early, and applyFiles later skips them`, async (t) => {
    const { storage, model, reopen } = await start(t);
    storage.applyFiles([model.create(1, 'a'), model.append(1, 'x')]);
    storage.stage([{ type: 'record', id: 1, data: utf8('y') }]);
    t.is(storage.fileState(1)?.count, 2);
    storage.applyFiles([model.append(1, 'y'), model.append(1, 'z')]);
    t.deepEqual(storage.fileState(1), { ...omitGuard(model, 1), start: 0 });
    // A log that differs restarts at the start offset of the other server's log.
    const place = await storage.recordsBefore(1, 2);
    storage.stage([{ type: 'begin', id: 1, name: 'a', start: 2, ...place }]);
    t.is(storage.fileState(1)?.count, 2);
    storage.stage([{ type: 'record', id: 1, data: utf8('z') }]);
    storage.stage([{ type: 'begin', id: 2, name: 'b', start: 0, bytes: 0, chain: 0 }]);
    const begun = model.create(2, 'b');
    storage.applyFiles([begun]);
    t.is(storage.fileStates().length, 2);
    t.deepEqual((await storage.readRecords(1, { from: 2, to: 9, bytesMax: 9 })).records.map(utf8Text), ['z']);
    model.trim(1, 2);
    t.true(await storage.saveSnapshot(model.snapshot(40, 7)));
    await storage.close();
    const again = await reopen();
    t.is(again.recovered.snapshot?.index, 40);
    t.deepEqual((await again.readRecords(1, { from: 2, to: 9, bytesMax: 9 })).records.map(utf8Text), ['z']);
    await again.close();
  });

  test(`${name}: records applied after the snapshot are gone after a restart and can be applied again`, async (t) => {
    const { storage, model, reopen } = await start(t);
    storage.applyFiles([
      model.create(1, 'a'),
      model.append(1, 'x'),
      model.create(2, 'b'),
      model.append(2, 'q'),
    ]);
    await storage.saveSnapshot(await written(storage, model));
    const later = [
      ...[model.append(1, 'y'), model.append(1, 'z'), model.trim(1, 1), model.delete(2)],
      ...[model.create(3, 'b'), model.append(3, 'new')],
    ];
    storage.applyFiles(later);
    await storage.close();
    const again = await reopen();
    const all = { from: 0, to: 100, bytesMax: 100 };
    t.deepEqual((await again.readRecords(1, all)).records.map(utf8Text), ['x']);
    t.deepEqual((await again.readRecords(2, all)).records.map(utf8Text), ['q']);
    await t.throwsAsync(again.readRecords(3, all), { instanceOf: RangeError });
    again.applyFiles(later);
    t.deepEqual((await again.readRecords(1, { ...all, from: 1 })).records.map(utf8Text), ['y', 'z']);
    t.deepEqual((await again.readRecords(3, all)).records.map(utf8Text), ['new']);
    await again.close();
  });

  test(`${name}: a log that is deleted while its records are held can be read until they are released`, async (t) => {
    const { storage, model } = await start(t);
    storage.applyFiles([model.create(1, 'a'), model.append(1, 'x')]);
    await storage.filesWritten();
    const release = storage.holdRecords();
    storage.applyFiles([model.append(1, 'y'), model.delete(1)]);
    await storage.filesWritten();
    const read = () => storage.readRecords(1, { from: 0, to: 9, bytesMax: 9 });
    t.deepEqual((await read()).records.map(utf8Text), ['x', 'y']);
    t.is((await storage.recordsBefore(1, 1)).bytes, 1);
    t.deepEqual(storage.fileStates(), []);
    release();
    await t.throwsAsync(read, { instanceOf: RangeError });
    await storage.close();
  });

  test(`${name}: records that are trimmed while they are held can be read until they are released`, async (t) => {
    const { storage, model } = await start(t);
    storage.applyFiles([model.create(1, 'a'), ...[...'abcd'].map((text) => model.append(1, text))]);
    storage.applyFiles([model.trim(1, 1)]);
    await storage.filesWritten();
    const read = async (from: number) =>
      (await storage.readRecords(1, { from, to: from + 1, bytesMax: 9 })).records.map(utf8Text);
    const release = storage.holdRecords();
    // The first trim keeps some of the held records. The later trims go past all of them.
    for (const [text, before] of [
      ['e', 3],
      ['f', 5],
      ['g', 6],
      ['h', 8],
    ] as const) {
      storage.applyFiles([model.append(1, text), model.trim(1, before)]);
      if (before !== 5) await storage.filesWritten();
    }
    for (let from = 1; from < 8; from++) {
      t.deepEqual(await read(from), ['abcdefgh'.charAt(from)]);
      t.is((await storage.recordsBefore(1, from)).bytes, from);
    }
    await t.throwsAsync(read(0), { instanceOf: RangeError });
    t.is(storage.fileState(1)?.start, 8);
    release();
    await t.throwsAsync(read(7), { instanceOf: RangeError });
    await storage.close();
  });

  test(`${name}: a snapshot that the log does not reach replaces the log`, async (t) => {
    const { storage, model, reopen } = await start(t);
    const watch = new DurableWatch(storage);
    await watch.reach(storage.write({ entries: entries(1, 4) }));
    const saved = storage.saveSnapshot(model.snapshot(100, 7));
    const next = storage.write({ entries: [entry(101, 'behind', 7)] });
    t.true(await saved);
    await watch.reach(next);
    t.deepEqual(watch.last, { write: 2, index: 101, term: 7 });
    await storage.close();
    const again = await reopen();
    t.is(again.recovered.snapshot?.index, 100);
    t.deepEqual(again.recovered.entries, [entry(101, 'behind', 7)]);
    await again.close();
  });

  test(`${name}: a snapshot with another term than the log's entry replaces the log`, async (t) => {
    const { storage, model, reopen } = await start(t);
    const before = new DurableWatch(storage);
    storage.write({ entries: entries(1, 9) });
    t.true(await storage.saveSnapshot(model.snapshot(4, 2)));
    await before.reach(storage.write({ hardState: { term: 3, votedFor: 'n1', commitIndex: 4 } }));
    t.deepEqual(before.last, { write: 2, index: 4, term: 2 }, 'nothing is left of the old log');
    await storage.close();
    const again = await reopen();
    t.is(again.recovered.hardState.term, 3);
    t.is(again.recovered.snapshot?.term, 2);
    t.deepEqual(again.recovered.entries, []);
    const watch = new DurableWatch(again);
    await watch.reach(again.write({ entries: [entry(5, 'x', 2)] }));
    t.deepEqual(watch.last, { write: 1, index: 5, term: 2 });
    await again.close();
    const third = await reopen();
    t.deepEqual(third.recovered.entries, [entry(5, 'x', 2)]);
    await third.close();
  });
}
