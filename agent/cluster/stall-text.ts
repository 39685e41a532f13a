/** Says how writes fared around a fault, in the same words in the terminal and in the console. */

import { humanDuration } from '../../core/cli/index.ts';

/** People notice a longer pause in writing. */
const NOTICED_MS = 300;

export function stillWords(ms: number): string {
  return ms > NOTICED_MS ? `writes stood still for ${humanDuration(ms)}` : 'writes went on';
}
