/** How the workloads treat errors. Faults may cause any error of the client library; all others are violations. */

import { BrambleError } from '../../core/base/errors.ts';
import type { DriftingClock } from '../world/clock.ts';

export function ignoreClientError(error: unknown): void {
  if (!(error instanceof BrambleError)) throw error;
}

/** Runs `round` until the process is killed, whatever the client reports. Rounds are numbered from 1. */
export async function repeat(
  clock: DriftingClock,
  pauseMs: number,
  round: (number: number) => Promise<void>,
): Promise<never> {
  for (let number = 1; ; number++) {
    await round(number).catch(ignoreClientError);
    await clock.pause(pauseMs);
  }
}

/** Accepts any definite error, because the client's session may have expired. */
export async function mustFail(problem: string, work: () => Promise<unknown>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (error instanceof BrambleError && error.definite) return;
    throw error;
  }
  throw new Error(problem);
}
