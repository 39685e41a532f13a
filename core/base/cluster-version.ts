/**
 * The cluster version decides which commands servers may write into the replicated log. It is a part of the replicated
 * configuration.
 *
 * It begins at the highest version that the founding server supports. Only an administrator's command raises it, and
 * only when every member supports the new version. Until then all programs, older ones too, can read the whole log. So
 * an upgrade can be taken back.
 *
 *   1   the first commands
 *   2   keys can be written under a fencing token, and silent waiters can leave a queue even if no grant ends
 *   3   a session keeps a table of open requests, and changes of the members are numbered in it
 *   4   requests have idempotency keys, entries tell how long the cluster has had leaders, and several writes happen
 *       at once; a session can stand for a lock that any client holds by its name;
 *       keys can be bound to a lock, and are in UTF-8, with values of 64 KiB; locks have slots; logs trim
 *       themselves
 *   5   client ids with sequence numbers; keys with a TTL; leases have a quota apart from sessions; changing a log's
 *       retention keeps the ages of its records; logs are stored in segments
 *
 * The limits that the state machine reads are part of a version, too (test/state-machine/format-limits.test.ts).
 *
 * The environment variable BRAMBLE_CLUSTER_VERSION_MAX sets the highest version that a server supports, when the server
 * starts or when the program is built. So one program is enough to rehearse an upgrade, the way back, and the raise.
 */

export const CLUSTER_VERSION = 5;

/** What users gain from each version. */
export const BROUGHT_BY: Readonly<Record<number, string>> = {
  2: 'keys that are written under a lock’s token',
  3: '10,000 locks for one client, waits that never come back, changes of members that cannot happen twice',
  4: 'idempotency keys, numbers in keys, several writes at once, locks without a connection, keys that end with their lock, values of 64 KiB, locks for N holders, logs that trim themselves',
  5: 'client ids with sequence numbers, keys with a TTL, leases that use no session, trims that free disk space at once',
};

/** The cluster's data have a version that this program does not know. */
export class ClusterVersionError extends Error {
  override readonly name = 'ClusterVersionError';
  constructor(version: number, versionMax: number) {
    super(
      `the cluster is at version ${version}, this program supports only ${versionMax}: install the newer program again`,
    );
  }
}
