/** Ends the process once all of its output is written. */

import { closeSync, openSync } from 'node:fs';
import process from 'node:process';
import { isatty } from 'node:tty';

/** Calls `last` right before the process ends. */
export async function endProcess(exit: number, last: () => void = () => {}): Promise<never> {
  // Only if output is left. On a full disk, even an empty write fails, and the user would get an error message for it.
  if (process.stdout.writableLength > 0) {
    await new Promise<void>((resolve) => process.stdout.write('', () => resolve()));
  }
  leaveTerminals();
  last();
  process.exit(exit);
}

/**
 * Replaces each terminal by /dev/null, so that Node does not reset it. When Node ends, it sets each terminal to what it
 * was when Node started. If this is a job in the background, that would undo what an editor or a shell has set since.
 * Node leaves a descriptor alone if it has become another file. Windows has neither such jobs nor /dev/null.
 */
function leaveTerminals(): void {
  if (process.platform === 'win32') return;
  for (const descriptor of [0, 1, 2]) {
    if (!isatty(descriptor)) continue;
    closeSync(descriptor);
    openSync('/dev/null', 'r+');
  }
}
