// Draws a service's life from a seed, and checks what docs/concepts/guarantees.md promises about its history.

import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { replaceSave } from '#cli/folder/replace-save.ts';
import { takeSnapshot } from '#cli/folder/snapshot.ts';
import { Prng } from '#core/base/prng.ts';
import { exportFolder } from '#service-manager/folder/export.ts';
import { LocalFolder } from '#service-manager/folder/local-folder.ts';
import { readHead } from '#service-manager/folder/replay.ts';
import { earlierSave, filesIn, listSaves } from '#service-manager/folder/sources.ts';
import { saveName } from '#service-manager/records/folders.ts';
import { type Files, writeFiles } from '../../cli/folder/support.ts';
import type { Teardown } from '../../support/processes.ts';
import { hashFiles, inWorld, MIB, SAVE_INTERVAL_MS, type World } from './world.ts';

const HOUR_MS = 3_600_000;
/** It is enough to begin a new chain. */
const LARGE_BYTES = 4.25 * MIB;

interface Recorded {
  readonly name: string;
  readonly files: Files;
  /** The holder's clock before and after the save; null for a restore, which has the real time. */
  readonly between: readonly [number, number] | null;
  /** At least what all saves up to this one count for in the budget. */
  readonly appendedBytes: number;
}

type Holder = Awaited<ReturnType<World['hold']>>;

class Life {
  readonly #world: World;
  readonly #prng: Prng;
  readonly #nodes: readonly string[];
  readonly #saves: Recorded[] = [];
  #holder: Holder;

  constructor(world: World, prng: Prng, holder: Holder) {
    this.#world = world;
    this.#prng = prng;
    this.#holder = holder;
    this.#nodes = [holder.path, world.node()];
  }

  readonly events = {
    steady: async () => {
      for (let round = 0; round < 4; round++) await this.#change({ state: this.#prng.bytes(200_000) });
    },
    sudden: () => this.#change({ db: this.#prng.bytes(LARGE_BYTES) }),
    emptied: () => this.#change({ db: Buffer.alloc(LARGE_BYTES) }),
    deleted: async () => {
      fs.rmSync(join(this.#holder.path, 'db'), { force: true });
      await this.#change({});
    },
    move: () => this.#takeOver(() => this.record(this.#holder.stop)),
    crash: () => this.#takeOver(this.#holder.crash),
    abandoned: async () => {
      await this.events.sudden();
      for (const end of [this.events.move, this.events.crash, this.events.move]) {
        await this.#world.cluster.pause(this.#prng.pick([100, 4_000]));
        await end();
        await this.#change({});
      }
    },
    restore: () =>
      this.#takeOver(async () => {
        await this.record(this.#holder.stop);
        const { client, name } = this.#world;
        const wrong = this.#world.node({
          db: this.#prng.bytes(this.#prng.pick([10, LARGE_BYTES])),
          state: 'wrong',
        });
        const snapshot = await takeSnapshot(filesIn(new LocalFolder(wrong, [])));
        const [lock, home] = [await client.lock(name, { ttlMs: 60_000 }), new LocalFolder(wrong, [])];
        await replaceSave({ client, lock, home, snapshot, preparedBy: null, warn: assert.fail });
        await lock.release();
        await this.note(wrong, null);
        fs.rmSync(wrong, { recursive: true });
      }),
  };

  async #change(files: Parameters<typeof writeFiles>[1]): Promise<void> {
    await this.#world.cluster.pause(SAVE_INTERVAL_MS);
    writeFiles(this.#holder.path, files);
    await this.record(() => this.#holder.save());
  }

  async #takeOver(end: () => Promise<unknown>): Promise<void> {
    await end();
    this.#world.skewMs = this.#prng.pick([0, -3 * HOUR_MS, 3 * HOUR_MS, 9_000 * HOUR_MS]);
    await this.record(async () => {
      this.#holder = await this.#world.hold(this.#prng.pick(this.#nodes));
    });
  }

  async record(save: () => Promise<void>): Promise<void> {
    const fromMs = this.#world.now();
    await save();
    await this.note(this.#holder.path, [fromMs, this.#world.now()]);
  }

  async note(folder: string, between: Recorded['between']): Promise<void> {
    const { client, name: service } = this.#world;
    const name = saveName((await readHead(client, service)).head!);
    if (name === this.#saves.at(-1)?.name) return;
    const appendedBytes = (await client.logs.list()).reduce(
      (sum, log) => sum + log.bytes + 4_096 * log.count,
      0,
    );
    this.#saves.push({ name, files: hashFiles(folder), between, appendedBytes });
  }

  /** Whatever the budget, the save from just before an event has its files afterwards. */
  async survive(event: keyof Life['events']): Promise<void> {
    const before = this.#saves.at(-1)!;
    await this.events[event]();
    // Without these saves, the next mistake may be in the very save that commits a new chain.
    if (this.#prng.chance(0.6)) for (let round = 0; round < 2; round++) await this.#change({});
    const [{ client, name }, path] = [this.#world, this.#world.node()];
    await exportFolder(earlierSave(client, name, before.name), path);
    assert.deepEqual(hashFiles(path), before.files, `the save before "${event}"`);
    fs.rmSync(path, { recursive: true });
  }

  /** Resolves to the number of saves that were dropped. */
  async checkList(budgetBytes: number): Promise<number> {
    const listed = await listSaves(this.#world.client, this.#world.name, assert.ifError);
    const [dropped, kept] = [this.#saves.slice(0, -listed.length), this.#saves.slice(-listed.length)];
    assert.deepEqual(
      listed.map(saveName),
      kept.map(({ name }) => name),
      'the newest saves, in their true order',
    );
    for (const { name, appendedBytes } of dropped) {
      const laterBytes = kept.at(-1)!.appendedBytes - appendedBytes;
      assert(laterBytes >= budgetBytes, `${name} was dropped after ${laterBytes} bytes`);
    }
    for (const [index, { changedAt, isEstimate, isRestore, changed }] of listed.entries()) {
      const [{ between, files }, before] = [kept[index]!, kept[index - 1]?.files ?? {}];
      assert.deepEqual([isEstimate, isRestore], [false, between === null]);
      assert(
        between === null || (between[0] <= changedAt && changedAt <= between[1]),
        'a save has its own time',
      );
      for (const path of Object.keys({ ...before, ...files }))
        assert(before[path] === files[path] || changed.includes(path), `a save lists its change of ${path}`);
    }
    return dropped.length;
  }
}

/** Each round has every kind of event once. Resolves to the number of saves that were dropped. */
export function checkPromise(
  t: Teardown,
  seed: number,
  budgetBytes: number,
  rounds: number,
): Promise<number> {
  return inWorld(t, { seed, historyBytes: budgetBytes }, async (world) => {
    const [prng, fromMs] = [new Prng(seed), world.now()];
    const holder = await world.first({ db: prng.bytes(MIB), state: '' });
    const life = new Life(world, prng, holder);
    await life.note(holder.path, [fromMs, world.now()]);
    let dropped = 0;
    for (let round = 0; round < rounds; round++) {
      const events = Object.keys(life.events) as (keyof Life['events'])[];
      while (events.length > 0) await life.survive(events.splice(events.indexOf(prng.pick(events)), 1)[0]!);
      dropped = await life.checkList(budgetBytes);
    }
    return dropped;
  });
}
