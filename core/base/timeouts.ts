/**
 * The table of timeouts and intervals, each with its purpose. Times are in milliseconds. The assertions at the end state
 * how they relate, so a change that breaks a relation fails as soon as any program loads this file.
 */

import { assert } from './assert.ts';

// --- timeouts of elections -------------------------------------------------------------------------------------------

/**
 * The published limit on a healthy cluster's time without a leader. docs/internals/protocol.md derives it from the ceiling of
 * the election timeout.
 */
export const FAILOVER_BOUND_MS = 1_000;
/**
 * The bounds of the election timeout in a healthy cluster. With a shorter one, a busy event loop alone would depose
 * leaders. With a longer one, failover would take too long.
 */
export const ELECTION_TIMEOUT_FLOOR_MS = 150;
export const ELECTION_TIMEOUT_CEILING_MS = 500;
/**
 * After this time without a write or a read, the leader announces the longest of these timeouts and slows its
 * heartbeats. Renewals, watches and monitoring do not count.
 */
export const IDLE_AFTER_MS = 4_000;
/** A majority serves with round trips between its servers up to this time. */
export const ROUND_TRIP_MS_MAX = 2_000;
/** A majority serves with disk syncs up to this time. */
export const SYNC_MS_MAX = 3_000;
/** Where the election timeout's backoff ends: twice the time of a vote with the slowest links and disks. */
export const ELECTION_TIMEOUT_MS_MAX = 2 * (ROUND_TRIP_MS_MAX + 2 * SYNC_MS_MAX);
/** What a candidate allows at most for votes to be written, unless its syncs are always slow. Later votes still count. */
export const VOTE_WRITE_MS_MAX = 1_000;

// --- timeouts between servers ----------------------------------------------------------------------------------------

/**
 * Servers send each other probes with the first housekeeping after this interval. It is less than the time after which
 * an unresponsive server is suspected.
 */
export const PROBE_EVERY_MS = 250;
/** A disk operation that takes longer counts as a stall. */
export const STALL_LIMIT_MS = 1_000;
/**
 * The shortest retransmission timer between servers. A retransmission there costs one datagram and delays no client.
 */
export const PEER_RESEND_FLOOR_MS = 10;
/** If a follower fetches nothing for this time, the leader abandons the snapshot transfer. */
export const SNAPSHOT_IDLE_MS = 10_000;

// --- timeouts of locks, sessions and data ----------------------------------------------------------------------------

/** The default TTL of a lock. */
export const TTL_DEFAULT_MS = 2_000;
/** The longest TTL of a lock. */
export const TTL_MAX_MS = 3_600_000;
/**
 * Holders renew every ttl / 4, and waiting acquires are resent as often. `bramble lock` needs ttl / 8 to kill its job.
 */
export const RENEW_FRACTION = 1 / 4;
export const KILL_GRACE_FRACTION = 1 / 8;
/**
 * The watchdog of `bramble lock` kills the job this fraction of the ttl before the lease ends, because timers fire that
 * late on a busy machine.
 */
export const KILL_MARGIN_FRACTION = 1 / 40;
export const KILL_MARGIN_MS_MAX = 1_000;
/** The time between TERM and KILL for a job that must end at once (lock lost, wrapper killed), within its lease. */
export const STOP_GRACE_MS_MAX = 1_000;
/**
 * A ttl must be at least failover bound + ttl / 4 + ttl / 8, so that a failover alone never costs a lock. A shorter ttl
 * is raised to this value.
 */
export const TTL_MIN_MS = FAILOVER_BOUND_MS / (1 - RENEW_FRACTION - KILL_GRACE_FRACTION);
/** The stated clock drift ε: if the rates of two monotonic clocks differ by at most this, no lock has two holders. */
export const CLOCK_DRIFT_MAX = 0.005;
/** The leader ends the session of a client that is unresponsive for this long. */
export const SESSION_TIMEOUT_MS = 30_000;
/** A client that sends nothing else sends a keep-alive this often. */
export const KEEP_ALIVE_MS = 10_000;
/** A waiter that misses this many retransmission intervals is skipped when the lock is granted. */
export const WAITER_MISSED_INTERVALS = 3;
/** The maximum duration of a long poll (tail, watch). The server then responds even without changes. */
export const LONG_POLL_MS_MAX = 20_000;
/**
 * While a log with an age limit has records, the leader commits the cluster time this often, or once per mark interval.
 * A restart of all servers adds at most that much to a record's lifetime.
 */
export const TIME_ENTRY_INTERVAL_MS = 3_600_000;
/** A leader writes a deferred release with the next entry, and after this time at the latest. */
export const DEFERRED_RELEASE_DELAY_MS_MAX = 5_000;
/**
 * How often a client retransmits a deferred release, so that it detects a new leader. That costs no more than renewing
 * a lock with the default TTL.
 */
export const DEFERRED_RELEASE_RESEND_MS = 500;
/** How long the idempotency table keeps a result, in cluster time (the time during which the cluster had a leader). */
export const CACHED_RESULT_TTL_MS = 600_000;
/** How long a client id lasts without a write. */
export const CLIENT_ID_KEPT_MS = 600_000;
/** The longest TTL of a key. A larger value most likely has the wrong unit. */
export const KEY_TTL_MAX_MS = 365 * 86_400_000;

// --- timeouts of the transport ---------------------------------------------------------------------------------------

/**
 * An MTU probe that is not acknowledged within this time counts as lost. After PROBE_TRIES lost probes, the next
 * smaller size is tried (RFC 8899 section 5.1.2).
 */
export const MTU_PROBE_TIMEOUT_MS = 1_000;
export const PROBE_TRIES = 3;
/** After this time larger sizes are tried again, since the path may have changed (RFC 8899's PMTU_RAISE_TIMER). */
export const MTU_REPROBE_INTERVAL_MS = 600_000;
/**
 * The retransmission timeout for fragments (RFC 6298) before the first measurement, and its bounds. Receivers do not
 * delay acknowledgements, but their event loop may be busy. The timeout matters only for a message's last fragments:
 * the acknowledgements of later fragments reveal any earlier loss sooner.
 */
export const RESEND_START_MS = 200;
export const RESEND_MIN_MS = 60;
export const RESEND_MAX_MS = 1.5 * ROUND_TRIP_MS_MAX;
/** A transfer is abandoned if no fragment was acknowledged for this time. */
export const TRANSFER_STALL_MS = 10_000;
/**
 * The handshake's initial and maximum retransmission timeouts, and the minimum interval between hellos to one address.
 */
export const HELLO_RESEND_START_MS = 100;
export const HELLO_RESEND_MAX_MS = 1_000;
export const HELLO_INTERVAL_MIN_MS = 100;
/** Messages are dropped after this time if the handshake does not complete. */
export const HANDSHAKE_TIMEOUT_MS = 10_000;
/** An incomplete message is dropped if no fragment arrived for this time. */
export const REASSEMBLY_IDLE_MS = 10_000;
/** A server may reduce the transport state of a client that was idle for this time; see IDLE_CLIENT_CHANNELS_MAX. */
export const CLIENT_DORMANT_AFTER_MS = 120_000;

// --- timeouts of the client ------------------------------------------------------------------------------------------

/** The default request timeout. It never limits the wait for a lock. */
export const REQUEST_TIMEOUT_MS = 10_000;
/** The retransmission timer before the first measurement: above a local network's round trip with one fsync. */
export const RESEND_INITIAL_MS = 250;
/** The shortest retransmission timer. Below it, the jitter of timers and of fsync is larger than the round trip. */
export const RESEND_FLOOR_MS = 20;
/** The longest retransmission timer. Waiting longer only delays the caller. RFC 6298 allows a maximum (rule 2.5). */
export const RESEND_CEILING_MS = 2_000;
/**
 * The retry delay while there is no leader. It stays constant for as long as a failover may take, because a longer
 * delay could cost a lock. Then it doubles, up to the maximum.
 */
export const NO_LEADER_PAUSE_MS = 25;
export const NO_LEADER_CONSTANT_RETRIES = FAILOVER_BOUND_MS / NO_LEADER_PAUSE_MS;
export const NO_LEADER_PAUSE_MAX_MS = 200;
/** A server that is busy gets the same delays, but they double after this many retries. */
export const BUSY_CONSTANT_RETRIES = 12;
/** If no fragment of a response arrives for this time, the server may have abandoned it, and the client retries. */
export const RESPONSE_STALL_MS = 1_500;
/** A client retransmits a long poll this often, so one lost datagram delays an update by at most this time. */
export const LONG_POLL_RESEND_MS = 1_000;
/** The duration of a client's long poll. It is well below LONG_POLL_MS_MAX and the session timeout. */
export const LONG_POLL_MS_DEFAULT = 10_000;
/** After the first response to a status or ping, the client waits this long for the other servers. */
export const STATUS_GRACE_MS = 1_000;
/** The timeout of the request that closes a session. */
export const CLOSE_TIMEOUT_MS = 2_000;
/** A client fetches the member list after this time. Shorter-lived commands skip the request. */
export const MEMBER_DISCOVERY_DELAY_MS = 1_000;
/** The approximate retry interval of a membership change that has to wait. */
export const MEMBER_RETRY_MS = 500;
// The fixed timing of the coursework API (core/rpc.ts).
export const COURSEWORK_TTL_MS = 2_000;
export const COURSEWORK_RESEND_MS = 2_000;
export const COURSEWORK_ACK_PAUSE_MS = 1_000;
export const COURSEWORK_TRIES = 5;

// --- timeouts of the storage -----------------------------------------------------------------------------------------

/** The server polls the free disk space at most this often, and retries a blocked write at the same interval. */
export const SPACE_CHECK_MS = 250;
/**
 * How long a stopping server may write into the logs' files. This is far below the 30 s after which systemd kills it,
 * so that a slow SD card has time for the rest of the stop, and a restart is short.
 */
export const CLOSE_FILES_MS = 1_000;
/**
 * The pause between two steps of the background scrubber. It then reads 10 MB/s, a tenth of an SD card's throughput.
 */
export const SCRUB_PAUSE_MS = 100;

// --- relations -------------------------------------------------------------------------------------------------------

assert(
  2 * ELECTION_TIMEOUT_CEILING_MS <= FAILOVER_BOUND_MS,
  'a randomized election must fit the failover bound',
);
assert(TTL_MIN_MS <= TTL_DEFAULT_MS, 'a lock with the default TTL must survive a failover');
assert(TTL_MIN_MS * RENEW_FRACTION >= ELECTION_TIMEOUT_FLOOR_MS, 'renewals must be rarer than heartbeats');
assert(STALL_LIMIT_MS > ELECTION_TIMEOUT_CEILING_MS, 'a disk stall must be worse than an election');
assert(3 * KEEP_ALIVE_MS <= SESSION_TIMEOUT_MS, 'a session must survive a lost keep-alive');
assert(LONG_POLL_MS_DEFAULT < LONG_POLL_MS_MAX, 'a server must accept the long polls of its own client');
assert(RESEND_MAX_MS > ROUND_TRIP_MS_MAX, 'the slowest link must be able to acknowledge a fragment in time');
assert(TRANSFER_STALL_MS > 2 * RESEND_MAX_MS, 'a transfer must survive two lost retransmissions');
