/**
 * Keeps a process's heap small. By default V8 lets the heap reach four times its live size and the young generation
 * more than 100 MB, and returns neither when the load ends. A Raspberry Pi cannot afford that.
 */

import { performance } from 'node:perf_hooks';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';

/** Between two collections, the heap may grow by half of its size, but by no more than about this. */
const GROWTH_BYTES_MAX = 32 * 1_048_576;
const GROWTH_PERCENT_MAX = 50;
/** The young generation stops growing at this size. */
const YOUNG_BYTES_MAX = 16 * 1_048_576;
const CHECK_INTERVAL_MS = 100;
const IDLE_CHECK_INTERVAL_MS = 1_000;
/** A process is idle once its event loop has been busy for less than this share of IDLE_AFTER_MS. */
const IDLE_SHARE = 0.2;
const IDLE_AFTER_MS = 5_000;

/**
 * Call this before loading any state, and call the result afterwards. Until then the young generation does not grow,
 * which would add to the peak of a restart.
 */
export function limitHeapGrowth(): () => void {
  let isLoaded = false;
  let currentFlags = '';
  let lastActiveMs = 0;
  let quietMs = 0;
  const check = (elapsedMs: number): void => {
    const { active } = performance.eventLoopUtilization();
    quietMs = active - lastActiveMs < IDLE_SHARE * elapsedMs ? quietMs + elapsedMs : 0;
    lastActiveMs = active;
    const flags = flagsFor({ isLoaded, isIdle: quietMs >= IDLE_AFTER_MS });
    if (flags !== currentFlags) setFlagsFromString(flags);
    currentFlags = flags;
    const intervalMs = quietMs < IDLE_CHECK_INTERVAL_MS ? CHECK_INTERVAL_MS : IDLE_CHECK_INTERVAL_MS;
    setTimeout(check, intervalMs, intervalMs).unref();
  };
  check(0);
  return () => {
    isLoaded = true;
  };
}

function flagsFor({ isLoaded, isIdle }: { isLoaded: boolean; isIdle: boolean }): string {
  const spaces = getHeapSpaceStatistics();
  const usedBytes = spaces.reduce((sum, space) => sum + space.space_used_size, 0);
  const youngBytes = spaces.find((space) => space.space_name === 'new_space')?.space_size ?? 0;
  return [
    `--heap-growing-percent=${Math.min(GROWTH_PERCENT_MAX, 5 * Math.ceil((20 * GROWTH_BYTES_MAX) / usedBytes))}`,
    `--semi-space-growth-factor=${isLoaded && !isIdle && youngBytes < YOUNG_BYTES_MAX ? 2 : 1}`,
    // V8 then compacts the heap and returns the free pages. Unlike a forced collection, it marks incrementally, so
    // heartbeats continue.
    `--${isIdle ? '' : 'no-'}memory-saver-mode`,
  ].join(' ');
}
