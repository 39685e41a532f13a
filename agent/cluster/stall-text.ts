/** Describes the write stall during a fault, for both the terminal and the console. */

import { humanDuration } from '../../core/cli/index.ts';

/** Shorter gaps between writes are not reported as stalls. */
const STALL_MS_MIN = 300;

export function describeStall(ms: number): string {
  return ms > STALL_MS_MIN ? `writes stalled for ${humanDuration(ms)}` : 'writes continued';
}
