/** Spawns another instance of this program, such as a lock's watcher or a lab server. */

import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import process from 'node:process';

/** `entry` is the path of the program's main script, or null in a single binary, which needs no script. */
export function spawnSelf(
  entry: string | null,
  args: readonly string[],
  options: SpawnOptions,
): ChildProcess {
  const nodeArgs = entry === null ? [] : [...process.execArgv, entry];
  return spawn(process.execPath, [...nodeArgs, ...args], options);
}
