/**
 * Runs the simulator's workload on real clients and records their operations in the history. The clients continue
 * through every fault. After an unknown outcome, a client continues under a new client number.
 */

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
  /** Prefix of the client names, such as `lab client`. Each client's number is appended. */
  readonly namePrefix: string;
  /** The range of the random pause between a client's operations, which keeps the machine responsive. */
  readonly pauseMs: readonly [number, number];
  /** Determines each client's operations and pauses. Their interleaving still depends on timing. */
  readonly seed: number;
  /** Stops the clients. */
  readonly signal: AbortSignal;
}

/** Longer than any injected fault, so that few operations end with an unknown outcome. */
const REQUEST_TIMEOUT_MS = 20_000;
const MIX: Mix = { locks: 6, appends: 0, keys: 3, reads: 1 };

/** Creates the logs that do not exist yet. */
export async function createLogs(
  access: Access,
  { locks }: Names,
  timeoutMs = REQUEST_TIMEOUT_MS,
): Promise<void> {
  await using client = await connectTo(access, timeoutMs);
  const existingLogs = new Set((await client.logs.list()).map((log) => log.name));
  for (const [guard, logs] of Object.entries(locks)) {
    for (const log of logs) if (!existingLogs.has(log)) await client.logs.create(log, { guard });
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
    const { clients, seed } = this.#options;
    const prng = new Prng(seed);
    for (let number = 1; number <= clients; number++) this.#workers.push(this.#work(number, prng.fork()));
  }

  /** Resolves when every client has finished its last operation and is closed. */
  async ended(): Promise<void> {
    await Promise.all(this.#workers);
  }

  async #work(number: number, prng: Prng): Promise<void> {
    const { access, history, names, namePrefix, pauseMs, signal } = this.#options;
    const client = await connectTo(access, REQUEST_TIMEOUT_MS, { name: `${namePrefix} ${number}` });
    try {
      const options = { client, recorder: history, names, mix: MIX, ends: this.#ends, prng };
      let worker = new Worker(options);
      while (!signal.aborted) {
        if (!(await worker.act())) worker = new Worker(options);
        await sleep(prng.between(...pauseMs));
      }
    } finally {
      await client.close();
    }
  }
}

/** Reads all logs and keys, so that the history includes the final state. */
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
