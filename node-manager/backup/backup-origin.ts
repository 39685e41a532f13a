/** Reads which cluster a backup comes from. */

import { createReadStream } from 'node:fs';
import { buffer as readAll } from 'node:stream/consumers';
import { decode, equalBytes, utf8 } from '../../core/base/bytes.ts';

export const BACKUP_MAGIC = utf8('bramble backup 1\n');
/** The fields up to the cluster id fit in this size. */
const HEAD_BYTES = 128;

export interface BackupOrigin {
  readonly clusterId: string;
  /** The last Raft log entry in the backup. It orders the backups of a cluster, whatever the clocks said. */
  readonly index: number;
  readonly term: number;
}

/**
 * Whether `backup` lacks nothing that `other` has. The backup of a stopped server may be behind, and may end with entries
 * that a later term has replaced.
 */
export const supersedes = (backup: BackupOrigin | null, other: BackupOrigin | null): boolean =>
  backup !== null &&
  backup.clusterId === other?.clusterId &&
  backup.index >= other.index &&
  backup.term >= other.term;

/** Null if the file does not begin like a backup. */
export async function readOrigin(path: string): Promise<BackupOrigin | null> {
  const head = await readAll(createReadStream(path, { end: HEAD_BYTES - 1 }));
  if (!equalBytes(head.subarray(0, BACKUP_MAGIC.length), BACKUP_MAGIC)) return null;
  let origin: BackupOrigin | null = null;
  // The result is ignored, because the bytes that follow are not read.
  decode(head.subarray(BACKUP_MAGIC.length), (reader) => {
    const [_blockBytes, index, term] = [reader.u32(), reader.varint(), reader.varint()];
    const [_configurationBytes, _format, clusterId] = [reader.varint(), reader.u8(), reader.text(32)];
    if (/^[0-9a-f]{32}$/.test(clusterId)) origin = { clusterId, index, term };
  });
  return origin;
}
