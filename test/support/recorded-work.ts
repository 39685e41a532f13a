// Clients at work on a cluster whose every operation is written down in the checker's format: locks and guarded
// appends, appends without a lock, keys. They go on through every fault, and a client number ends with its first
// unknown outcome.

import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { BrambleError, type Client } from '#core/index.ts';
import { RecordedClient } from '#core/sim/clients/recorded-client.ts';
import { History, type HistoryLine } from '../../agent/experiments/clients/history.ts';
import type { Teardown } from './processes.ts';

const GUARDED = ['file_0', 'file_1', 'file_2'];
const OPEN = 'open';
const KEYS = 32;
export const LOGS = [...GUARDED, OPEN];

export interface Append {
  readonly data: string;
  readonly offset: number;
}

export class RecordedWork {
  /** Acknowledged appends by log. */
  readonly appended = new Map<string, Append[]>(LOGS.map((log) => [log, []]));
  readonly counts = { done: 0, refused: 0, unknown: 0 };
  readonly #history: History;
  readonly #workers: Promise<void>[];
  #stopping = false;
  #writeAwaited: { readonly sinceNs: bigint; resolve(ms: number): void } | null = null;

  private constructor(path: string, clients: readonly Client[]) {
    this.#history = new History(path, (line) => this.#onLine(line));
    this.#workers = clients.map((client) => this.#work(client));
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

  /** Milliseconds from now to the first acknowledgement of a write that is asked for from now on. */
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

  async #work(client: Client): Promise<void> {
    let recorded = new RecordedClient(client, this.#history);
    while (!this.#stopping) {
      try {
        await round(recorded);
      } catch (error) {
        if (!(error instanceof BrambleError)) throw error;
        if (!error.definite) recorded = recorded.renumbered();
      }
      await sleep(randomInt(2, 20));
    }
  }

  /** Lets every client finish what it does, and closes the file. */
  async stop(): Promise<void> {
    this.#stopping = true;
    await Promise.all(this.#workers);
    await this.#history.close();
  }
}

async function round(client: RecordedClient): Promise<void> {
  const dice = randomInt(10);
  if (dice < 4) await appendUnderLock(client);
  else if (dice < 7) await client.append(OPEN, nextRecord(client));
  else await useKey(client);
}

function nextRecord(client: RecordedClient): string {
  return `client ${client.number} record ${client.nextSerial()}\n`;
}

async function appendUnderLock(client: RecordedClient): Promise<void> {
  const lock = await client.lock('files');
  const work = async (): Promise<void> => {
    for (let left = randomInt(1, 3); left > 0; left--) {
      await client.append(GUARDED[randomInt(GUARDED.length)] as string, nextRecord(client), { lock });
    }
  };
  await client.hold(lock, () => lock.deadline, work);
}

async function useKey(client: RecordedClient): Promise<void> {
  const key = `key-${randomInt(KEYS)}`;
  const value = client.unique();
  if (randomInt(2) === 0) {
    await client.put(key, value);
    return;
  }
  const expect = await client.get(key);
  if (randomInt(2) === 1) await client.cas(key, expect, value);
}
