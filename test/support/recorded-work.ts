// A workload that records every operation in the checker's history format: locks with fenced appends, unfenced appends,
// and keys. It continues through faults, and retires a client id after its first indefinite outcome.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '#core/index.ts';
import { logsOf, Prng, Worker } from '#sim/index.ts';
import { History, type HistoryLine } from '../../lab/clients/history.ts';
import type { Teardown } from './processes.ts';

const OPEN = 'open';
const NAMES = {
  locks: { files: ['file_0', 'file_1', 'file_2'] },
  open: [OPEN],
  keys: Array.from({ length: 32 }, (_, number) => `key-${number}`),
};
const MIX = { locks: 4, appends: 3, keys: 3, reads: 0 };
export const LOGS = logsOf(NAMES);

export interface Append {
  readonly data: string;
  readonly offset: number;
}

export class RecordedWork {
  /** Acknowledged appends by log. */
  readonly appended = new Map<string, Append[]>(LOGS.map((log) => [log, []]));
  readonly counts = { done: 0, refused: 0, unknown: 0 };
  readonly #history: History;
  readonly #ends = new Map<string, number>();
  readonly #workers: Promise<void>[];
  #stopping = false;
  #writeAwaited: { readonly sinceNs: bigint; resolve(ms: number): void } | null = null;

  private constructor(path: string, clients: readonly Client[]) {
    this.#history = new History(path, (line) => this.#onLine(line));
    this.#workers = clients.map((client, at) => this.#work(client, new Prng(at + 1)));
  }

  static async start(
    t: Teardown,
    path: string,
    clients: readonly [Client, ...Client[]],
  ): Promise<RecordedWork> {
    await clients[0].logs.create(OPEN);
    const work = new RecordedWork(path, clients);
    t.teardown(() => {
      work.#stopping = true;
    });
    return work;
  }

  /** Milliseconds until the first acknowledgement of a write invoked from now on. */
  nextWrite(): Promise<number> {
    return new Promise((resolve) => {
      this.#writeAwaited = { sinceNs: process.hrtime.bigint(), resolve };
    });
  }

  #onLine(line: HistoryLine): void {
    if (line.op === 'lost') return;
    const outcome = !line.definite ? 'unknown' : line.code === 0 ? 'done' : 'refused';
    this.counts[outcome] += 1;
    if (outcome !== 'done') return;
    if (line.op === 'append') {
      const { data } = line.arg as { data: string };
      this.appended.get(line.key)?.push({ data, offset: (line.result as { offset: number }).offset });
    }
    const awaited = this.#writeAwaited;
    const isWrite = line.op === 'append' || line.op === 'put';
    if (!isWrite || awaited === null || BigInt(line.invokeNs) < awaited.sinceNs) return;
    this.#writeAwaited = null;
    awaited.resolve(Number(BigInt(line.completeNs as string) - awaited.sinceNs) / 1e6);
  }

  async #work(client: Client, prng: Prng): Promise<void> {
    const options = { client, recorder: this.#history, names: NAMES, mix: MIX, ends: this.#ends, prng };
    let worker = new Worker(options);
    while (!this.#stopping) {
      if (!(await worker.act())) worker = new Worker(options);
      await sleep(prng.between(2, 20));
    }
  }

  /** Waits for the operations in flight, and closes the history file. */
  async stop(): Promise<void> {
    this.#stopping = true;
    await Promise.all(this.#workers);
    await this.#history.close();
  }
}
