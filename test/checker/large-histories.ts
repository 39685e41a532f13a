// Histories of any size with twenty clients and twenty keys. The checker must check them in bounded time and memory.

import { Prng } from '#core/base/prng.ts';
import { historyOf, validHistory } from './history-kit.ts';

/** Twenty keys: ten registers, three locks that guard three logs each, and one unguarded log. */
export function largeHistory(operations: number) {
  return historyOf(
    validHistory(new Prng(7), {
      operations,
      clients: 20,
      registers: 10,
      locks: 3,
      logsPerLock: 2,
      freeLogs: 1,
      unknown: 0.002,
      expiry: 0.001,
    }),
  );
}

/** The worst case: all clients use one register with few values, and many outcomes are unknown. */
export function crowdedHistory(operations: number) {
  return historyOf(
    validHistory(new Prng(7), {
      operations,
      clients: 20,
      registers: 1,
      locks: 0,
      logsPerLock: 0,
      freeLogs: 0,
      unknown: 0.02,
      values: 5,
    }),
  );
}
