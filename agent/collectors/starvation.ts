/**
 * Tells a server that gets too little CPU time to respond from one that is down. Its main thread still runs a little,
 * and hardly ever sleeps. A stopped server does not run at all, one in an endless loop runs all the time, and one that
 * receives no requests sleeps. No IO.
 */

import type { ProcessStat } from '../../host/linux/process-stat.ts';
import { LIMITS } from '../../problems/limits.ts';

const WINDOW_MS = 30_000;
const SPAN_MS_MIN = 2_000;

type Thread = Pick<ProcessStat, 'state' | 'cpuSeconds'>;

export class Starvation {
  #samples: (Thread & { readonly atMs: number })[] = [];

  /** Call this after each poll without a response. `thread` is null if the server's process is gone or not visible. */
  observe(thread: Thread | null, nowMs: number): void {
    const recent = this.#samples.filter(({ atMs }) => atMs > nowMs - WINDOW_MS);
    this.#samples = thread === null ? [] : [...recent, { ...thread, atMs: nowMs }];
  }

  /** Call this when the server runs on time again. */
  end(): void {
    this.#samples = [];
  }

  isStarved(nowMs: number): boolean {
    const samples = this.#samples.filter(({ atMs }) => atMs > nowMs - WINDOW_MS);
    const [first, last] = [samples[0], samples.at(-1)];
    if (first === undefined || last === undefined || last.atMs - first.atMs < SPAN_MS_MIN) return false;
    const share = (1_000 * (last.cpuSeconds - first.cpuSeconds)) / (last.atMs - first.atMs);
    const asleep = samples.filter(({ state }) => state === 'S');
    return share > 0 && share < LIMITS.starvedShare && asleep.length < samples.length / 2;
  }
}
