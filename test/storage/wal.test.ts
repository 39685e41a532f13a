import test, { type ExecutionContext } from 'ava';
import { concatBytes, utf8, Writer } from '#core/base/bytes.ts';
import { PREALLOCATE_BYTES } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import type { LogEntry } from '#core/raft/types.ts';
import { DamageError, type Storage } from '#core/storage/interface.ts';
import { decodeSegmentHeader, stampRecord, writeRecord } from '#core/storage/wal/format.ts';
import { FaultyFileSystem } from '../support/faulty-file-system.ts';
import { same } from '../support/same.ts';
import { scale } from '../support/scale.ts';
import { recordOffsets, recordsOf } from '../support/segment.ts';
import {
  abandonedClock,
  DurableWatch,
  entries,
  entry,
  LogModel,
  newStorage,
  openTest,
  writeDurably,
} from '../support/storage-kit.ts';
import { DIRECTORY } from './record-kit.ts';

const FIRST = `${DIRECTORY}/wal/0000000000000001.wal`;
const SECOND = `${DIRECTORY}/wal/0000000000000002.wal`;

const OPTIONS = { clock: abandonedClock, segmentBytes: 1_000_000 };

function open(fileSystem: FaultyFileSystem, segmentBytes = OPTIONS.segmentBytes): Promise<Storage> {
  return openTest(DIRECTORY, { clock: abandonedClock, fileSystem, segmentBytes });
}

/** Writes each list of entries as one batch, then simulates a crash by not closing. */
async function writeBatches(
  batches: readonly (readonly LogEntry[])[],
  options: { readonly segmentBytes?: number; readonly close?: boolean } = {},
): Promise<FaultyFileSystem> {
  const fileSystem = new FaultyFileSystem();
  const storage = await open(fileSystem, options.segmentBytes);
  for (const batch of batches) await writeDurably(storage, { entries: batch });
  if (options.close === true) await storage.close();
  const disk = fileSystem.reboot();
  // Strip the preallocated zeros, so that a test knows each byte.
  disk.put(FIRST, recordsOf(disk.get(FIRST)));
  return disk;
}

/** A disk that differs from `fileSystem` in one file. */
function withFile(fileSystem: FaultyFileSystem, path: string, bytes: Uint8Array): FaultyFileSystem {
  const copy = fileSystem.reboot();
  copy.put(path, bytes);
  return copy;
}

function flipped(bytes: Uint8Array, at: number, bit: number): Uint8Array {
  const copy = Uint8Array.from(bytes);
  copy[at] = (copy[at] as number) ^ (1 << bit);
  return copy;
}

/** Every position in the long tier, a few dozen in the quick one. Always includes the edges. */
function positions(low: number, high: number): number[] {
  const count = Math.min(high - low, scale((high - low) * 2));
  const all = new Set([low, high - 1]);
  for (let at = 0; at < count; at++) all.add(low + Math.floor((at * (high - low)) / count));
  return [...all];
}

/** The contents of the directory, without the lock. */
function unlocked(fileSystem: FaultyFileSystem): [string, string][] {
  return [...fileSystem.contents()].map(([path, bytes]) => [path, bytes.toString('hex')]);
}

async function assertDamage(
  t: ExecutionContext,
  fileSystem: FaultyFileSystem,
  expected: { readonly file: string; readonly offset: number; readonly about: string },
): Promise<void> {
  const before = unlocked(fileSystem);
  const error = await t.throwsAsync(open(fileSystem), { instanceOf: DamageError }, expected.about);
  t.is(error?.file, expected.file.slice(DIRECTORY.length + 1), expected.about);
  t.is(error?.offset, expected.offset, expected.about);
  t.regex(error?.message ?? '', new RegExp(`${expected.offset}`));
  same(t, unlocked(fileSystem), before, 'nothing was changed');
}

const BATCHES = [entries(1, 3), entries(3, 4), [entry(4, 'x'.repeat(60)), entry(5)], [entry(6), entry(7)]];
const ACKNOWLEDGED = BATCHES.slice(0, -1).flat();

test('recoverLog: a WAL truncated at every byte of its last batch gives exactly the acknowledged entries', async (t) => {
  const disk = await writeBatches(BATCHES);
  const whole = disk.get(FIRST);
  const offsets = recordOffsets(whole);
  const durable = offsets.at(-2) as number;
  const random = new Prng(7);
  for (let end = durable; end < whole.length; end++) {
    const cut = whole.subarray(0, end);
    const rest = whole.length - end;
    const tails = {
      cut,
      zeros: concatBytes([cut, new Uint8Array(rest)]),
      garbage: concatBytes([cut, random.bytes(rest)]),
    };
    for (const [about, bytes] of Object.entries(tails)) {
      const after = withFile(disk, FIRST, bytes);
      const storage = await open(after);
      same(t, storage.recovered.entries, ACKNOWLEDGED, `${about} at ${end}`);
      const tornEnd = bytes.findLastIndex((byte) => byte !== 0) + 1;
      t.is(storage.recovered.cutBytes, Math.max(0, tornEnd - durable), `${about} at ${end}`);
      t.false(storage.recovered.sealed);
      t.is(after.get(FIRST).length, durable, 'the tail is gone from the disk too');
      if (end % 16 === 0) await assertWritable(t, after, storage);
    }
  }
  const storage = await open(withFile(disk, FIRST, whole));
  t.deepEqual(storage.recovered.entries, BATCHES.flat(), 'the whole batch was there');
  t.is(storage.recovered.cutBytes, 0);
});

/** After a torn tail the log is written and read like any other. */
async function assertWritable(t: ExecutionContext, disk: FaultyFileSystem, storage: Storage): Promise<void> {
  await writeDurably(storage, { entries: [entry(6, 'after', 2)] });
  const again = await open(disk.reboot());
  t.deepEqual(again.recovered.entries, [...ACKNOWLEDGED, entry(6, 'after', 2)]);
}

test('recoverLog: a bit flipped anywhere below the last batch is corruption, reported with segment and offset', async (t) => {
  const disk = await writeBatches(BATCHES);
  const whole = disk.get(FIRST);
  const offsets = recordOffsets(whole);
  const last = offsets.at(-2) as number;
  for (const at of positions(0, last)) {
    const record = offsets.findLast((offset) => offset <= at) ?? 0;
    const damaged = withFile(disk, FIRST, flipped(whole, at, at % 8));
    await assertDamage(t, damaged, { file: FIRST, offset: record, about: `bit at ${at}` });
  }
});

test('recoverLog: two damaged batches in a row are reported as damage too', async (t) => {
  const disk = await writeBatches(BATCHES);
  const whole = disk.get(FIRST);
  const [, second = 0, third = 0] = recordOffsets(whole);
  const damaged = withFile(disk, FIRST, flipped(flipped(whole, second + 30, 1), third + 30, 1));
  await assertDamage(t, damaged, { file: FIRST, offset: second, about: 'two of four' });
});

test('openStorage: rewrites the last batch after a crash, because its first write may not have reached the disk', async (t) => {
  const disk = await writeBatches(BATCHES);
  const offsets = recordOffsets(disk.get(FIRST));
  const lastBytes = disk.get(FIRST).length - (offsets.at(-2) as number);
  const written = async (fileSystem: FaultyFileSystem): Promise<{ bytes: number; storage: Storage }> => {
    let bytes = 0;
    fileSystem.intercept = (call) => {
      if (call.operation === 'write' && call.path === FIRST) bytes += call.bytes;
    };
    return { storage: await open(fileSystem), bytes };
  };
  const crashed = disk.reboot();
  const { bytes, storage } = await written(crashed);
  t.is(bytes, lastBytes);
  t.deepEqual(storage.recovered.entries, BATCHES.flat());
  await storage.close();
  t.is((await written(crashed.reboot())).bytes, 0, 'after a clean shutdown nothing is rewritten');
});

test('recoverLog: a final batch with a flipped bit looks like a torn one, and is truncated', async (t) => {
  const disk = await writeBatches(BATCHES);
  const whole = disk.get(FIRST);
  const last = recordOffsets(whole).at(-2) as number;
  for (const at of positions(last, whole.length)) {
    const storage = await open(withFile(disk, FIRST, flipped(whole, at, at % 8)));
    same(t, storage.recovered.entries, ACKNOWLEDGED);
    t.is(storage.recovered.cutBytes, whole.length - last);
  }
});

test('recoverLog: after a clean shutdown, a flipped bit in the final batch is corruption', async (t) => {
  const disk = await writeBatches(BATCHES, { close: true });
  const whole = disk.get(FIRST);
  const offsets = recordOffsets(whole);
  const [last, seal] = [offsets.at(-3) as number, offsets.at(-2) as number];
  for (const at of positions(last, seal)) {
    const damaged = withFile(disk, FIRST, flipped(whole, at, at % 8));
    await assertDamage(t, damaged, { file: FIRST, offset: last, about: `bit at ${at}` });
  }
  const storage = await open(withFile(disk, FIRST, flipped(whole, seal + 3, 1)));
  t.deepEqual(storage.recovered.entries, BATCHES.flat(), 'a seal that is lost costs nothing');
  t.false(storage.recovered.sealed);
});

test('recoverLog: a write after a clean shutdown unseals the WAL, so a torn last batch is truncated again', async (t) => {
  const disk = await writeBatches(BATCHES.slice(0, -1), { close: true });
  const storage = await open(disk);
  t.true(storage.recovered.sealed);
  const size = disk.get(FIRST).length;
  await writeDurably(storage, { entries: [entry(6)] });
  const after = disk.reboot();
  const whole = recordsOf(after.get(FIRST));
  t.deepEqual((await open(after)).recovered.entries, [...ACKNOWLEDGED, entry(6)]);
  const torn = await open(withFile(disk, FIRST, whole.subarray(0, whole.length - 1)));
  t.deepEqual(torn.recovered.entries, ACKNOWLEDGED);
  t.is(torn.recovered.cutBytes, whole.length - 1 - size);
});

test('Wal: a restart without any write adds no second seal', async (t) => {
  const disk = await writeBatches(BATCHES, { close: true });
  const before = disk.get(FIRST).toString('hex');
  await (await open(disk)).close();
  t.is(disk.get(FIRST).toString('hex'), before);
});

test('recoverLog: in an older segment, a flipped bit or a truncation is corruption even in the last batch', async (t) => {
  const disk = await writeBatches(BATCHES, { segmentBytes: 300 });
  const whole = disk.get(FIRST);
  t.deepEqual((await open(disk.reboot())).recovered.entries, BATCHES.flat());
  const offsets = recordOffsets(whole);
  for (const at of positions(0, whole.length)) {
    const record = offsets.findLast((offset) => offset <= at) ?? 0;
    const damaged = withFile(disk, FIRST, flipped(whole, at, at % 8));
    await assertDamage(t, damaged, { file: FIRST, offset: record, about: `bit at ${at}` });
  }
  for (const size of [0, 10, offsets[1] as number, whole.length - 1]) {
    const record =
      size === (offsets[1] as number) ? size : (offsets.findLast((offset) => offset < size) ?? 0);
    const expected = {
      file: FIRST,
      offset: size < (offsets[0] as number) ? 0 : record,
      about: `cut to ${size}`,
    };
    await assertDamage(t, withFile(disk, FIRST, whole.subarray(0, size)), expected);
  }
  const longer = withFile(disk, FIRST, concatBytes([whole, new Uint8Array(5)]));
  await assertDamage(t, longer, { file: FIRST, offset: whole.length, about: 'longer than it was' });
});

test('recoverLog: a segment that is missing or misnamed is corruption', async (t) => {
  const disk = await writeBatches(
    [...BATCHES, ...Array.from({ length: 8 }, (_, at) => [entry(8 + at, 'y'.repeat(90))])],
    {
      segmentBytes: 300,
    },
  );
  const missing = disk.reboot();
  missing.drop(SECOND);
  await assertDamage(t, missing, { file: SECOND, offset: 0, about: 'missing' });
  const none = disk.reboot();
  for (const path of disk.contents().keys()) if (path.includes('/wal/')) none.drop(path);
  await assertDamage(t, none, { file: FIRST, offset: 0, about: 'all missing' });
  const swapped = withFile(disk, SECOND, disk.get(FIRST));
  await assertDamage(t, swapped, { file: SECOND, offset: 0, about: "another's bytes" });
});

test('recoverLog: a missing segment after the snapshot is corruption, even if older segments exist', async (t) => {
  const { fileSystem, storage } = await newStorage(OPTIONS);
  await writeDurably(storage, { entries: [entry(1), entry(2)] });
  const first = Uint8Array.from(fileSystem.get(FIRST));
  t.true(await storage.saveSnapshot(new LogModel().snapshot(2)));
  await writeDurably(storage, { entries: [entry(3)] });
  const disk = withFile(fileSystem, FIRST, recordsOf(first));
  disk.drop(SECOND);
  await assertDamage(t, disk, { file: SECOND, offset: 0, about: 'entry 3 was durable' });
});

test('recoverLog: a log of another storage is refused', async (t) => {
  const disk = await writeBatches(BATCHES);
  const other = new FaultyFileSystem();
  const entropy = new Prng(99);
  await (await openTest(DIRECTORY, { fileSystem: other, entropy })).close();
  const mixed = withFile(disk, FIRST, other.get(FIRST));
  await assertDamage(t, mixed, { file: FIRST, offset: 0, about: 'foreign' });
});

test('recoverLog: data that look like a record of the log are not mistaken for one', async (t) => {
  const disk = await writeBatches(BATCHES.slice(0, -1));
  const segment = disk.get(FIRST);
  const head = decodeSegmentHeader(segment);
  if (!head.ok) throw new Error(head.problem);
  // The best possible forgery: a real record, copied from elsewhere in this segment.
  const offsets = recordOffsets(segment);
  const copied = segment.subarray(offsets[0], offsets[1]);
  const proved = { segment: 1, offset: offsets[0] as number };
  const writer = new Writer();
  writeRecord(writer, head.header, {
    type: 'batch',
    durableUpTo: proved,
    hardState: { term: 99, votedFor: null, commitIndex: 0 },
    entries: [entry(1, 'forged', 99)],
  });
  const forged = writer.finish();
  stampRecord({ ...head.header, salt: new Uint8Array(16) }, 400, forged);
  const data = concatBytes([copied, forged, utf8('brmblwal'), copied]);
  const storage = await open(disk);
  await writeDurably(storage, { entries: [entry(6, data)] });
  const whole = recordsOf(disk.get(FIRST));
  t.deepEqual((await open(disk.reboot())).recovered.entries.at(-1), entry(6, data));
  for (const size of [whole.length - 1, whole.length - 5, whole.length - copied.length]) {
    const torn = await open(withFile(disk, FIRST, whole.subarray(0, size)));
    t.deepEqual(torn.recovered.entries, ACKNOWLEDGED, `torn at ${size}`);
  }
  // The same bytes where the torn batch should begin.
  const raw = await open(withFile(disk, FIRST, concatBytes([segment, data])));
  t.deepEqual(raw.recovered.entries, ACKNOWLEDGED);
  t.is(raw.recovered.cutBytes, data.length);
});

test('Wal: small batches overwrite preallocated zeros, which never remain after a seal or in a full segment', async (t) => {
  const fileSystem = new FaultyFileSystem();
  const storage = await open(fileSystem, 3 * PREALLOCATE_BYTES);
  const sizes = new Set<number>();
  let index = 0;
  for (let batch = 0; batch < 50; batch++) {
    await writeDurably(storage, { entries: [entry(++index, 'x'.repeat(1_000))] });
    sizes.add(fileSystem.get(FIRST).length);
  }
  t.is(sizes.size, 1, [...sizes].join(' '));
  const grown = fileSystem.get(FIRST).length;
  await writeDurably(storage, { entries: [entry(++index, 'y'.repeat(PREALLOCATE_BYTES))] });
  t.true(fileSystem.get(FIRST).length < grown + PREALLOCATE_BYTES, 'a large batch preallocates nothing');
  const beforeCrash = await open(fileSystem.reboot(), 3 * PREALLOCATE_BYTES);
  t.is(beforeCrash.recovered.entries.length, index);
  t.is(beforeCrash.recovered.cutBytes, 0, 'zeros are not a torn batch');
  while (!fileSystem.contents().has(SECOND)) {
    await writeDurably(storage, { entries: [entry(++index, 'z'.repeat(2_000))] });
  }
  await storage.close();
  for (const path of [FIRST, SECOND]) same(t, fileSystem.get(path), recordsOf(fileSystem.get(path)));
  const again = await open(fileSystem.reboot(), 3 * PREALLOCATE_BYTES);
  t.true(again.recovered.sealed);
  t.is(again.recovered.entries.length, index);
});

test('Wal: a batch of up to 16 KiB preallocates zeros, and a larger one does not', async (t) => {
  for (const [sizeBytes, preallocates] of [
    [4_096, true],
    [16_000, true],
    [16_384, false],
  ] as const) {
    const fileSystem = new FaultyFileSystem();
    const storage = await open(fileSystem, 3 * PREALLOCATE_BYTES);
    const entries = [entry(1, 'x'.repeat(sizeBytes))];
    await writeDurably(storage, { entries });
    t.is(fileSystem.get(FIRST).length === PREALLOCATE_BYTES, preallocates, `${sizeBytes} bytes`);
    t.deepEqual((await open(fileSystem.reboot(), 3 * PREALLOCATE_BYTES)).recovered.entries, entries);
  }
});

test('Wal: a write begins at once, and writes that arrive during its sync share the next sync', async (t) => {
  const { fileSystem, storage } = await newStorage(OPTIONS);
  const watch = new DurableWatch(storage);
  const { promise: held, resolve: release } = Promise.withResolvers<void>();
  let isHeld = false;
  fileSystem.intercept = (call) => {
    if (call.operation !== 'sync' || isHeld) return;
    isHeld = true;
    return held;
  };
  storage.write({ entries: [entry(1)] });
  while (!isHeld) await new Promise((resolve) => setImmediate(resolve));
  for (let index = 2; index <= 20; index++) storage.write({ entries: [entry(index)] });
  t.deepEqual(watch.reports, []);
  t.true(storage.stalledMs >= 0);
  release();
  await watch.reach(20);
  t.deepEqual(
    watch.reports.map((report) => report.write),
    [1, 20],
  );
  t.is(storage.counters.syncs, 2);
  t.is(
    storage.counters.syncBuckets.reduce((sum, count) => sum + count, 0),
    2,
  );
});

test('Wal: if several votes share a batch, the last one counts', async (t) => {
  const { fileSystem, storage } = await newStorage(OPTIONS);
  const watch = new DurableWatch(storage);
  const votes = [1, 2, 3].map((term) => ({ term, votedFor: `n${term}`, commitIndex: 0 }));
  // The first is written at once, and the others together after it.
  const writes = votes.map((hardState) => storage.write({ hardState }));
  await watch.reach(writes.at(-1) as number);
  const { recovered } = await open(fileSystem.reboot());
  t.deepEqual(recovered.hardState, votes.at(-1));
});

test('Wal: an idle storage writes nothing', async (t) => {
  const { fileSystem, storage } = await newStorage(OPTIONS);
  await writeDurably(storage, { entries: entries(1, 5) });
  const { calls } = fileSystem;
  const { bytesWritten } = storage.counters;
  // Runs many turns of the event loop, and enough time for every timer to fire.
  const until = performance.now() + 700;
  while (performance.now() < until) {
    t.is(storage.space, 'ok');
    t.true(storage.freeBytes > 0);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  t.is(fileSystem.calls, calls);
  t.is(storage.counters.bytesWritten, bytesWritten);
  await storage.close();
});

test('Wal: starts a new segment when one is full, and gives an oversized batch its own segment', async (t) => {
  const fileSystem = new FaultyFileSystem();
  const storage = await open(fileSystem, 2_000);
  const written = [entry(1), entry(2, 'x'.repeat(5_000)), ...entries(3, 60)];
  for (const one of written) await writeDurably(storage, { entries: [one] });
  const segments = [...fileSystem.contents()].filter(([path]) => path.includes('/wal/'));
  t.true(segments.length > 2);
  const again = await open(fileSystem.reboot(), 2_000);
  t.deepEqual(again.recovered.entries, written);
});

test('recoverLog: an entry may replace the end of a segment that a snapshot has made obsolete', async (t) => {
  const { fileSystem, storage, model } = await newStorage(OPTIONS);
  await writeDurably(storage, { entries: entries(1, 4) });
  t.true(await storage.saveSnapshot(model.snapshot(1)));
  await writeDurably(storage, { entries: [entry(3, 'of the next leader', 2)] });
  t.true(await storage.saveSnapshot(model.snapshot(2)));
  t.false([...fileSystem.contents()].some(([path]) => path === FIRST));
  const again = await open(fileSystem.reboot());
  t.deepEqual(again.recovered.entries, [entry(3, 'of the next leader', 2)]);
});

test('recoverLog: a later entry may replace even more of a segment that a snapshot has made obsolete', async (t) => {
  const { fileSystem, storage, model } = await newStorage(OPTIONS);
  await writeDurably(storage, { entries: entries(1, 5) });
  t.true(await storage.saveSnapshot(model.snapshot(1)));
  await writeDurably(storage, { entries: [entry(4, 'of the next leader', 2)] });
  await writeDurably(storage, { entries: entries(2, 4, 3) });
  t.true(await storage.saveSnapshot(model.snapshot(2, 3)));
  t.false([...fileSystem.contents()].some(([path]) => path === FIRST));
  const again = await open(fileSystem.reboot());
  t.deepEqual(again.recovered.entries, entries(3, 4, 3));
});

test('openStorage: a power cut after each write loses nothing that was durable', async (t) => {
  const fileSystem = new FaultyFileSystem();
  let disk = fileSystem;
  const all: LogEntry[] = [];
  for (let round = 1; round <= 20; round++) {
    const storage = await open(disk, 500);
    t.deepEqual(storage.recovered.entries, all);
    const next = entry(round, 'z'.repeat(round * 10));
    await writeDurably(storage, {
      entries: [next],
      hardState: { term: round, votedFor: `n${round}`, commitIndex: 0 },
    });
    all.push(next);
    disk = disk.powerCut({ names: 'synced', data: 'synced' });
  }
  const last = await open(disk);
  t.deepEqual(last.recovered.hardState, { term: 20, votedFor: 'n20', commitIndex: 0 });
});
