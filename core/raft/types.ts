/** The types that Raft shares with storage and the server: entries, the persistent state and a server's identity. */

export type EntryType = 'no-op' | 'command' | 'configuration';

export interface LogEntry {
  /** The first entry has index 1. */
  readonly index: number;
  readonly term: number;
  readonly type: EntryType;
  /** An encoded command or configuration, opaque to storage. Empty for a no-op. */
  readonly data: Uint8Array;
}

/**
 * A server together with its disk. If the disk is wiped, the server comes back under its old node name with a new
 * storage id. The votes and acknowledgements of the old disk do not count for it.
 */
export interface ServerId {
  readonly node: string;
  /** 32 hexadecimal digits, created with the data directory. */
  readonly storageId: string;
}

/**
 * The persistent state besides the log (Raft, figure 2). `votedFor` is `node/storageId`, or null if this server has not
 * voted in this term.
 */
export interface HardState {
  readonly term: number;
  readonly votedFor: string | null;
  /**
   * The commit index at the time of the write. It lets a restarted server apply its entries before a leader contacts
   * it. Safety does not depend on it, so it is saved only together with entries, a term or a vote.
   */
  readonly commitIndex: number;
}

/** Returns `node/storageId`, the format of `votedFor`. */
export function serverKey(server: ServerId): string {
  return `${server.node}/${server.storageId}`;
}
