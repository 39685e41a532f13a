// Random appends, trims, deletions, holds and snapshots that overlap, while the disk fills up, retention and the cluster
// version change, and the power is cut.

import assert from 'node:assert/strict';
import test from 'ava';
import { crc32c } from '#core/base/crc32c.ts';
import { Prng } from '#core/base/prng.ts';
import type { LogInfo, Retention } from '#core/state-machine/commands.ts';
import type { Storage } from '#core/storage/interface.ts';
import { CRASH_STATES, FaultyFileSystem } from '../support/faulty-file-system.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { scale } from '../support/scale.ts';
import { entry, LogModel, type ModelLog, modelTime, TestLogger } from '../support/storage-kit.ts';
import { assertRecords, DIRECTORY, dataFiles, openAt } from './record-kit.ts';

const SEEDS = scale(10) < 10 ? 20 : 1_000;
const STEPS = 250;
const RETENTIONS: readonly Retention[] = [{}, { bytes: 1_000 }, { bytes: 30_000 }, { ageMs: 1 }];

function copyOf(model: LogModel): LogModel {
  const copy = new LogModel();
  for (const [id, log] of model.logs) copy.logs.set(id, { ...log, records: [...log.records] });
  return copy;
}

class Run {
  readonly #prng: Prng;
  readonly #cluster: { version: number; keep: Retention };
  readonly #logger = new TestLogger();
  /** The logs as of each snapshot, by its index. */
  readonly #books = new Map([[0, new LogModel()]]);
  readonly #failures: unknown[] = [];
  #disk = new FaultyFileSystem();
  #clock = new ManualClock();
  #storage!: Storage;
  #model = new LogModel();
  #holds: (() => void)[] = [];
  #isSaving = false;
  #index = 0;
  #nextId = 1;

  constructor(seed: number) {
    this.#prng = new Prng(seed);
    this.#cluster = { version: this.#prng.pick([4, 5]), keep: this.#prng.pick(RETENTIONS) };
  }

  async run(): Promise<void> {
    await this.#open();
    for (let step = 0; step < STEPS; step++) {
      await this.#step();
      // The storage works in microtasks, so this interrupts it at any point.
      for (let turns = this.#prng.pick([0, 0, 5, 40, 300]); turns > 0; turns--) await null;
    }
    this.#disk.capacityBytes = Number.POSITIVE_INFINITY;
    for (const release of this.#holds) release();
    await this.#pass(12);
    assert(!this.#isSaving && (await this.#save()));
    await this.#pass(6);
    this.#checkFiles();
    this.#disk = this.#disk.powerCut({ names: 'synced', data: 'synced' });
    await this.#open();
    assert.deepEqual(this.#failures, []);
    assert(!this.#logger.has('renamed a file in files/') && !this.#logger.has('does not match'));
  }

  async #open(): Promise<void> {
    this.#clock = new ManualClock();
    const sizes = {
      segmentBytes: 200 * 256,
      reserveBytes: 16_384,
      logsCheckedMax: this.#prng.pick([0, 100]),
    };
    const options = { clock: this.#clock, logger: this.#logger, ...sizes };
    this.#storage = await openAt(this.#disk, this.#cluster, options);
    this.#storage.onFatal((error) => this.#failures.push(error));
    const { snapshot, entries } = this.#storage.recovered;
    this.#model = copyOf(this.#books.get(snapshot?.index ?? 0) as LogModel);
    this.#index = entries.at(-1)?.index ?? snapshot?.index ?? 0;
    [this.#isSaving, this.#holds] = [false, []];
    await assertRecords(this.#storage, this.#model);
  }

  async #pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      this.#clock.advance(1_000);
      await new Promise((resolve) => setImmediate(resolve));
    }
  }

  async #save(): Promise<boolean> {
    const storage = this.#storage;
    this.#isSaving = true;
    this.#index += 1;
    storage.write({ entries: [entry(this.#index)] });
    this.#books.set(this.#index, copyOf(this.#model));
    const isSaved = await storage.saveSnapshot(this.#model.snapshot(this.#index));
    if (storage === this.#storage) this.#isSaving = false;
    return isSaved;
  }

  async #step(): Promise<void> {
    const [prng, storage, model, disk] = [this.#prng, this.#storage, this.#model, this.#disk];
    const note = (error: unknown): void => void this.#failures.push(error);
    const logs = Array.from(model.logs.values(), ({ info }) => info);
    const dice = prng.between(0, 60);
    if (logs.length === 0 || dice === 0) {
      const name = `log-${prng.between(0, 3)}`;
      const timedFrom = prng.pick([0, 3, 20, Number.POSITIVE_INFINITY]);
      if (logs.every((log) => log.name !== name))
        storage.applyFiles([model.create(this.#nextId++, name, timedFrom)]);
    } else if (dice < 2) this.#holds.push(storage.holdRecords());
    else if (dice < 4) this.#holds.pop()?.();
    else if (dice < 8) void (this.#isSaving || this.#save().catch(note));
    else if (dice < 9) {
      disk.capacityBytes = 2 ** 40;
      if (prng.chance(0.5)) disk.capacityBytes -= (await disk.space()).freeBytes - 4_096 * prng.between(0, 8);
    } else if (dice < 10)
      Object.assign(this.#cluster, prng.pick([{ version: 5 }, { keep: prng.pick(RETENTIONS) }]));
    else if (dice < 13) {
      this.#disk = disk.powerCut(prng.pick(CRASH_STATES));
      await this.#open();
    } else if (dice < 16) {
      for (const log of copyOf(model).logs) assertRecords(storage, singleLogModel(log)).catch(note);
    } else if (dice < 19) this.#clock.advance(prng.pick([60, 120]));
    else if (dice < 22) await this.#pass(1);
    else this.#change(prng.pick(logs));
  }

  #change({ id, name, start, count }: LogInfo): void {
    const [prng, storage, model] = [this.#prng, this.#storage, this.#model];
    const dice = prng.between(0, 38);
    if (dice === 0) storage.applyFiles([model.delete(id)]);
    else if (dice === 1) {
      const log = model.logs.get(id) as ModelLog;
      const { records } = log;
      const before = Buffer.concat(records.slice(0, start));
      storage.stage([{ type: 'begin', id, name, start, bytes: before.length, chain: crc32c(before) }]);
      storage.stage(
        records
          .slice(start)
          .map((data, at) => ({ type: 'record', id, data, timeMs: modelTime(log, start + at) })),
      );
    } else if (dice === 2) storage.applyFiles([model.trim(id, count)]);
    else if (dice < 8) storage.applyFiles([model.trim(id, prng.between(start, count + 1))]);
    else storage.applyFiles([model.append(id, prng.bytes(prng.between(1, prng.pick([20, 400]))))]);
  }

  /** files/ has the retained records of each log and nothing else, and deleted logs have left no file. */
  #checkFiles(): void {
    const logs = [...this.#model.logs.values()];
    const paths = this.#disk.paths('/files/');
    assert.equal(paths.length, logs.length);
    for (const { info } of logs) {
      assert.deepEqual(this.#disk.get(`${DIRECTORY}/files/${info.name}`), this.#model.plain(info.id));
    }
    for (const name of Object.keys(dataFiles(this.#disk)))
      assert(this.#model.logs.has(Number.parseInt(name, 10)));
  }
}

/** A model with one log, so that its read starts immediately. */
function singleLogModel([id, log]: [number, ModelLog]): LogModel {
  const model = new LogModel();
  model.logs.set(id, log);
  return model;
}

test('the record store matches the model under full disks, power cuts and changes of retention', async (t) => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    await t.notThrowsAsync(new Run(seed).run(), `seed ${seed}`);
  }
});
