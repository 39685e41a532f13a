// A process's kernel counters for disk writes and memory. Only Linux counts writes (proc(5)); elsewhere they are 0, and
// tests rely on the server's own counters.

import { readFileSync } from 'node:fs';
import { processRow } from './process-table.ts';

const isCounted = process.platform === 'linux';

function field(pid: number, file: 'io' | 'status', name: string): number {
  const match = new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(readFileSync(`/proc/${pid}/${file}`, 'utf8'));
  if (match === null) throw new Error(`/proc/${pid}/${file} has no field ${name}`);
  return Number(match[1]);
}

/** Bytes that the process dirtied in files of a real file system; not counted on tmpfs. */
export function diskBytesWritten(pid: number): number {
  return isCounted ? field(pid, 'io', 'write_bytes') : 0;
}

/**
 * What `diskBytesWritten` may count for a server that writes nothing. It loads libsodium only once it is busy, and ext4
 * without a journal charges the first reader of each file with the block that holds the access time.
 */
export const ACCESS_TIME_BYTES_MAX = 4 * 4_096;

/** Calls that wrote to a file, a pipe or a socket by its descriptor. */
export function writeCalls(pid: number): number {
  return isCounted ? field(pid, 'io', 'syscw') : 0;
}

/** Current and peak resident memory in bytes. The peak is available only where the system tracks it. */
export function residentBytes(pid: number): { readonly now: number; readonly highest: number } {
  if (isCounted) {
    return { now: field(pid, 'status', 'VmRSS') * 1_024, highest: field(pid, 'status', 'VmHWM') * 1_024 };
  }
  const now = (processRow(pid)?.residentKiB ?? 0) * 1_024;
  return { now, highest: now };
}

export function megabytes(bytes: number): string {
  return `${(bytes / 1_048_576).toFixed(1)} MiB`;
}
