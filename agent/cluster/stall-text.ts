/** Describes the write stall during a fault, for both the terminal and the console. */

import { humanDuration } from '../../host/parsing/durations.ts';
import { STALL_MS_MIN } from '../api.ts';

export function describeStall(ms: number): string {
  return ms > STALL_MS_MIN ? `writes stalled for ${humanDuration(ms)}` : 'writes continued';
}
