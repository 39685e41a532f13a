/** Describes the write stall during a fault, for both the terminal and the console. */

import { humanDuration } from '../../core/cli/index.ts';

/** Shorter gaps between writes are not reported as stalls. */
const NOTICED_MS = 300;

export function stillWords(ms: number): string {
  return ms > NOTICED_MS ? `writes stalled for ${humanDuration(ms)}` : 'writes continued';
}
