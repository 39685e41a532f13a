/** A sleep that a signal ends early. */

import type { Clock } from '../../../base/ports.ts';
import { whenAborted } from '../../callbacks.ts';

export function pause(clock: Clock, delayMs: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted || delayMs === 0) return Promise.resolve();
  return new Promise((resolve) => {
    const end = (): void => {
      timer.cancel();
      stopListening();
      resolve();
    };
    const timer = clock.after(delayMs, end);
    const stopListening = whenAborted(signal, end);
  });
}
