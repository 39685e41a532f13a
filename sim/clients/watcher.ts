/**
 * A read-only client that follows one log and watches all keys throughout the run. Soon after the faults heal, it must
 * have observed every change, in order and exactly once.
 */

import type { Prng } from '../../core/base/prng.ts';
import type { Client } from '../../core/client/client.ts';
import type { Machine } from '../../core/state-machine/machine.ts';
import type { ConnectedClient } from '../checks/call-deadlines.ts';
import type { DriftingClock } from '../world/clock.ts';
import { repeat } from './outcomes.ts';

/** The delay before restarting a watch. */
const RESTART_DELAY_MS = 100;

export class Watcher {
  readonly #log: string;
  readonly #client: Client;
  readonly #clock: DriftingClock;
  #nextOffset = 0;
  readonly #values = new Map<string, string>();
  readonly #entropy: Prng;
  #revision: number | null = null;

  constructor(log: string, { client, clock, entropy }: ConnectedClient) {
    this.#log = log;
    this.#client = client;
    this.#clock = clock;
    this.#entropy = entropy;
  }

  /** Watches until its process ends. Each watch is restarted, because it fails after a long outage. */
  async watch(): Promise<void> {
    await Promise.all([
      repeat(this.#clock, RESTART_DELAY_MS, () => this.#tailLog()),
      repeat(this.#clock, RESTART_DELAY_MS, () => this.#watchKeys()),
    ]);
  }

  async #tailLog(): Promise<void> {
    for await (const { offset } of this.#client.tail(this.#log, { from: this.#nextOffset, follow: true })) {
      if (offset !== this.#nextOffset)
        throw new Error(
          `the reader that follows log ${this.#log} gets record ${offset} after ${this.#nextOffset - 1}`,
        );
      this.#nextOffset += 1;
    }
  }

  /** Resumes from the last observed revision. */
  async #watchKeys(): Promise<void> {
    const values = this.#values;
    const since = this.#revision;
    const startOptions = since === null ? { initial: true } : { since, keys: values.keys() };
    for await (const { key, value, revision } of this.#client.kv.watch('', startOptions)) {
      if (value === null) values.delete(key);
      else values.set(key, value);
      this.#revision = revision;
      if (this.#entropy.chance(0.2)) return;
    }
  }

  /** Describes a part of the state that the client has not observed yet, or returns null. */
  unobserved(machine: Machine): string | null {
    const { count = 0 } = machine.log(this.#log) ?? {};
    if (this.#nextOffset < count) return `record ${this.#nextOffset} of log ${this.#log}, which has ${count}`;
    const { entries } = machine.kv.list('', '', Number.POSITIVE_INFINITY);
    const missed = entries.find(({ key, value }) => this.#values.get(key) !== value);
    if (missed !== undefined) return `the value of key ${missed.key}`;
    return this.#values.size > entries.length ? 'that a key was deleted' : null;
  }
}
