/** Statistics of the clients' operations: counts, latencies and write stalls. */

import { type HistoryLine, type Operation, outcomeOf } from './history.ts';

export interface Sample {
  /** Milliseconds since the run began. */
  readonly atMs: number;
  readonly tookMs: number;
  readonly outcome: 'ok' | 'refused' | 'unknown';
}

const WRITE_OPERATIONS: readonly Operation['op'][] = ['append', 'put', 'cas', 'delete', 'release'];

/** Whether this line of the history acknowledges a write. */
export function isAcknowledgedWrite(line: HistoryLine): boolean {
  return line.op !== 'lost' && line.code === 0 && WRITE_OPERATIONS.includes(line.op);
}

export class Tally {
  readonly counts = { ok: 0, refused: 0, unknown: 0 };
  readonly samples: Sample[] = [];
  readonly #startMs = monotonicMs();
  /** When each write was acknowledged, in milliseconds since the run began. */
  readonly #writeTimesMs: number[] = [];
  #writeWaiters: { readonly sinceMs: number; resolve(): void }[] = [];

  /** Milliseconds since the run began. */
  now(): number {
    return monotonicMs() - this.#startMs;
  }

  /** Converts a nanosecond timestamp from the history to milliseconds since the run began. */
  toRunMs(ns: string): number {
    return Number(ns) / 1e6 - this.#startMs;
  }

  /** Call this with every line of the history. */
  add(line: HistoryLine): void {
    if (line.op === 'lost') return;
    const outcome = outcomeOf(line);
    this.counts[outcome]++;
    const atMs = this.toRunMs(line.invokeNs);
    // An acquire's latency depends on other lock holders, so it does not measure the service.
    if (line.op === 'acquire') return;
    const endMs = line.completeNs === null ? this.now() : this.toRunMs(line.completeNs);
    this.samples.push({ atMs, tookMs: endMs - atMs, outcome });
    if (!isAcknowledgedWrite(line)) return;
    this.#writeTimesMs.push(endMs);
    this.#writeWaiters = this.#writeWaiters.filter(({ sinceMs, resolve }) => {
      if (atMs < sinceMs) return true;
      resolve();
      return false;
    });
  }

  /** Resolves when a write that a client sends from now on is acknowledged. */
  nextWrite(): Promise<void> {
    return new Promise((resolve) => this.#writeWaiters.push({ sinceMs: this.now(), resolve }));
  }

  /** The longest time without an acknowledged write that overlaps [fromMs, toMs]. */
  longestStall(fromMs: number, toMs: number): number {
    let longestMs = 0;
    for (let index = 1; index < this.#writeTimesMs.length; index++) {
      const before = this.#writeTimesMs[index - 1] as number;
      const after = this.#writeTimesMs[index] as number;
      if (after >= fromMs && before <= toMs) longestMs = Math.max(longestMs, after - before);
    }
    return longestMs;
  }
}

function monotonicMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
