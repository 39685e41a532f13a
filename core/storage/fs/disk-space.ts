/** Converts the block counts of statfs(2) to bytes. */

import type { StatsFs } from 'node:fs';

/**
 * The unit is `frsize`. `bsize` is the preferred I/O size, which is far larger on the shared folders of Docker Desktop.
 * Older versions of Node report only `bsize`.
 */
export function diskSpace({ bavail, blocks, bsize, frsize }: StatsFs): {
  freeBytes: number;
  totalBytes: number;
} {
  const unitBytes = frsize || bsize;
  return { freeBytes: bavail * unitBytes, totalBytes: blocks * unitBytes };
}
