// Shared helpers for storage tests: a clock, a logger, and entries to write.

import { utf8 } from '#core/base/bytes.ts';
import { crc32c } from '#core/base/crc32c.ts';
import type { Clock, LogFields, Logger, LogLevel } from '#core/base/ports.ts';
import { Prng } from '#core/base/prng.ts';
import type { LogEntry } from '#core/raft/types.ts';
import type { FileEffect, LogInfo } from '#core/state-machine/commands.ts';
import { openStorage, type StorageOptions } from '#core/storage/disk-storage.ts';
import type { FileSystem } from '#core/storage/fs/file-system.ts';
import { realFileSystem } from '#core/storage/fs/real-file-system.ts';
import type { Durable, Snapshot, Storage, WriteNumber } from '#core/storage/interface.ts';
import { FaultyFileSystem } from './faulty-file-system.ts';

export const testClock: Clock = {
  now: () => performance.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs);
    return { cancel: () => clearTimeout(timer) };
  },
  soon: (callback) => void setImmediate(callback),
};

/** For storages that are abandoned to simulate a crash: their timers do not keep the process alive. */
export const abandonedClock: Clock = {
  ...testClock,
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs);
    // A short timer is part of a write that the test waits for.
    if (delayMs > 100) timer.unref();
    return { cancel: () => clearTimeout(timer) };
  },
};

/** Its timers fire, but no time passes, so a slow test does not see the rewrite that follows a small trim. */
export const stillClock: Clock = { ...abandonedClock, now: () => 0 };

export class TestLogger implements Logger {
  readonly lines: { level: LogLevel; message: string; fields: LogFields }[] = [];

  log(level: LogLevel, message: string, fields: LogFields = {}): void {
    this.lines.push({ level, message, fields });
  }

  has(part: string): boolean {
    return this.lines.some((line) => line.message.includes(part));
  }
}

/** The reserve is small, because tests create many storages and each really writes its reserve file. */
export const TEST_RESERVE_BYTES = 4_096;

export function openTest(directory: string, options: Partial<StorageOptions> = {}): Promise<Storage> {
  return openStorage({
    directory,
    fileSystem: realFileSystem,
    clock: testClock,
    entropy: new Prng(1),
    logger: new TestLogger(),
    reserveBytes: TEST_RESERVE_BYTES,
    ...options,
  });
}

export const DIRECTORY = '/data';

/** Opens a storage in memory. A test need not close it. */
export function openOn(
  fileSystem: FileSystem = new FaultyFileSystem(),
  options: Partial<StorageOptions> = {},
): Promise<Storage> {
  return openTest(DIRECTORY, { fileSystem, clock: abandonedClock, ...options });
}

/** A new storage in memory, with a model of its logs. */
export async function newStorage(options: Partial<StorageOptions> = {}) {
  const fileSystem = new FaultyFileSystem();
  return {
    fileSystem,
    storage: await openTest(DIRECTORY, { fileSystem, ...options }),
    model: new LogModel(),
  };
}

/** Resolves when the write is durable. It replaces any DurableWatch of the storage. */
export function writeDurably(storage: Storage, change: Parameters<Storage['write']>[0]): Promise<void> {
  return new DurableWatch(storage).reach(storage.write(change));
}

export function entry(index: number, data: string | Uint8Array = `entry ${index}`, term = 1): LogEntry {
  return { index, term, type: 'command', data: typeof data === 'string' ? utf8(data) : data };
}

export function entries(from: number, to: number, term = 1): LogEntry[] {
  return Array.from({ length: to - from }, (_, at) => entry(from + at, `entry ${from + at}`, term));
}

/** Waits for writes to become durable. One for each storage, made before its first write. */
export class DurableWatch {
  readonly reports: Durable[] = [];
  #waiting: { number: WriteNumber; resolve: () => void }[] = [];

  constructor(storage: Storage) {
    storage.onDurable((durable) => {
      this.reports.push(durable);
      this.#waiting = this.#waiting.filter(({ number, resolve }) => {
        if (number > durable.write) return true;
        resolve();
        return false;
      });
    });
  }

  get last(): Durable | null {
    return this.reports.at(-1) ?? null;
  }

  reach(number: WriteNumber): Promise<void> {
    if ((this.last?.write ?? 0) >= number) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push({ number, resolve }));
  }
}

export interface ModelLog {
  info: LogInfo;
  records: Uint8Array[];
  /** The offset of the first record with a time. */
  readonly timedFrom: number;
}

/** The time of a record in the model. The times do not increase. */
export const modelTime = ({ timedFrom }: ModelLog, offset: number): number | undefined =>
  offset < timedFrom ? undefined : 1_800_000_000_000 + ((offset * 7_919) % 1_000);

/** A model of the state machine's logs, which produces file effects and the matching manifest. */
export class LogModel {
  readonly logs = new Map<number, ModelLog>();

  create(id: number, name: string, timedFrom = Number.POSITIVE_INFINITY): FileEffect {
    const info = { id, name, guard: null, start: 0, count: 0, bytes: 0, chain: 0 };
    this.logs.set(id, { info, records: [], timedFrom });
    return { type: 'create', id, name };
  }

  append(id: number, text: string | Uint8Array): FileEffect {
    const data = typeof text === 'string' ? utf8(text) : text;
    const log = this.#log(id);
    const chain = crc32c(data, log.info.chain);
    const offset = log.info.count;
    log.info = { ...log.info, count: offset + 1, bytes: log.info.bytes + data.length, chain };
    log.records.push(data);
    return { type: 'append', id, offset, data, chain, timeMs: modelTime(log, offset) };
  }

  trim(id: number, before: number): FileEffect {
    const log = this.#log(id);
    log.info = { ...log.info, start: before };
    return { type: 'trim', id, before };
  }

  delete(id: number): FileEffect {
    const { name } = this.#log(id).info;
    this.logs.delete(id);
    return { type: 'delete', id, name };
  }

  #log(id: number): ModelLog {
    const log = this.logs.get(id);
    if (log === undefined) throw new Error(`no log ${id}`);
    return log;
  }

  /** The bytes that a log's plain file must have. */
  plain(id: number): Buffer {
    const log = this.#log(id);
    return Buffer.concat(log.records.slice(log.info.start));
  }

  snapshot(index: number, term = 1): Snapshot {
    return {
      index,
      term,
      configuration: utf8('configuration'),
      machine: utf8(`machine at ${index}`),
      logs: [...this.logs.values()].map((log) => log.info),
    };
  }
}
