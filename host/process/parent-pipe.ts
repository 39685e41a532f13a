/**
 * Detects that the parent process has exited. The parent holds the write end of the child's stdin and never writes to
 * it. This is the only mechanism that works in every case, including kill -9.
 */

import process from 'node:process';

/** Set to 1 in the environment of a child whose stdin is a parent pipe. */
export const PARENT_PIPE_VARIABLE = 'BRAMBLE_PARENT_PIPE';

/** Calls `onParentExit` once when the parent exits. Returns false, and does nothing, if stdin is not a parent pipe. */
export function watchParentPipe(onParentExit: () => void): boolean {
  if (process.env[PARENT_PIPE_VARIABLE] !== '1') return false;
  // The children of this process have another stdin, so they must not inherit the variable.
  delete process.env[PARENT_PIPE_VARIABLE];
  let isNotified = false;
  const notify = (): void => {
    if (isNotified) return;
    isNotified = true;
    onParentExit();
  };
  process.stdin.on('end', notify).on('close', notify).on('error', notify).resume();
  return true;
}
