/**
 * The cluster version determines which commands servers may write to the Raft log. It is part of the replicated
 * configuration.
 *
 * It starts at the highest version that the bootstrapping server supports. A leader raises it to CLUSTER_VERSION_MIN
 * before it serves (server/replica/version-floor.ts). Beyond that, only an administrator's command raises it, and only
 * when every member supports the new version. Until then the previous release can read the whole log, so an upgrade can
 * be rolled back. Stored logs and snapshots may hold the formats of every version:
 *
 *   1   the initial commands
 *   2   fenced writes to keys; unresponsive waiters can be removed from a queue even if no grant ends
 *   3   sessions with a table of open requests, in which membership changes have sequence numbers
 *   4   idempotency keys; entries record the cluster time; transactions; named leases; ephemeral keys;
 *       UTF-8 keys and values of 64 KiB; semaphores; log retention
 *   5   client ids with sequence numbers; keys with a TTL; a lease quota separate from sessions; changing a log's
 *       retention keeps the ages of its records; logs are stored in segments; a force-release can spare later
 *       holders; `/` and `:` in lock names; one renewal for all locks of a session
 *   6   fenced trims, deletions and retention changes of logs; a change of one retention limit; writes that keep a
 *       key's TTL and owner; a step that appends many records; the time of each record, in entries, snapshots, record
 *       indexes and backups
 *   7   the id of a key's event in HTTP names the cluster; a bound on the times of each log's trimmed and untimed
 *       records; writes that depend on the tokens of several locks; times that writers give their records
 *
 * The limits that the state machine reads are also part of a version (test/state-machine/format-limits.test.ts).
 *
 * The environment variable BRAMBLE_CLUSTER_VERSION_MAX, at startup or at build time, sets the highest version that a
 * server supports. So one binary is enough to rehearse an upgrade, a rollback and a version raise. A server
 * refuses a value below CLUSTER_VERSION_MIN.
 */

export const CLUSTER_VERSION: number = 7;

/** The lowest version at which a leader serves. */
export const CLUSTER_VERSION_MIN = 6;

/** From this version on, the id of a key's event in HTTP names the cluster. */
export const KEY_CURSORS_VERSION = 7;

/** From this version on, the state has a bound on the times of each log's trimmed and untimed records. */
export const TIME_BOUNDS_VERSION = 7;

/** From this version on, a writer can give a record its time. */
export const WRITERS_TIMES_VERSION = 7;

/** The user-visible features of each version above CLUSTER_VERSION_MIN. */
export const VERSION_FEATURES: Readonly<Record<number, readonly string[]>> = {
  7: [
    'cursors of key watches over HTTP',
    'reads by time that begin right after the last trimmed record',
    'atomic checks of the enclosing locks in nested commands',
    'times that writers give their records',
  ],
};

/** The cluster's data has a version that this release does not support. */
export class ClusterVersionError extends Error {
  override readonly name = 'ClusterVersionError';
  constructor(version: number, versionMax: number) {
    super(
      `the cluster is at version ${version}, this program supports only ${versionMax}: install the newer program again`,
    );
  }
}
