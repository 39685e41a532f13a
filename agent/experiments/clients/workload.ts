/**
 * Real clients at work. Each locks, appends under its token, reads, and changes keys. It writes what it asked and
 * was told into the history. The clients go on through every fault. After an unknown outcome, a client goes on
 * under a new client number.
 */

import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { BrambleError, type Client, type LockHandle } from 'bramble';
import { RecordedClient } from 'bramble/sim';
import { type Access, connectTo } from './access.ts';
import type { History } from './history.ts';

/** What the clients work on. It must be new, because the history does not say what was there before. */
export interface Names {
  /** Each lock and the logs that it guards. */
  readonly locks: Readonly<Record<string, readonly string[]>>;
  readonly keys: readonly string[];
}

export interface WorkloadOptions {
  readonly access: Access;
  readonly history: History;
  readonly names: Names;
  /** How many clients work at once. */
  readonly clients: number;
  /** What the clients are called, such as `lab client`; each has its number behind it. */
  readonly title: string;
  /** The pause between two rounds of a client: a random time in this range, so that the machine stays usable. */
  readonly pauseMs: readonly [number, number];
  /** Ends the work. */
  readonly signal: AbortSignal;
}

/** Longer than any fault that heals, so that a client seldom has to give up with an unknown outcome. */
const ANSWER_MS_MAX = 20_000;
const WAIT_MS_MAX = 5_000;

/** Makes the logs that are missing. */
export async function makeLogs(access: Access, { locks }: Names, timeoutMs = ANSWER_MS_MAX): Promise<void> {
  await using client = await connectTo(access, timeoutMs);
  const present = new Set((await client.logs.list()).map((log) => log.name));
  for (const [guard, logs] of Object.entries(locks)) {
    for (const log of logs) if (!present.has(log)) await client.logs.create(log, { guard });
  }
}

/** Removes the logs and keys whose names begin with `prefix`. */
export async function removeAll(access: Access, prefix: string, timeoutMs: number): Promise<void> {
  await using client = await connectTo(access, timeoutMs);
  for (const { name } of await client.logs.list())
    if (name.startsWith(prefix)) await client.logs.delete(name);
  for await (const { key } of client.kv.list(prefix)) await client.kv.delete(key);
}

export class Workload {
  readonly #options: WorkloadOptions;
  readonly #workers: Promise<void>[] = [];
  readonly #ends: Ends = new Map();

  constructor(options: WorkloadOptions) {
    this.#options = options;
  }

  /** Starts the clients. Their logs must exist. */
  start(): void {
    for (let index = 0; index < this.#options.clients; index++) this.#workers.push(this.#work(index + 1));
  }

  /** Resolves when every client has finished its last operation and is closed. */
  async ended(): Promise<void> {
    await Promise.all(this.#workers);
  }

  async #work(number: number): Promise<void> {
    const { access, history, names, title, pauseMs, signal } = this.#options;
    const client = await connectTo(access, ANSWER_MS_MAX, { name: `${title} ${number}` });
    try {
      let worker = new Worker(client, history, names, this.#ends);
      while (!signal.aborted) {
        const fine = await worker.round();
        if (!fine) worker = new Worker(client, history, names, this.#ends);
        await sleep(randomInt(...pauseMs));
      }
    } finally {
      await client.close();
    }
  }
}

/** Reads everything that the clients wrote, so that the history shows what is there at the end. */
export async function readAll(client: Client, history: History, names: Names): Promise<void> {
  const reader = new RecordedClient(client, history);
  const limit = 500;
  for (const log of Object.values(names.locks).flat()) {
    for (let from = 0, read = limit; read === limit; from += read) {
      read = (await reader.read(log, { from, limit })).records.length;
    }
  }
  for (const key of names.keys) await reader.get(key);
}

/** For each log, the offset after the last record that any client knows. */
type Ends = Map<string, number>;

/** A client under one of the history's client numbers. */
class Worker {
  readonly #client: RecordedClient;
  readonly #names: Names;
  readonly #ends: Ends;

  constructor(client: Client, history: History, names: Names, ends: Ends) {
    this.#client = new RecordedClient(client, history);
    this.#names = names;
    this.#ends = ends;
  }

  /** Resolves to false if an outcome is unknown; this client number must then not be used again. */
  async round(): Promise<boolean> {
    try {
      const kind = randomInt(10);
      if (kind < 6) await this.#locked(pick(Object.keys(this.#names.locks)));
      else if (kind < 9) await this.#keys();
      else await this.#read();
      return true;
    } catch (error) {
      if (error instanceof BrambleError) return error.definite;
      throw error;
    }
  }

  async #locked(lock: string): Promise<void> {
    const handle = await this.#client.lock(lock, { waitMs: WAIT_MS_MAX });
    if (handle.signal.aborted) this.#client.lost(handle, handle.deadline);
    const work = async (): Promise<void> => {
      for (let left = randomInt(1, 4); left > 0; left--) await this.#append(handle);
    };
    await this.#client.hold(handle, () => handle.deadline, work);
  }

  async #append(handle: LockHandle): Promise<void> {
    const log = pick(this.#names.locks[handle.name] as readonly string[]);
    const data = `client ${this.#client.number} record ${this.#client.nextSerial()}\n`;
    const { offset } = await this.#client.append(log, data, { lock: handle });
    this.#ends.set(log, Math.max(offset + 1, this.#ends.get(log) ?? 0));
  }

  async #keys(): Promise<void> {
    const client = this.#client;
    const key = pick(this.#names.keys);
    const value = client.unique();
    const dice = randomInt(4);
    if (dice === 0) await client.put(key, value);
    else if (dice === 1) await client.cas(key, await client.get(key), value);
    else if (dice === 2) await client.delete(key);
    else await client.get(key);
  }

  async #read(): Promise<void> {
    const log = pick(Object.values(this.#names.locks).flat());
    const end = this.#ends.get(log) ?? 0;
    // A fault is most likely to lose the newest records. Older ones can be lost with a snapshot.
    const from = randomInt(2) === 0 ? Math.max(0, end - randomInt(10)) : randomInt(end + 1);
    await this.#client.read(log, { from, limit: 10 });
  }
}

function pick<T>(list: readonly T[]): T {
  return list[randomInt(list.length)] as T;
}
