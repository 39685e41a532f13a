/**
 * Passes bytes to a child's stdin in an unlinked file, as a shell does with a here-document.
 *
 * Node's pipes are sockets, on which opening /dev/stdin fails. A file is also complete before the child starts, so the
 * child cannot mistake this process's death for the end of its input.
 */

import type { ChildProcess } from 'node:child_process';
import { closeSync, openSync, unlinkSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Calls `spawn` with the child's stdin. That is a pipe only if no directory can hold the file. */
export function spawnWithInput(
  input: Uint8Array,
  spawn: (stdin: number | 'pipe') => ChildProcess,
): ChildProcess {
  // /dev/shm is in memory, which spares an SD card.
  const file = openInputFile('/dev/shm', input) ?? openInputFile(tmpdir(), input);
  try {
    const child = spawn(file ?? 'pipe');
    // The child need not read its input.
    child.stdin?.on('error', () => {}).end(input);
    return child;
  } finally {
    if (file !== null) closeSync(file);
  }
}

/** Returns a descriptor at the start of the file, or null if the directory is absent, read-only or full. */
function openInputFile(directory: string, input: Uint8Array): number | null {
  const path = join(directory, `bramble-input-${Math.random().toString(36).slice(2)}`);
  let file: number | null = null;
  try {
    file = openSync(path, 'wx+', 0o600);
    unlinkSync(path);
    if (writeSync(file, input, 0, input.length, 0) === input.length) return file;
  } catch {
    // The caller tries the next option.
  }
  if (file !== null) closeSync(file);
  return null;
}
