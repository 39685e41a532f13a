/**
 * Real clients that do the simulator's ordinary work, and write what they asked and were told into the history. The
 * clients go on through every fault. After an unknown outcome, a client goes on under a new client number.
 */

import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from 'bramble';
import { type Ends, logsOf, type Mix, type Names, Prng, RecordedClient, Worker } from '../../sim/index.ts';
import { type Access, connectTo } from './access.ts';
import type { History } from './history.ts';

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
const MIX: Mix = { locks: 6, appends: 0, keys: 3, reads: 1 };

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
      const prng = new Prng(randomInt(2 ** 32));
      const options = { client, recorder: history, names, mix: MIX, ends: this.#ends, prng };
      let worker = new Worker(options);
      while (!signal.aborted) {
        if (!(await worker.act())) worker = new Worker(options);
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
  for (const log of logsOf(names)) {
    for (let from = 0, read = limit; read === limit; from += read) {
      read = (await reader.read(log, { from, limit })).records.length;
    }
  }
  for (const key of names.keys) await reader.get(key);
}
