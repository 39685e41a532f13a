/**
 * Limits heap growth when the state is large. V8 lets the heap reach four times its live size before collecting, and
 * the young generation more than 100 MB, which a Raspberry Pi with 200 MB of values cannot afford. A small heap keeps
 * V8's defaults, since more frequent collections would only cost CPU time.
 */

import { getHeapStatistics, setFlagsFromString } from 'node:v8';

const LARGE_HEAP_BYTES = 48 * 1_048_576;
/** A large heap may grow by about this much between two collections. */
const GROWTH_BYTES = 32 * 1_048_576;
const CHECK_INTERVAL_MS = 100;
/** A heap that changes by less than this between two checks is idle, and checked less often. */
const IDLE_CHANGE_BYTES = 1_048_576;
const IDLE_CHECK_INTERVAL_MS = 500;

/**
 * Call this before the data directory is opened, and call the result once the state is loaded. Until then the young
 * generation does not grow: verifying a long WAL would enlarge it while the heap is still small, and it does not shrink
 * under load.
 */
export function limitHeapGrowth(): () => void {
  let isLoaded = false;
  let currentFlags = '';
  let lastUsedBytes = 0;
  const check = (): void => {
    const { used_heap_size: usedBytes } = getHeapStatistics();
    const isIdle = Math.abs(usedBytes - lastUsedBytes) < IDLE_CHANGE_BYTES;
    lastUsedBytes = usedBytes;
    setTimeout(check, isIdle ? IDLE_CHECK_INTERVAL_MS : CHECK_INTERVAL_MS).unref();
    const percent = usedBytes < LARGE_HEAP_BYTES ? 0 : 5 * Math.ceil((20 * GROWTH_BYTES) / usedBytes);
    // 0 and 2 are V8's defaults.
    const flags = `--heap-growing-percent=${percent} --semi-space-growth-factor=${isLoaded && percent === 0 ? 2 : 1}`;
    if (flags !== currentFlags) setFlagsFromString(flags);
    currentFlags = flags;
  };
  check();
  return () => {
    isLoaded = true;
  };
}
