/**
 * Follows a state that is derived from the keys under a prefix.
 *
 * A plain watch cannot tell a quiet cluster from a lost connection until its long poll times out. An observer polls
 * briefly instead, and each response confirms the state as of the time at which the request was sent.
 *
 * Invariant: while the caller waits for the next state, the last one is either `unknown` or was confirmed within
 * `timeoutMs`, not counting the time that the caller spent on it.
 */

import { UsageError } from '../../base/errors.ts';
import { type Clock, sleep } from '../../base/ports.ts';
import type { KvEntry } from '../../wire/client-messages.ts';
import { type KvSnapshot, readSnapshot } from '../data/listing.ts';
import { checkSignal, formatValue } from '../options/arguments.ts';
import { knownOptions } from '../options/validate-names.ts';
import { isHistoryTrimmed } from '../request/listing-restarts.ts';
import type { Reader } from '../request/reader.ts';
import { RETRY_DELAY_MS } from '../request/retry.ts';
import { isRetryable, linkedController } from './steps.ts';

export const POLL_MS = 500;
const TIMEOUT_MS = 2_000;
const UNKNOWN = { type: 'unknown' } as const;

/** The options of `elections.observe` and `services.watch`. */
export interface ObserveOptions {
  /** After this many milliseconds without confirmation by the cluster, the state is `unknown`; 2,000 by default. */
  readonly timeoutMs?: number | undefined;
  /** Aborts the iteration, which rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

const checkOptions = knownOptions<ObserveOptions>('{ signal }', { timeoutMs: 'value', signal: 'value' });

export function checkObserveOptions(options: ObserveOptions, action: string): void {
  checkOptions(options, action);
  checkSignal(options.signal, action);
  const { timeoutMs = TIMEOUT_MS } = options;
  if (Number.isFinite(timeoutMs) && timeoutMs >= 100) return;
  throw new UsageError(`${action}: timeoutMs is ${formatValue(timeoutMs)}, not a number of at least 100`);
}

export class Observer {
  readonly #reader: Reader;
  readonly #clock: Clock;
  readonly #prefix: string;
  readonly #timeoutMs: number;
  #snapshot: (Omit<KvSnapshot, 'cursor'> & { readonly clusterEpoch: number }) | null = null;

  constructor(reader: Reader, clock: Clock, prefix: string, timeoutMs = TIMEOUT_MS) {
    this.#reader = reader;
    this.#clock = clock;
    this.#prefix = prefix;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Yields the current state, and then each different one. It may skip a state that lasts only briefly. `derive` may
   * return null before the first state, to decide at the next poll.
   */
  async *states<State>(
    derive: (entries: readonly KvEntry[], signal: AbortSignal) => State | null | Promise<State | null>,
    signal: AbortSignal,
  ): AsyncGenerator<State | typeof UNKNOWN, void, undefined> {
    const clock = this.#clock;
    let lastReportedJson = '';
    let expiresAt = clock.now() + this.#timeoutMs;
    for (;;) {
      signal.throwIfAborted();
      const sentAt = clock.now();
      const state = await this.#retryUntil(expiresAt, signal, async (pollSignal) =>
        derive(await this.#poll(pollSignal), pollSignal),
      );
      if (state === UNKNOWN) this.#snapshot = null;
      expiresAt = (state === UNKNOWN ? clock.now() : sentAt) + this.#timeoutMs;
      if (state === null) continue;
      const json = JSON.stringify(state);
      if (json === lastReportedJson) continue;
      lastReportedJson = json;
      const yieldedAt = clock.now();
      yield state;
      expiresAt += clock.now() - yieldedAt;
    }
  }

  /** Retries `read` until `deadline`. */
  async #retryUntil<State>(
    deadline: number,
    signal: AbortSignal,
    read: (signal: AbortSignal) => Promise<State>,
  ): Promise<State | typeof UNKNOWN> {
    const clock = this.#clock;
    const { controller, unlink } = linkedController(signal);
    const timer = clock.after(Math.max(0, deadline - clock.now()), () => controller.abort());
    try {
      for (; clock.now() < deadline; await sleep(clock, Math.min(RETRY_DELAY_MS, deadline - clock.now()))) {
        try {
          const state = await read(controller.signal);
          // After a pause of this process, an old response may be processed before the timer.
          return clock.now() < deadline ? state : UNKNOWN;
        } catch (error) {
          signal.throwIfAborted();
          if (controller.signal.aborted) break;
          if (!isRetryable(error)) throw error;
        }
      }
      return UNKNOWN;
    } finally {
      timer.cancel();
      unlink();
    }
  }

  /** Waits briefly for a change, and returns the entries. */
  async #poll(signal: AbortSignal): Promise<readonly KvEntry[]> {
    const prefix = this.#prefix;
    const last = this.#snapshot;
    if (last !== null) {
      const waitMs = Math.round(Math.min(POLL_MS, this.#timeoutMs / 4));
      const body = { type: 'kv-changes', prefix, since: last.revision, waitMs } as const;
      try {
        const errorContext = { action: `Cannot watch "${prefix}"` };
        const { changes, revision } = await this.#reader.read(errorContext, body, signal);
        if (changes.length === 0 && last.clusterEpoch === this.#reader.clusterEpoch) {
          this.#snapshot = { ...last, revision };
          return last.entries;
        }
      } catch (error) {
        if (!isHistoryTrimmed(error)) throw error;
      }
    }
    const snapshot = await readSnapshot(this.#reader, prefix, { signal });
    this.#snapshot = { ...snapshot, clusterEpoch: this.#reader.clusterEpoch };
    return snapshot.entries;
  }
}
