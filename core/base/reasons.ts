/** What each reason of codes.ts means, and what a user should do about it. The manual's error reference prints this. */

import type { Reason } from './codes.ts';

export interface ReasonRow {
  readonly meaning: string;
  readonly advice: string;
  /** Set if the servers no longer know whether an earlier attempt of the same write took effect. */
  readonly leavesDoubt?: true;
}

const row = (meaning: string, advice: string): ReasonRow => ({ meaning, advice });
const indefiniteRow = (meaning: string, advice: string): ReasonRow => ({
  meaning,
  advice,
  leavesDoubt: true,
});

const RETRY_ADVICE = 'Retry after a short pause. The library and the command line do so until their timeout.';
const FIX_ARGUMENT_ADVICE = 'Correct the argument; the message names it.';

export const REASON_TABLE: Readonly<Record<Reason, ReasonRow>> = {
  none: row('The error has no specific reason.', 'Use its class, its code and `definite`.'),
  'no-such-log': row(
    'The log does not exist, or the cursor belongs to a log that was deleted or restored.',
    'Check `bramble log list`. Create the log, or read again without the cursor.',
  ),
  'no-such-lock': row('No client holds the lock or waits for it.', 'Nothing: the lock is already free.'),
  'no-such-key': row(
    'The key does not exist.',
    'Check the name. The key may have expired, or ended with its lock.',
  ),
  'not-guarded-by-this-lock': row(
    'The append carries the fencing token of a lock other than the log’s guard.',
    'Acquire the lock that `bramble log list` shows for the log.',
  ),
  'token-required': row(
    'The log is guarded, and the append carries no fencing token.',
    'Acquire the log’s guard, and pass that lock with the append.',
  ),
  'token-not-current': row(
    'The fencing token is stale: its lock was released, expired or force-released.',
    'Stop the work that the lock protects. Acquire the lock again, and reread the state.',
  ),
  'token-is-shared': row(
    'The write needs an exclusive lock, and the fencing token belongs to a shared grant.',
    'Acquire the lock exclusively.',
  ),
  'not-this-owner': row(
    'The release names a fencing token that belongs to another holder.',
    'Release through the client that acquired the lock, or use `bramble lock release --force`.',
  ),
  'lock-is-held': row(
    'The lock is held, and the request does not wait for it.',
    'Retry later, or wait for the lock.',
  ),
  'wait-cancelled': row(
    'The wait for the lock timed out or was cancelled, and the client has left the queue.',
    'Acquire again, or wait longer. `bramble lock list` shows the holder.',
  ),
  'waiter-not-heard': row(
    'The lock became free, but the leader had not heard from this waiter for three retransmission intervals. It removed the waiter from the queue, so that a dead client does not get the lock. The client was probably paused or partitioned.',
    'Acquire again, which joins the end of the queue. The library does so automatically. If it recurs, look for packet loss or a blocked event loop.',
  ),
  'already-waiting': row(
    'The same owner is already in the lock’s queue.',
    'Wait for the first request, or cancel it.',
  ),
  'shared-holder-asks-exclusive': row(
    'A shared holder tried to upgrade to an exclusive lock, which could deadlock.',
    'Release the shared lock first.',
  ),
  'too-many-waiters': row('The lock’s queue is full.', 'Retry later, or spread the work over several locks.'),
  'log-exists': row('A log with this name exists.', 'Use it, or delete it first.'),
  'too-many-logs': row('The cluster has the maximum number of logs.', 'Delete a log.'),
  'too-many-keys': row(
    'The cluster has the maximum number of keys.',
    'Delete keys, or write them with a TTL.',
  ),
  'key-exists': row(
    'A compare-and-swap expected an absent key, and the key exists.',
    'Read the key, and decide again.',
  ),
  'value-differs': row(
    'A compare-and-swap found another value, or no key.',
    'Read the key, and retry with its current value.',
  ),
  'session-unknown': indefiniteRow(
    'The client’s session has ended, usually because the client was unresponsive. Its locks are released.',
    'Acquire the locks again; the library opens a new session. Check whether writes in flight took effect.',
  ),
  'too-many-sessions': row(
    'The cluster has the maximum number of sessions.',
    'Share one client in each process, and close unused clients.',
  ),
  'above-window': row(
    'The request’s sequence number is too far ahead of the oldest open request of its session.',
    'Report a bug: the library keeps within the window.',
  ),
  'below-window': indefiniteRow(
    'The request duplicates one whose response the client has confirmed. Servers drop it without a response.',
    'Nothing: this only appears in counters.',
  ),
  'not-leader': row(
    'The server is not the leader.',
    'Retry at the leader. The library follows the redirect.',
  ),
  'no-leader': row(
    'An election is in progress, or no majority of the voters is reachable.',
    'Retry. If it lasts, run `bramble status` and start the missing servers.',
  ),
  'disk-full': row(
    'The leader has no space for new data. Reads, locks, elections and deletions still work.',
    'Trim or delete a log, or free other space. Writes resume automatically.',
  ),
  'disk-stalled': row(
    'The leader’s disk has a backlog of writes.',
    'Retry more slowly. If it recurs, run `bramble doctor` on the leader.',
  ),
  'queue-full': row(
    'Too many requests are pending on the server.',
    'Retry later, with fewer requests in flight.',
  ),
  'shutting-down': row('The server is stopping.', RETRY_ADVICE),
  'not-allowed-for-this-key': row(
    'The role of the encryption key, such as observer or gateway, does not permit the request.',
    'Use a key of role client.',
  ),
  malformed: row(
    'An argument is invalid, or the server runs the previous release, which does not know the request.',
    'Correct the call, or upgrade all servers and run `bramble cluster-version raise`.',
  ),
  'bad-name': row(
    'The name of a log, lock or server is too long or has an invalid character.',
    FIX_ARGUMENT_ADVICE,
  ),
  'bad-key': row('The key is empty, too long or has an invalid character.', FIX_ARGUMENT_ADVICE),
  'bad-value': row(
    'The value is too large, or is not valid Unicode.',
    'Encode binary data, and put large data in a log.',
  ),
  'bad-size': row(
    'A record or a transaction is empty or too large, or a `read` without a limit would return too much.',
    'Split it, and do not send empty ones. Read many records with `tail`.',
  ),
  'bad-range': row(
    'A number is out of range, such as an offset beyond the end of the log.',
    FIX_ARGUMENT_ADVICE,
  ),
  'bad-ttl': row('The TTL of a lock, key or fault is out of range.', FIX_ARGUMENT_ADVICE),
  'trimmed-away': row(
    'A trim or the log’s retention has deleted the requested records, or records that may be in the period have no time.',
    'Read from the oldest record, or since the time that the error names. `--skip-gaps`, `onGap`, `on_gap` and `?skip-gaps` continue by themselves. Raise the retention if readers fall behind.',
  ),
  'history-trimmed': row(
    'The servers have compacted the changes since the requested revision, or the cursor or revision is from another cluster.',
    'List the keys again, and watch from that listing’s cursor. `kv.watch` does so automatically, but with `since` it needs `keys` or `onGap`.',
  ),
  'lease-ended': row(
    'The lease has expired, was released, or never existed.',
    'Stop the work that the lock protects, and acquire it again.',
  ),
  damaged: row(
    'The records are damaged on the server, and no other server has given it a copy before the timeout.',
    'Start the servers that are down. `bramble status` shows the damage.',
  ),
  'records-lost': row(
    'The records are damaged on every server.',
    'Continue after them, at the offset that the error names. `bramble status` gives the commands that save the other records.',
  ),
  'too-many-grants': row(
    'The session or the cluster holds and awaits the maximum number of locks.',
    'Release locks. `bramble status` shows the use of each table.',
  ),
  'server-not-heard': row(
    'No server with this name and address has requested to join.',
    'Start it with `--join` and the cluster’s encryption key, then add it.',
  ),
  'no-such-member': row(
    'The cluster has no member with this name, or it cannot vote.',
    'Check `bramble members list`.',
  ),
  'last-voter': row('The member is the only voter, and cannot be removed.', 'Add another server first.'),
  'change-under-way': row(
    'Another membership change or leadership transfer is in progress.',
    'Retry when it has ended.',
  ),
  'no-successor': row(
    'No other voter could take over the leadership in time.',
    'Check in `bramble status` that a follower is reachable and has caught up.',
  ),
  'faults-not-allowed': row('The server does not inject faults.', 'Start it with `--allow-fault-injection`.'),
  'too-few-left': row(
    'Without this member, no majority of the voters would respond and accept entries.',
    'Start or remove the unresponsive servers first. Let a server that lags catch up, and free space on its disk.',
  ),
  'version-not-supported': row(
    'A member is unreachable, or does not support a higher cluster version.',
    '`bramble cluster-version` shows which one. Start or upgrade it.',
  ),
  'version-too-low': row(
    'The feature needs a higher cluster version.',
    'Upgrade all servers, then run `bramble cluster-version raise`.',
  ),
  'bad-idempotency-key': row(
    'The idempotency key is not 1 to 255 printable ASCII characters.',
    FIX_ARGUMENT_ADVICE,
  ),
  'key-of-another-request': row(
    'A different request has already used this idempotency key or sequence number.',
    'Use a new one for each write, and retry with identical arguments.',
  ),
  'too-many-idempotency-keys': row(
    'The sender has used up its share of the table of idempotency keys.',
    'Retry later: each expires after ten minutes. At high write rates, use a client id with sequence numbers.',
  ),
  'no-cluster': row(
    'The cluster has not formed yet.',
    'Start all servers in `--peers`. Each server’s log names those that it waits for.',
  ),
  'revision-differs': row(
    'The key does not have the revision that the conditional write expects.',
    'Read the key, and retry with its current revision.',
  ),
  'not-a-number': row(
    '`add` found a value that is not an integer.',
    'Put an integer first, or use another key.',
  ),
  'number-too-large': row(
    'The increment or the sum is beyond ±(2⁵³ − 1).',
    'Reset the counter, or add less.',
  ),
  'lease-of-another-lock': row(
    'The lease already holds or awaits another lock.',
    'Use one lease for each lock.',
  ),
  'values-full': row(
    'The total size of all values is at its limit.',
    'Delete keys, and put large data in logs.',
  ),
  'bad-slots': row(
    'The number of semaphore slots is out of range, or conflicts with the lock mode.',
    FIX_ARGUMENT_ADVICE,
  ),
  'bad-keep': row('A retention limit is not a positive integer.', FIX_ARGUMENT_ADVICE),
  'bad-time': row(
    'A record’s time is before 1970, or more than an hour ahead of the leader’s clock.',
    'Check the time’s unit and zone, and the leader’s clock.',
  ),
  'internal-error': row(
    'A bug in the server failed this request before anything was written.',
    'Report it, with the stack trace from the server’s log.',
  ),
  'release-pending': row('A new leader has not yet written an earlier release by this client.', RETRY_ADVICE),
  'session-ending': row('The leader is ending the client’s session.', RETRY_ADVICE),
  'lease-expiring': row(
    'The holder’s lease has expired, and the leader is about to free the lock.',
    RETRY_ADVICE,
  ),
  'too-many-faults': row('The server has the maximum number of active faults.', 'Run `bramble fault clear`.'),
  'too-many-leases': row(
    'The cluster has the maximum number of leases.',
    'Release leases, or shorten their TTL.',
  ),
  'lease-of-another-mode': row(
    'The lease holds or awaits the lock in another mode, or with another number of slots.',
    'Release it first, or use a new lease.',
  ),
  'lease-used': row(
    'The lease was acquired with `once`, and has already held and lost a lock. It is the cause of a `lease-ended`.',
    'Treat the lock as lost, and acquire it with a new lease.',
  ),
  'client-id-unknown': indefiniteRow(
    'The client id has expired, or belongs to another sender.',
    'Get a new client id. If this was a retry, read the state before you write again.',
  ),
  'sequence-too-old': indefiniteRow(
    'The servers no longer keep the response for this sequence number.',
    'Read the state to learn the outcome. Keep fewer writes in flight for each client id.',
  ),
  'too-many-client-ids': row(
    'The cluster has no room for another client id.',
    'Reuse client ids. Each expires after ten minutes without a write.',
  ),
};
