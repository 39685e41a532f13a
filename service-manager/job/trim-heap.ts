/**
 * Returns unused heap memory to the system. A wrapper and its watcher allocate so little that V8 would keep their
 * startup garbage for as long as they run.
 */

import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { nodeClock } from '../../core/node/clock.ts';

/** A short job ends before the first collection, and does not pay for it. */
const FIRST_DELAY_MS = 1_000;
/** The interval grows by this factor, so that the garbage of a slow startup is also collected soon. */
const INTERVAL_GROWTH = 8;
const INTERVAL_MS_MAX = 60_000;
/** A collection costs more than a minute of an idle service, so at that interval it needs this much growth, or this age. */
const GROWTH_BYTES_MIN = 4 * 1_048_576;
const SKIPPED_MS_MAX = 600_000;
const RETRY_MS = 330;
/** A collection blocks the event loop, so none starts this close to the time when the job must be terminated. */
const TERMINATION_MARGIN_MS = 1_000;

/** Environment variables that make glibc return freed memory to the system; see mallopt(3). */
export const MALLOC_TRIM_VARIABLES = {
  MALLOC_ARENA_MAX: '1',
  MALLOC_TRIM_THRESHOLD_: '0',
  MALLOC_MMAP_THRESHOLD_: '16384',
};

type GarbageCollector = (options: object) => void;

/** `terminateAtMs` returns when the job must be sent SIGTERM, or null if no job is running. */
export function trimHeapPeriodically(terminateAtMs: () => number | null): void {
  let intervalMs = FIRST_DELAY_MS;
  /** The sizes after the last two collections. One alone may include the buffers of a save. */
  let trimmedBytes: number[] = [];
  let skipUntilMs = 0;
  const trim = (): void => {
    const dueAtMs = terminateAtMs();
    const isSafe = dueAtMs === null || dueAtMs - nodeClock.now() > TERMINATION_MARGIN_MS;
    if (!isSafe) return void setTimeout(trim, RETRY_MS).unref();
    if (nodeClock.now() >= skipUntilMs || heapBytes() - Math.min(...trimmedBytes) >= GROWTH_BYTES_MIN) {
      collectGarbage();
      trimmedBytes = [...trimmedBytes.slice(-1), heapBytes()];
      if (intervalMs === INTERVAL_MS_MAX) skipUntilMs = nodeClock.now() + SKIPPED_MS_MAX;
    }
    intervalMs = Math.min(intervalMs * INTERVAL_GROWTH, INTERVAL_MS_MAX);
    setTimeout(trim, intervalMs).unref();
  };
  setTimeout(trim, FIRST_DELAY_MS).unref();
}

function heapBytes(): number {
  const { total_physical_size, external_memory } = getHeapStatistics();
  return total_physical_size + external_memory;
}

let gc: GarbageCollector | null = null;

function collectGarbage(): void {
  if (gc === null) {
    setFlagsFromString('--expose-gc');
    gc = runInNewContext('gc') as GarbageCollector;
    // V8 rejects the compile cache while its flags differ from those at startup.
    setFlagsFromString('--no-expose-gc');
  }
  gc({ type: 'major', execution: 'sync', flavor: 'last-resort' });
}
