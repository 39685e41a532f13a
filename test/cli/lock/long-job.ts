// A job whose processes a test can follow.

import { eventually, isRunning, type Running } from '../../support/processes.ts';

/** A job that prints its own pid and that of a child, and then runs for a long time. */
export const LONG_JOB = 'sleep 600 & echo "job $$ $!"; wait';

export async function jobPids(running: Running): Promise<[number, number]> {
  const [, shell, child] = (await running.line(/^job /)).split(' ');
  return [Number(shell), Number(child)];
}

export async function gone(pids: readonly number[]): Promise<void> {
  await eventually(() => pids.every((pid) => !isRunning(pid)), `processes ${pids.join(', ')} have ended`);
}
