/** Converts the block counts of statfs(2) to bytes. */

import type { StatsFs } from 'node:fs';

/** The unit is `frsize`. `bsize` is the preferred I/O size, which is far larger on the shared folders of Docker Desktop. */
export function diskSpace({ bavail, blocks, frsize }: StatsFs): { freeBytes: number; totalBytes: number } {
  return { freeBytes: bavail * frsize, totalBytes: blocks * frsize };
}
