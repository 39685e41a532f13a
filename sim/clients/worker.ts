/**
 * The standard workload of one client: acquire a lock and append under its fencing token, change keys, and read logs.
 * The lab and `bramble chaos` run it with real clients. The simulator adds rare and invalid calls
 * (simulated-client.ts).
 *
 * Invariant: one Worker has one client number in the history.
 */

import type { HistoryRecorder } from '../../checker/recording.ts';
import { BrambleError } from '../../core/base/errors.ts';
import type { Prng } from '../../core/base/prng.ts';
import type { Client } from '../../core/client/client.ts';
import type { LockHandle } from '../../core/client/lock/lock.ts';
import { RecordedClient } from './recorded-client.ts';

/** The locks, logs and keys of a workload. They must start empty, because the history has no initial state. */
export interface Names {
  /** Each lock and the logs that it guards. */
  readonly locks: Readonly<Record<string, readonly string[]>>;
  /** The logs that need no lock. */
  readonly open?: readonly string[];
  readonly keys: readonly string[];
}

/** The relative weight of each kind of operation. */
export interface Mix {
  readonly locks: number;
  /** Appends to the logs that need no lock. */
  readonly appends: number;
  readonly keys: number;
  readonly reads: number;
}

/** For each log, the offset after the last record that was appended. The workers of a run share it. */
export type Ends = Map<string, number>;

export interface WorkerOptions {
  readonly client: Client;
  readonly recorder: HistoryRecorder;
  readonly names: Names;
  readonly mix: Mix;
  readonly ends: Ends;
  readonly prng: Prng;
}

const WAIT_MS_MAX = 5_000;

export function logsOf({ locks, open = [] }: Names): string[] {
  return [...Object.values(locks).flat(), ...open];
}

export class Worker {
  protected readonly recorded: RecordedClient;
  readonly #options: WorkerOptions;

  constructor(options: WorkerOptions) {
    this.#options = options;
    this.recorded = new RecordedClient(options.client, options.recorder);
  }

  /**
   * Runs one random operation. Resolves to false after an unknown outcome, in which case the client needs a new Worker.
   */
  async act(): Promise<boolean> {
    const { names, mix, prng } = this.#options;
    let roll = prng.fraction() * (mix.locks + mix.appends + mix.keys + mix.reads);
    try {
      if ((roll -= mix.locks) < 0) await this.useLock(prng.pick(Object.keys(names.locks)));
      else if ((roll -= mix.appends) < 0) await this.appendFreely(prng.pick(names.open ?? []));
      else if ((roll -= mix.keys) < 0) await this.useKey(prng.pick(names.keys));
      else await this.read(prng.pick(logsOf(names)));
      return true;
    } catch (error) {
      if (error instanceof BrambleError) return error.definite;
      throw error;
    }
  }

  protected async useLock(lock: string): Promise<void> {
    const handle = await this.recorded.lock(lock, { waitMs: WAIT_MS_MAX });
    if (handle.signal.aborted) this.recorded.lost(handle, handle.deadline);
    const heldUntilMs = (): number => handle.deadline;
    await this.recorded.hold(handle, heldUntilMs, () => this.appendUnder(handle));
  }

  /** Appends one to three records to the logs that the lock guards. */
  protected async appendUnder(handle: LockHandle): Promise<void> {
    for (let remaining = this.#options.prng.between(1, 4); remaining > 0; remaining--)
      await this.append(this.guardedLog(handle.name), handle);
  }

  protected guardedLog(lock: string): string {
    const { names, prng } = this.#options;
    return prng.pick(names.locks[lock] as readonly string[]);
  }

  protected appendFreely(log: string): Promise<void> {
    return this.append(log, null);
  }

  protected async append(log: string, handle: LockHandle | null, recorded = this.recorded): Promise<void> {
    const { ends } = this.#options;
    const { offset } = await recorded.append(log, this.nextRecord(), handle === null ? {} : { lock: handle });
    ends.set(log, Math.max(offset + 1, ends.get(log) ?? 0));
  }

  protected nextRecord(): string {
    return `client ${this.recorded.number} record ${this.recorded.nextSerial()}\n`;
  }

  protected async useKey(key: string): Promise<void> {
    const { recorded } = this;
    const roll = this.#options.prng.fraction();
    if (roll < 0.3) await recorded.put(key, recorded.unique());
    else if (roll < 0.5) await recorded.cas(key, await recorded.get(key), recorded.unique());
    else if (roll < 0.6) await recorded.delete(key);
    else await recorded.get(key);
  }

  protected async read(log: string): Promise<void> {
    const { ends, prng } = this.#options;
    const end = ends.get(log) ?? 0;
    // A fault is most likely to lose the newest records. Older ones can be lost with a snapshot.
    const from = prng.chance(0.5) ? Math.max(0, end - prng.between(0, 10)) : prng.between(0, end + 1);
    await this.recorded.read(log, { from, limit: 10 });
  }
}
