// Reads records while their logs grow, are trimmed and are deleted, and while snapshots remove unused files.

import assert from 'node:assert/strict';
import test from 'ava';
import { concatBytes, utf8Text } from '#core/base/bytes.ts';
import { crc32c } from '#core/base/crc32c.ts';
import { Prng } from '#core/base/prng.ts';
import type { LogInfo } from '#core/state-machine/commands.ts';
import type { Storage } from '#core/storage/interface.ts';
import { FaultyFileSystem } from '../support/faulty-file-system.ts';
import { scale } from '../support/scale.ts';
import { entry, LogModel } from '../support/storage-kit.ts';
import { openAt, TINY } from './record-kit.ts';

const STEPS = 150;

/** Every record that a log ever had, by log id. */
type Records = ReadonlyMap<number, readonly Uint8Array[]>;

/** Reads some records of one of these logs, and verifies their contents and start position. */
async function readSome(storage: Storage, logs: readonly LogInfo[], records: Records, prng: Prng) {
  const readable = logs.filter(({ start, count }) => start < count);
  if (readable.length === 0) return;
  const { id, start, count } = prng.pick(readable);
  const from = prng.between(start, count);
  const range = { from, to: prng.between(from + 1, count + 1), bytesMax: prng.between(1, 60) };
  const all = records.get(id) ?? [];
  const before = concatBytes(all.slice(0, from));
  const wanted = all.slice(from, range.to).map(utf8Text);
  const place = storage.recordsBefore(id, from);
  const found = (await storage.readRecords(id, range)).records.map(utf8Text);
  assert(found.length > 0);
  assert.deepEqual(found, wanted.slice(0, found.length));
  assert.deepEqual(await place, { bytes: before.length, chain: crc32c(before) });
}

async function live(storage: Storage, prng: Prng): Promise<void> {
  const model = new LogModel();
  const records = new Map<number, Uint8Array[]>();
  const infos = () => Array.from(model.logs.values(), ({ info }) => info);
  const holders: { readonly release: () => void; readonly logs: readonly LogInfo[] }[] = [];
  const reads: Promise<void>[] = [];
  let saving = Promise.resolve(true);
  const create = (id: number) => {
    storage.applyFiles([model.create(id, `log-${id}`)]);
    records.set(id, model.logs.get(id)?.records ?? []);
  };
  create(1);
  storage.write({ entries: [entry(1)] });
  for (let step = 2; step <= STEPS; step++) {
    storage.write({ entries: [entry(step)] });
    const { id, start, count } = prng.pick(infos());
    const dice = prng.between(0, 30);
    if (dice === 0) create(step);
    else if (dice === 1 && model.logs.size > 1) storage.applyFiles([model.delete(id)]);
    else if (dice < 7 && start < count)
      storage.applyFiles([model.trim(id, prng.between(start + 1, count + 1))]);
    else if (dice === 7) holders.push({ release: storage.holdRecords(), logs: infos() });
    else if (dice === 8) holders.shift()?.release();
    else if (dice === 9) await Promise.all([saving, ...reads.splice(0)]);
    else if (dice === 10) {
      await saving;
      saving = storage.saveSnapshot(model.snapshot(step));
    } else storage.applyFiles([model.append(id, `record ${step}`), model.append(id, `and ${step}`)]);
    for (const { logs } of [...holders, { logs: infos() }])
      reads.push(readSome(storage, logs, records, prng));
    // The test waits for one read. The others continue while files are created and removed.
    if (prng.chance(0.5)) await reads.at(-1);
  }
  await Promise.all([saving, ...reads]);
  for (const { release } of holders) release();
}

test('readRecords: returns current records and those present when the read began, whatever happens to the logs meanwhile', async (t) => {
  for (let seed = 1; seed <= scale(1_000); seed++) {
    const storage = await openAt(new FaultyFileSystem(), {}, TINY);
    try {
      await live(storage, new Prng(seed));
    } catch (error) {
      throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error });
    }
    await storage.close();
  }
  t.pass();
});
