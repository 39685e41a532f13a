/**
 * A start with many logs takes their files as they lie, unless the process before has left a mark among them:
 *
 *   store/doubted   an empty file
 *
 * The start then checks all files, cuts them back to the manifest, writes the rest anew, and removes the mark.
 *
 * - After a failed sync the kernel may go on showing bytes that never reached the disk, and the next sync succeeds
 *   without them. For this the mark need not be durable: after a power cut the kernel shows only what the disk has.
 * - After damage was found, the start that checks all files can have the other servers replace them.
 */

import type { Clock } from '../../base/ports.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { STORE_DIRECTORY } from './format.ts';

const MARK = 'doubted';

/** A disk that has just failed may never answer again, and the server must end all the same. */
const WAIT_MS = 1_000;

/** Leaves the mark, if the disk still takes it. */
export async function distrustFiles(fileSystem: FileSystem, clock: Clock): Promise<void> {
  await new Promise<void>((resolve) => {
    const timer = clock.after(WAIT_MS, resolve);
    // A disk that takes no new name was made read-only. The server can write again only after it is mounted anew.
    void leaveMark(fileSystem)
      .catch(() => {})
      .then(() => {
        timer.cancel();
        resolve();
      });
  });
}

async function leaveMark(fileSystem: FileSystem): Promise<void> {
  const file = await fileSystem.open(`${STORE_DIRECTORY}/${MARK}`, 'replace');
  await file.close();
}

/** Whether the mark is among the names in the store. */
export function isDistrusted(present: readonly string[]): boolean {
  return present.includes(MARK);
}
