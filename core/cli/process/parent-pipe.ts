/**
 * Ends a process when its parent has ended, however that happened. The parent holds the writing end of the child's
 * stdin, and never writes. The pipe closes even after a kill -9 of the parent. No other sign comes in every case.
 */

import process from 'node:process';

/** Is 1 in the environment of a child whose stdin is such a pipe. */
export const PARENT_PIPE_VARIABLE = 'BRAMBLE_PARENT_PIPE';

/**
 * Calls `ended` once when the parent is gone. Does so only if the parent holds such a pipe, and returns whether it
 * does.
 */
export function watchParentPipe(ended: () => void): boolean {
  if (process.env[PARENT_PIPE_VARIABLE] !== '1') return false;
  // The children of this process have another stdin, so they must not inherit the variable.
  delete process.env[PARENT_PIPE_VARIABLE];
  let told = false;
  const tell = (): void => {
    if (told) return;
    told = true;
    ended();
  };
  process.stdin.on('end', tell).on('close', tell).on('error', tell).resume();
  return true;
}
