// A storage without a disk, for tests of the layers above it. It passes the same contract suite as the real one.

import { assert, unreachable } from '#core/base/assert.ts';
import { hex } from '#core/base/bytes.ts';
import { crc32c } from '#core/base/crc32c.ts';
import { Prng } from '#core/base/prng.ts';
import type { HardState, LogEntry } from '#core/raft/types.ts';
import type { FileEffect } from '#core/state-machine/commands.ts';
import type {
  DiskSpace,
  Durable,
  NewSnapshot,
  RecordsState,
  Recovered,
  Snapshot,
  SpaceState,
  Spool,
  Storage,
  StorageCounters,
  WriteNumber,
} from '#core/storage/interface.ts';
import { withoutContent } from '#core/storage/interface.ts';

interface MemoryLog {
  readonly name: string;
  start: number;
  readonly records: Uint8Array[];
  /** The cumulative size and the chain value before each record, and after the last. */
  readonly places: { readonly bytes: number; readonly chain: number }[];
  begun: boolean;
  staged: number;
}

function newLog(name: string, begin: { start: number; bytes: number; chain: number } | null): MemoryLog {
  const start = begin?.start ?? 0;
  const places = new Array(start).fill({ bytes: 0, chain: 0 });
  places.push({ bytes: begin?.bytes ?? 0, chain: begin?.chain ?? 0 });
  const records = new Array(start).fill(new Uint8Array());
  return { name, start, records, places, begun: begin !== null, staged: start };
}

function addRecord(log: MemoryLog, data: Uint8Array): void {
  const { bytes, chain } = log.places.at(-1) as { bytes: number; chain: number };
  log.records.push(data);
  log.places.push({ bytes: bytes + data.length, chain: crc32c(data, chain) });
}

/** The durable state, which a test can keep and reopen. */
export class MemoryDisk {
  readonly storageId = hex(new Prng(1).bytes(16));
  fresh = true;
  sealed = false;
  hardState: HardState = { term: 0, votedFor: null, commitIndex: 0 };
  snapshot: Snapshot | null = null;
  entries: LogEntry[] = [];
  /** Records as the snapshot has them. */
  logs = new Map<number, MemoryLog>();
}

function copyLogs(logs: ReadonlyMap<number, MemoryLog>): Map<number, MemoryLog> {
  return new Map(
    [...logs].map(([id, log]) => [id, { ...log, records: [...log.records], places: [...log.places] }]),
  );
}

/** What is written is durable in the next turn of the loop. */
export class MemoryStorage implements Storage {
  recovered: Recovered;
  readonly counters: StorageCounters;
  /** A test sets these to what it wants the server to see. */
  space: SpaceState = 'ok';
  freeBytes = 1_000_000_000;
  stalledMs = 0;
  readonly syncP99Ms = 0;
  readonly replacedBytes = 0;
  readonly #disk: MemoryDisk;
  readonly #logs: Map<number, MemoryLog>;
  readonly #held = new Map<number, MemoryLog>();
  /** The earlier start offsets of logs that were trimmed since, by id. */
  readonly #heldStarts = new Map<number, number>();
  #holders = 0;
  #queue: { change: Parameters<Storage['write']>[0]; durable: Durable; bytes: number }[] = [];
  #last: { index: number; term: number };
  #number: WriteNumber = 0;
  #isScheduled = false;
  #isClosed = false;
  #durableListener: (durable: Durable) => void = () => {};

  constructor(disk: MemoryDisk) {
    this.#disk = disk;
    this.recovered = {
      storageId: disk.storageId,
      fresh: disk.fresh,
      hardState: disk.hardState,
      snapshot: disk.snapshot,
      entries: [...disk.entries],
      sealed: disk.sealed,
      cutBytes: 0,
    };
    this.counters = {
      bytesWritten: 0,
      writes: 0,
      syncs: 0,
      snapshots: 0,
      noSpace: 0,
      syncBuckets: new Array(12).fill(0),
      syncMsMax: 0,
      syncMsSum: 0,
      snapshotBytes: 0,
    };
    disk.fresh = false;
    disk.sealed = false;
    this.#logs = copyLogs(disk.logs);
    const last = disk.entries.at(-1) ?? disk.snapshot;
    this.#last = { index: last?.index ?? 0, term: last?.term ?? 0 };
  }

  setRetentionSource(): void {}

  room: DiskSpace = {
    bytes: 2 ** 40,
    reserveBytes: 8 * 1_048_576,
    isShort: false,
    isScarce: false,
    walBytes: 0,
  };

  expectSnapshot(): void {}

  requestSpace(): void {}

  readonly spool: Spool = {
    length: 0,
    append: async () => false,
    subarray: async () => new Uint8Array(),
    clear: async () => {},
  };

  releaseRecovered(): void {
    this.recovered = withoutContent(this.recovered);
  }

  write(change: { readonly hardState?: HardState; readonly entries?: readonly LogEntry[] }): WriteNumber {
    assert(!this.#isClosed, 'a write after close');
    this.#number += 1;
    let bytes = 32;
    for (const entry of change.entries ?? []) {
      assert(entry.index <= this.#last.index + 1, `entry ${entry.index} leaves a gap in the log`);
      this.#last = { index: entry.index, term: entry.term };
      bytes += entry.data.length;
    }
    this.#queue.push({ change, durable: { write: this.#number, ...this.#last }, bytes });
    this.#schedule();
    return this.#number;
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    const last = this.#queue.at(-1);
    if (last === undefined) return;
    for (const { change, bytes } of this.#queue.splice(0)) {
      this.counters.bytesWritten += bytes;
      if (change.hardState !== undefined) this.#disk.hardState = change.hardState;
      for (const entry of change.entries ?? []) {
        const base = this.#disk.snapshot?.index ?? 0;
        this.#disk.entries.length = entry.index - base - 1;
        this.#disk.entries.push(entry);
      }
    }
    this.counters.writes += 1;
    this.counters.syncs += 1;
    this.#durableListener(last.durable);
  }

  onDurable(listener: (durable: Durable) => void): void {
    this.#durableListener = listener;
  }

  /** This disk never fails. */
  onFatal(): void {}

  get unpersistedBytes(): number {
    return this.#queue.reduce((sum, item) => sum + item.bytes, 0);
  }

  get logBytes(): number {
    const queued = this.#queue.flatMap((item) => item.change.entries ?? []);
    return [...this.#disk.entries, ...queued].reduce((sum, entry) => sum + entry.data.length + 24, 0);
  }

  applyFiles(effects: readonly FileEffect[]): void {
    for (const effect of effects) {
      const log = this.#logs.get(effect.id);
      if (effect.type === 'create') {
        if (log?.begun === true) continue;
        assert(log === undefined, `log ${effect.id} is created twice`);
        this.#logs.set(effect.id, newLog(effect.name, null));
        continue;
      }
      assert(log !== undefined, `there is no log ${effect.id}`);
      if (effect.type === 'append') {
        if (effect.offset < log.staged) continue;
        assert(effect.offset === log.records.length, `append at ${effect.offset} of ${log.records.length}`);
        addRecord(log, effect.data);
      } else if (effect.type === 'trim') {
        if (this.#holders > 0 && !this.#heldStarts.has(effect.id)) this.#heldStarts.set(effect.id, log.start);
        log.start = Math.max(log.start, effect.before);
      } else if (effect.type === 'delete') {
        if (this.#holders > 0) this.#held.set(effect.id, log);
        this.#logs.delete(effect.id);
      } else unreachable(effect);
    }
  }

  async readRecords(
    id: number,
    range: { readonly from: number; readonly to: number; readonly bytesMax: number },
  ): Promise<Uint8Array[]> {
    const log = this.#logs.get(id) ?? this.#held.get(id);
    if (log === undefined) throw new RangeError(`Cannot read log ${id}: no log has this id`);
    if (range.from < (this.#heldStarts.get(id) ?? log.start)) {
      throw new RangeError(`Cannot read log ${id} from ${range.from}: its first record is ${log.start}`);
    }
    const records: Uint8Array[] = [];
    let bytes = 0;
    for (const record of log.records.slice(range.from, range.to)) {
      bytes += record.length;
      if (records.length > 0 && bytes > range.bytesMax) break;
      records.push(record);
    }
    return records;
  }

  readonly isRepairDeferred = false;
  async filesWritten(): Promise<void> {}

  fileStates(): readonly RecordsState[] {
    return [...this.#logs.keys()].map((id) => this.fileState(id) as RecordsState);
  }

  fileState(id: number): RecordsState | null {
    const log = this.#logs.get(id);
    if (log === undefined) return null;
    const { name, start, records, places } = log;
    return { id, name, start, count: records.length, ...(places.at(-1) as { bytes: number; chain: number }) };
  }

  async recordsBefore(id: number, ordinal: number): Promise<{ bytes: number; chain: number }> {
    const place = (this.#logs.get(id) ?? this.#held.get(id))?.places[ordinal];
    if (place === undefined) throw new RangeError(`Cannot seek to record ${ordinal} of log ${id}`);
    return place;
  }

  holdRecords(): () => void {
    this.#holders += 1;
    return () => {
      this.#holders -= 1;
      if (this.#holders > 0) return;
      this.#held.clear();
      this.#heldStarts.clear();
    };
  }

  stage(effects: Parameters<Storage['stage']>[0]): void {
    for (const effect of effects) {
      if (effect.type === 'begin') {
        this.#logs.set(effect.id, newLog(effect.name, effect));
        continue;
      }
      const log = this.#logs.get(effect.id);
      assert(log !== undefined, `there is no log ${effect.id}`);
      addRecord(log, effect.data);
      log.staged = log.records.length;
    }
  }

  async saveSnapshot(snapshot: NewSnapshot): Promise<boolean> {
    const logs = copyLogs(this.#logs);
    const base = this.#disk.snapshot?.index ?? 0;
    assert(snapshot.index >= base, `snapshot ${snapshot.index} is older than the current one`);
    this.#flush();
    const at = snapshot.index - base - 1;
    const term = at < 0 ? this.#disk.snapshot?.term : this.#disk.entries[at]?.term;
    if ((term ?? 0) === snapshot.term) this.#disk.entries.splice(0, at + 1);
    else {
      this.#disk.entries = [];
      this.#last = { index: snapshot.index, term: snapshot.term };
    }
    this.#disk.snapshot = { ...snapshot, machine: new Uint8Array() };
    this.#disk.logs = logs;
    this.counters.snapshots += 1;
    // Entries that are written while this waits already come after the snapshot.
    const machine = await snapshot.machine;
    this.#disk.snapshot = { ...snapshot, machine: await machine.subarray(0, machine.length) };
    return true;
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#flush();
    this.#isClosed = true;
    this.#disk.sealed = true;
  }
}
