// The storage finds damaged records, serves the others, and repairs them in place from another storage's copy.

import test from 'ava';
import { DamagedRecordsError } from '#core/base/errors.ts';
import { SCRUB_PAUSE_MS } from '#core/base/limits.ts';
import type { RecordRun } from '#core/base/record-page.ts';
import type { Storage } from '#core/storage/interface.ts';
import { CRASH_STATES, type FaultyFileSystem } from '../support/faulty-file-system.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { entries, type LogModel, newStorage, openOn, writeDurably } from '../support/storage-kit.ts';
import { assertRecords, DIRECTORY, save } from './record-kit.ts';

const DATA = `${DIRECTORY}/store/1-1.data`;
const INDEX = `${DIRECTORY}/store/1-1.index`;
const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** A disk with one log, whose records have a time from the third on, and a storage with an intact copy. */
async function twoCopies(count: number, trim = 0, padding = '') {
  const { fileSystem, storage, model } = await newStorage();
  storage.applyFiles([model.create(1, 'a', 2)]);
  for (let at = 0; at < count; at++) storage.applyFiles([model.append(1, `record ${at}${padding}`)]);
  await storage.filesWritten();
  if (trim > 0) storage.applyFiles([model.trim(1, trim)]);
  await storage.filesWritten();
  await save(storage, model, 1);
  await storage.close();
  return { disk: fileSystem.reboot(), peer: await openOn(fileSystem.reboot()), model };
}

async function start(disk: FaultyFileSystem, logsCheckedMax = 100) {
  const clock = new ManualClock();
  const storage = await openOn(disk, { clock, logsCheckedMax });
  storage.integrity.start(
    () => 5_000,
    () => {},
  );
  const step = async (): Promise<void> => {
    clock.advance(SCRUB_PAUSE_MS);
    await nextTurn();
  };
  const finishCheck = async (): Promise<void> => {
    do await step();
    while (storage.integrity.report.isChecking);
  };
  return { storage, step, finishCheck };
}

/** Repairs all known damage, and returns how many records were fetched. */
async function repair({ integrity }: Storage, peer: Storage): Promise<number> {
  let fetched = 0;
  for (let [range] = integrity.damage; range !== undefined; [range] = integrity.damage) {
    const request = await integrity.repairLocally(range.id, range);
    if (typeof request === 'number') continue;
    const run = (await peer.integrity.readCopy(request)) as RecordRun;
    if (!(await integrity.install(range.id, run))) throw new Error(`the copy of ${range.from} was refused`);
    fetched += run.count;
  }
  return fetched;
}

/** Starts on the damaged disk, repairs it, and verifies it after a power cut. Returns how many records were fetched. */
async function heal(
  disk: FaultyFileSystem,
  peer: Storage,
  model: LogModel,
  logsCheckedMax = 100,
): Promise<number> {
  const { storage, finishCheck } = await start(disk, logsCheckedMax);
  await finishCheck();
  const fetched = await repair(storage, peer);
  await assertRecords(storage, model);
  const after = await start(disk.powerCut({ names: 'synced', data: 'synced' }));
  await assertRecords(after.storage, model);
  await after.finishCheck();
  if (after.storage.integrity.damage.length > 0) throw new Error('damage is left');
  return fetched;
}

function flipped(disk: FaultyFileSystem, path: string, at: number): FaultyFileSystem {
  const [damaged, bytes] = [disk.reboot(), disk.get(path)];
  bytes[at] = (bytes[at] as number) ^ (1 << (at % 8));
  damaged.put(path, bytes);
  return damaged;
}

test('a bit flipped anywhere in a log’s files costs at most two records, and their copies restore the files', async (t) => {
  const { disk, peer, model } = await twoCopies(5);
  for (const path of [DATA, INDEX]) {
    for (let at = 0; at < disk.get(path).length; at++) {
      // The header ends with zeros that nothing reads.
      if (path === INDEX && at >= 56 && at < 64) continue;
      const damaged = flipped(disk, path, at);
      t.true((await heal(damaged, peer, model)) <= 2, `${path} at ${at}`);
      t.deepEqual(damaged.get(path), disk.get(path), `${path} at ${at}`);
    }
  }
});

for (const [trim, logsCheckedMax] of [
  [0, 100],
  [0, 0],
  [3, 100],
  [3, 0],
] as const) {
  test(`a missing, cut or unreadable file is repaired, with ${trim} records trimmed and ${logsCheckedMax} logs opened at a start`, async (t) => {
    const { disk, peer, model } = await twoCopies(6, trim);
    for (const path of [DATA, INDEX]) {
      const harms: ((damaged: FaultyFileSystem) => void)[] = [
        (damaged) => damaged.drop(path),
        (damaged) => [path, `${DIRECTORY}/files/a`].forEach((name) => void damaged.drop(name)),
        (damaged) => damaged.spoil(path, 0),
        (damaged) => damaged.put(path, disk.get(path).fill(0)),
        ...[0, 30, 70, disk.get(path).length - 1].map(
          (size) => (damaged: FaultyFileSystem) => damaged.put(path, disk.get(path).subarray(0, size)),
        ),
      ];
      for (const harm of harms) {
        const damaged = disk.reboot();
        harm(damaged);
        await t.notThrowsAsync(heal(damaged, peer, model, logsCheckedMax), `${path}: ${harm}`);
      }
    }
  });
}

test('a deleted data file comes back from its link in files/, without a copy', async (t) => {
  const { disk, peer, model } = await twoCopies(6);
  disk.drop(DATA);
  t.is(await heal(disk, peer, model), 0);
});

test('a rewritten log whose header is damaged gets it back with the first copy, and not the whole log', async (t) => {
  const { disk, peer, model } = await twoCopies(40, 20, '.'.repeat(30_000));
  const [index] = disk.paths('.index') as [string];
  t.not(index, INDEX);
  t.true((await heal(flipped(flipped(disk, index, 33), index, 34), peer, model)) < 10);
});

test('a flipped bit in the header of a rewritten log is corrected without a copy', async (t) => {
  const { disk, peer, model } = await twoCopies(8, 5, '.'.repeat(100_000));
  const [index] = disk.paths('.index') as [string];
  t.not(index, INDEX);
  for (const at of [0, 33, 55]) {
    for (const logsCheckedMax of [100, 0]) {
      const damaged = flipped(disk, index, at);
      t.is(await heal(damaged, peer, model, logsCheckedMax), 0);
      t.deepEqual(damaged.get(index), disk.get(index));
    }
  }
});

test('an unreadable block in the middle of a log costs only its records', async (t) => {
  const { disk, peer, model } = await twoCopies(40, 0, '.'.repeat(1_000));
  disk.spoil(DATA, 20_000);
  t.is(await heal(disk, peer, model), 5);
});

test('a full disk that interrupts the clearing of an unreadable block leaves no zeros after the records', async (t) => {
  const { disk, peer } = await twoCopies(6);
  const { length } = disk.get(DATA);
  disk.spoil(DATA, 0);
  const { storage, finishCheck } = await start(disk);
  await finishCheck();
  disk.intercept = () => {
    disk.intercept = () => {};
    disk.put(DATA, new Uint8Array(length + 512));
    throw Object.assign(new Error('no space'), { code: 'ENOSPC' });
  };
  await t.throwsAsync(repair(storage, peer), { message: /refused/ });
  await repair(storage, peer);
  t.is(disk.get(DATA).length, length);
});

test('records can be appended and read whatever has happened to the end of the files', async (t) => {
  const harms: ((disk: FaultyFileSystem) => void)[] = [
    (disk) => [DATA, INDEX, `${DIRECTORY}/files/a`].forEach((path) => void disk.drop(path)),
    (disk) => disk.put(INDEX, disk.get(INDEX).subarray(0, 70)),
    (disk) => disk.spoil(DATA, 0),
    (disk) => disk.spoil(INDEX, 0),
  ];
  for (const harm of harms) {
    for (const [trim, logsCheckedMax] of [
      [0, 100],
      [0, 0],
      [3, 100],
    ] as const) {
      const { disk, model } = await twoCopies(6, trim);
      harm(disk);
      const { storage } = await start(disk, logsCheckedMax);
      storage.onFatal((error) => t.fail(error.message));
      storage.applyFiles([model.append(1, 'new')]);
      await save(storage, model, 2);
      const { records } = await (await openOn(disk.reboot())).readRecords(1, { from: 6, to: 7, bytesMax: 9 });
      t.is(Buffer.concat(records).toString(), 'new', `${harm}`);
    }
  }
});

test('a read returns the records before the damage, and a zeroed entry does not merge the records before it', async (t) => {
  const { disk } = await twoCopies(6);
  disk.put(INDEX, disk.get(INDEX).fill(0, 64 + 12, 64 + 24));
  const storage = await openOn(disk);
  const read = (from: number) => storage.readRecords(1, { from, to: 6, bytesMax: 999 });
  t.is((await read(0)).records.length, 1);
  for (const from of [1, 2])
    t.like(await t.throwsAsync(read(from), { instanceOf: DamagedRecordsError }), { from, to: 3 });
  t.is((await read(3)).records.length, 3);
  await t.throwsAsync(storage.recordsBefore(1, 2), { instanceOf: DamagedRecordsError });
});

test('a copy is refused if its data, a boundary or a time is wrong, or if it is of another history', async (t) => {
  const { disk, peer } = await twoCopies(6);
  disk.put(DATA, disk.get(DATA).fill(0, 24, 40));
  const { storage, finishCheck } = await start(disk);
  await finishCheck();
  const request = { id: 1, from: 3, to: 5, timedFrom: 2 };
  const run = (await peer.integrity.readCopy(request)) as RecordRun;
  const changed = (bytes: Uint8Array, at: number) => bytes.with(at, (bytes[at] as number) - 1);
  const wrong = [
    { ...run, data: changed(run.data, 3) },
    { ...run, entries: changed(run.entries, 0) },
    { ...run, entries: changed(run.entries, 13) },
    (await (await twoCopies(6, 0, '!')).peer.integrity.readCopy(request)) as RecordRun,
  ];
  for (const copy of wrong) t.false(await storage.integrity.install(1, copy));
  t.true(await storage.integrity.install(1, run));
});

test('a power cut at any step of a repair leaves the intact records intact, and the repair possible', async (t) => {
  const { disk, peer, model } = await twoCopies(6, 1);
  for (const [path, at] of [
    [DATA, 26],
    [INDEX, 64 + 24 + 20],
    [INDEX, 20],
  ] as const) {
    for (let call = 1, hasCrashed = true; hasCrashed; call++) {
      // One bit of a header would be corrected without a copy.
      const damaged = flipped(flipped(disk, path, at), path, at + 1);
      const { storage, finishCheck } = await start(damaged);
      await finishCheck();
      damaged.crashAt = damaged.calls + call;
      hasCrashed = await Promise.race([
        damaged.crashed.then(() => true),
        repair(storage, peer).then(() => false),
      ]);
      for (const state of CRASH_STATES)
        t.true((await heal(damaged.powerCut(state), peer, model)) <= (at < 64 && path === INDEX ? 5 : 2));
    }
  }
});

test('damage and repairs are remembered across a restart, and a healthy check after a start writes nothing', async (t) => {
  const { disk, peer } = await twoCopies(6);
  const healthy = await start(disk);
  const { calls } = disk;
  await healthy.finishCheck();
  await healthy.step();
  t.is(disk.calls, calls);
  t.like(healthy.storage.integrity.report, { checkedAtMs: 5_000, repairCount: 0 });

  const damaged = flipped(disk, DATA, 26);
  const first = await start(damaged);
  await first.finishCheck();
  await first.step();
  const rebooted = damaged.reboot();
  const second = await start(rebooted);
  t.like(second.storage.integrity.damage, [{ name: 'a', from: 3, to: 4, isLost: false }]);
  await repair(second.storage, peer);
  await second.step();
  const { integrity } = (await start(rebooted.reboot())).storage;
  t.deepEqual(integrity.damage, []);
  t.like(integrity.report, { repairCount: 1, repairedAtMs: 5_000 });
});

test('damaged records that the replay of the WAL rewrites count as repaired', async (t) => {
  const { disk, model } = await twoCopies(6);
  const first = await start(disk);
  first.storage.applyFiles([model.append(1, 'new')]);
  await first.storage.filesWritten();
  disk.put(DATA, disk.get(DATA).fill(0, 44, 50));
  await first.finishCheck();
  await first.storage.close();
  const { integrity } = (await start(disk.reboot())).storage;
  t.like(integrity.damage, [{ from: 5, to: 6 }]);
  t.like(integrity.report, { repairCount: 1, repairedAtMs: 5_000 });
});

test('a start reads no more of a log with many records than of one with few', async (t) => {
  const bytesRead = async (count: number): Promise<number> => {
    const { disk } = await twoCopies(count);
    const open = disk.open.bind(disk);
    let bytes = 0;
    disk.open = async (path, mode) => {
      const file = await open(path, mode);
      const read = file.read.bind(file);
      file.read = (target, position) => {
        if (path === DATA || path === INDEX) bytes += target.length;
        return read(target, position);
      };
      return file;
    };
    await start(disk);
    return bytes;
  };
  const few = await bytesRead(10);
  t.true(few > 0);
  t.is(await bytesRead(5_000), few);
});

test('a check continues after each restart, so it ends however short the uptime is', async (t) => {
  let { disk } = await twoCopies(40, 0, '.'.repeat(100_000));
  let starts = 0;
  for (let isDone = false; !isDone && starts < 10; starts++) {
    const { storage, step } = await start(disk);
    await step();
    isDone = storage.integrity.report.checkedAtMs !== null;
    await storage.close();
    disk = disk.reboot();
  }
  t.true(starts > 2 && starts < 10, `${starts} starts`);
});

test('a damaged WAL, snapshot or identity is rewritten, with the storage id, the vote and the unapplied entries', async (t) => {
  for (const part of ['/wal/', '/snapshots/', '/identity']) {
    for (const isDeleted of [false, true]) {
      const { disk, model } = await twoCopies(3);
      const { storage, finishCheck } = await start(disk);
      const [hardState, laterEntries] = [{ term: 5, votedFor: 'n2', commitIndex: 1 }, entries(2, 5)];
      await writeDurably(storage, { hardState, entries: laterEntries });
      const [path] = disk.paths(part) as [string];
      if (isDeleted) disk.drop(path);
      else disk.put(path, disk.get(path).fill(0xff, 30, 31));
      await finishCheck();
      t.true(storage.integrity.needsRewrite, path);
      t.true(await storage.saveSnapshot({ ...model.snapshot(1), laterEntries }));
      t.like(storage.integrity.report, { damagedFileCount: 0, repairCount: 1 });
      const { recovered } = await openOn(disk.powerCut({ names: 'synced', data: 'synced' }));
      t.like(recovered, { storageId: storage.recovered.storageId, hardState, entries: laterEntries });
    }
  }
});
