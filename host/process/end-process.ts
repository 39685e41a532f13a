/** Flushes the output and exits the process. */

import { closeSync, openSync } from 'node:fs';
import process from 'node:process';
import { isatty } from 'node:tty';

/** Calls `beforeExit` immediately before the process exits. */
export async function endProcess(exit: number, beforeExit: () => void = () => {}): Promise<never> {
  // Flush only if output is pending. On a full disk even an empty write fails, which would print a spurious error.
  if (process.stdout.writableLength > 0) {
    await new Promise<void>((resolve) => process.stdout.write('', () => resolve()));
  }
  detachTerminals();
  beforeExit();
  process.exit(exit);
}

/**
 * Replaces each terminal descriptor with /dev/null. On exit, Node restores the terminal modes that it saw at startup,
 * which in a background job would undo what an editor or shell has set since. Node skips a descriptor that now refers
 * to another file. Windows has neither job control nor /dev/null.
 */
function detachTerminals(): void {
  if (process.platform === 'win32') return;
  for (const descriptor of [0, 1, 2]) {
    if (!isatty(descriptor)) continue;
    closeSync(descriptor);
    openSync('/dev/null', 'r+');
  }
}
