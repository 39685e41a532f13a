/**
 * With many logs, startup trusts their files unless the previous process left a marker:
 *
 *   store/doubted   an empty file
 *
 * Startup then truncates all files to the manifest, rewrites the rest, and removes the marker. It is written after a
 * failed sync: the kernel may keep serving cached bytes that never reached the disk, and the next sync succeeds without
 * them. The marker need not be durable, since a power loss also clears the cache.
 */

import type { Clock } from '../../base/ports.ts';
import { type FileSystem, withFile } from '../fs/file-system.ts';
import { STORE_DIRECTORY } from './format.ts';

const MARKER_NAME = 'doubted';

/** The timeout for writing the marker. A disk that has just failed may hang forever, and the server must still exit. */
const WRITE_TIMEOUT_MS = 1_000;

/** Writes the marker, if the disk still accepts writes. */
export async function markForVerification(fileSystem: FileSystem, clock: Clock): Promise<void> {
  await new Promise<void>((resolve) => {
    const timer = clock.after(WRITE_TIMEOUT_MS, resolve);
    // Ignore errors: if the file cannot be created, the file system has become read-only, and the server can write
    // again only after a remount.
    void withFile(fileSystem, `${STORE_DIRECTORY}/${MARKER_NAME}`, 'replace', async () => {})
      .catch(() => {})
      .then(() => {
        timer.cancel();
        resolve();
      });
  });
}

/** Whether the store's file names include the marker. */
export function hasVerifyMarker(names: readonly string[]): boolean {
  return names.includes(MARKER_NAME);
}
