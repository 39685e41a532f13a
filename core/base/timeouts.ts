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
 * After this time with at most a trickle of writes and reads, the leader announces the longest of these timeouts and
 * slows its heartbeats. Renewals, watches and monitoring do not count.
 */
export const IDLE_AFTER_MS = 4_000;
/** An idle leader announces its long timeout this long before it slows down, in case some heartbeats are lost. */
export const IDLE_NOTICE_MS = 1_000;
/** A majority serves with round trips between its servers up to this time. */
export const ROUND_TRIP_MS_MAX = 2_000;
/** A majority serves with disk syncs up to this time. */
export const SYNC_MS_MAX = 3_000;
/** Where the election timeout's backoff ends: twice the time of a vote with the slowest links and disks. */
export const ELECTION_TIMEOUT_MS_MAX = 2 * (ROUND_TRIP_MS_MAX + 2 * SYNC_MS_MAX);
/** What a candidate allows at most for votes to be written, unless its syncs are always slow. Later votes still count. */
export const VOTE_WRITE_MS_MAX = 1_000;
/** Requests for votes are retransmitted this often, so that a lost datagram does not cost a long timeout. */
export const VOTE_RESEND_MS = 2 * ELECTION_TIMEOUT_FLOOR_MS;
/** The first successor waits this much longer than the election timeout, so that the other voters have timed out too. */
export const FIRST_SUCCESSOR_MS = 30;
/** The least time between the campaigns of two successors. It covers the jitter of their timers. */
export const STAGGER_MS_MIN = 25;
/** After stalls, a leader on fast links announces at most this timeout. The rest of the bound is for the election. */
export const STALL_TIMEOUT_MS_MAX = FAILOVER_BOUND_MS - 4 * STAGGER_MS_MIN;

// --- timeouts between servers ----------------------------------------------------------------------------------------

/**
 * Servers send each other probes with the first housekeeping after this interval. It is less than the time after which
 * an unresponsive server is suspected.
 */
export const PROBE_EVERY_MS = 250;
/** A peer that was heard within this time is responsive. After a longer gap it is late, and may have restarted. */
export const RESPONSIVE_MS = 500;
/** A peer that was not heard for this long is down. */
export const DOWN_AFTER_MS = 1_000;
/** The replies that a peer's outage has delayed arrive within this time after it. */
export const DELAYED_REPLIES_MS = 1_000;
/** A saturated leader waits this long for a majority, whose replies may be queued behind requests. */
export const SATURATED_QUORUM_MS = 1_000;
/** A leader keeps the entries that an unresponsive member lacks in memory for this long. */
export const ENTRIES_AWAIT_MEMBER_MS = 1_000;
/** The same for recent entries that would go only because of their size. It covers a restart, or a dropout of Wi-Fi. */
export const LARGE_ENTRIES_AWAIT_MEMBER_MS = 30_000;
/** If nothing arrives from a member's configured address for this long, the member may have moved. */
export const MOVED_AFTER_MS = 2_000;
/** A follower reports its distances at this interval. */
export const REPORT_EVERY_MS = 1_000;
/** A leader whose disk has filled up waits this long for reports of a link before it refuses writes for the lack of it. */
export const LINKS_PRESUMED_MS = 2 * REPORT_EVERY_MS;
/** Such a report is outdated after this time. */
export const REPORT_TTL_MS = 3 * REPORT_EVERY_MS + ROUND_TRIP_MS_MAX;
/** A server outside the cluster requests to join at this interval. */
export const JOIN_EVERY_MS = 1_000;
/** Such a request is outdated after this time. */
export const JOIN_REQUEST_TTL_MS = 3 * JOIN_EVERY_MS + ROUND_TRIP_MS_MAX;
/** An empty server without peers listens this long for the members of an existing cluster before it founds its own. */
export const FOUNDER_LISTENS_MS = 1_500;
/** It waits this much longer for a server that has called to name its cluster, which takes a handshake and a query. */
export const CALLER_REPLY_MS_MAX = 2 * ROUND_TRIP_MS_MAX;
/** A member without a leader for this long may have been removed, so it requests to join. */
export const LEADERLESS_MS_MAX = 3_000;
/** The bounds of the time between two periodic checks. They enclose two heartbeat intervals of a busy cluster. */
export const HOUSEKEEPING_MS_MIN = 80;
export const HOUSEKEEPING_MS_MAX = 110;
/** Even an idle server wakes up at least this often. */
export const SLEEP_MS_MAX = 180;
/** Of the time between two readings of the clock, anything beyond this does not count towards leases and sessions. */
export const SAMPLE_GAP_MS_MAX = 200;
/** A server's own pauses lengthen its election timeout, and excuse its peers, for this long. */
export const PAUSES_REMEMBERED_MS = 3_000;
/** Three stalls within this time raise the election timeout. */
export const STALLS_REMEMBERED_MS = 30_000;
/** A peer's outage lowers its place among the successors for this long. */
export const OUTAGES_REMEMBERED_MS = 86_400_000;
/** A disk operation that takes longer counts as a stall. */
export const STALL_LIMIT_MS = 1_000;
/** Monitoring reports a disk as stalled, and no longer counts its vote, once an operation has taken this long. */
export const DISK_STALLED_MS = 10_000;
/** Monitoring reports a failure once the leader has been unable to commit its entries for this long. */
export const WRITES_STALLED_MS = 15_000;
/**
 * The shortest retransmission timer between servers. A retransmission there costs one datagram and delays no client.
 */
export const PEER_RESEND_FLOOR_MS = 10;
/** A leader repeats the offer of a snapshot at this interval. After each refusal it doubles, up to the maximum. */
export const SNAPSHOT_OFFER_EVERY_MS = 500;
export const SNAPSHOT_BACKOFF_MS_MAX = 8_000;
/** A follower repeats its request for a part of a snapshot after this time. */
export const SNAPSHOT_RETRY_MS = 1_000;
/** If a follower fetches nothing for this time, the leader abandons the snapshot transfer. */
export const SNAPSHOT_IDLE_MS = 10_000;
/** A follower with a full disk that has accepted no committed entry for this long is offered a snapshot. */
export const FOLLOWER_STUCK_MS = 3_000;
/** A leader trusts a follower's report of low disk space for this long. */
export const SPACE_REPORT_TTL_MS = 1_000;
/** If an entry that a full follower lacks stays uncommitted for this long, the majority needs that follower. */
export const COMMIT_BLOCKED_MS = 1_000;

// --- timeouts of leadership transfers --------------------------------------------------------------------------------

/** A leader that hands over of its own accord waits this long before it tries again. */
export const HAND_OVER_RETRY_MS = 5_000;
/** How long a stopping leader waits until another voter has taken over. */
export const SHUTDOWN_HAND_OVER_MS = 2_000;
/** Each hand-over for a stalled disk doubles the stall that this server needs for another one, for this long. */
export const STALL_BACKOFF_MS = 300_000;
/** The least difference between two commit times that is worth a hand-over. */
export const SLOWER_MS = 50;
/** A leader hands over after it has been too slow for this time. */
export const SLOW_FOR_MS = 10_000;
/** Each such hand-over doubles that time for this long. */
export const SLOW_BACKOFF_MS = 3_600_000;
/** The round-trip time that a broken link counts as. It is finite, so that the disks still decide a tie. */
export const UNREACHABLE_MS = 10 * ROUND_TRIP_MS_MAX;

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
/** Holders renew together at the multiples of this fraction of their interval, and so shorten it by at most as much. */
export const RENEWAL_ADVANCE_FRACTION = 1 / 4;
/** Holders renew together only while a renewal takes at most this long, which limits the size of their burst. */
export const PROMPT_RENEWAL_MS = 20;
/** A holder joins the others at a random time within a window, which doubles each time that it has to leave them. */
export const RENEWAL_JOIN_MS_MIN = 8_000;
export const RENEWAL_JOIN_MS_MAX = 300_000;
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
/** The shortest time between two entries that only record the time. */
export const TIME_ENTRY_INTERVAL_MS_MIN = 5_000;
/** A leader change records the time only if a restart would lose more than this. */
export const UNRECORDED_MS_MIN = 250;
/** How often the leader looks for expired sessions. */
export const SWEEP_EVERY_MS = 1_000;
/** How often it looks for logs to trim. */
export const TRIM_EVERY_MS = 1_000;
/** How often it looks for history to compact. */
export const COMPACT_EVERY_MS = 1_000;
/** How soon the leader repeats background work that was refused or left unfinished. */
export const RECHECK_MS = 100;
/** If a check for expiry is this late, renewals may be unread, so the leader waits twice as long again. */
export const TIMER_LATE_MS = 25;
/** After a server's pause of this length, clients have backed off beyond the retry interval that they announced. */
export const LONG_PAUSE_MS_MIN = 1_000;
/** A session's requests are replicated at most this often, and a new leader allows it that much more time. */
export const CONTACT_RESOLUTION_MS = 1_000;
/** How long a server keeps the view of a listing without a request. */
export const VIEW_IDLE_MS = 30_000;
/** How long it keeps a finished listing, in case a response is lost. */
export const VIEW_RETRY_MS = 2_000;
/** How long a server keeps the snapshot of a backup without a request. */
export const BACKUP_IDLE_MS = 30_000;
/** A backup that pins much memory is kept only if a client has read it within this time. */
export const BACKUP_ACTIVE_MS = 2_000;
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
/** The delay that a sender's fragments may add to a queue. Heartbeats and renewals wait behind them. */
export const QUEUE_DELAY_MS = 20;
/** The whole window may have gone to receivers that do not respond, so one fragment per interval may exceed it. */
export const TRICKLE_MS = 2 * QUEUE_DELAY_MS;
/** After this time without a fragment, what the host's link carried before may no longer fit. */
export const UPLINK_IDLE_MS = 200;
/** A link that has delayed fragments gets no large datagrams for this long. */
export const SLOW_LINK_REMEMBERED_MS = 1_000;
/** How much later than another a fragment may arrive, where no measurement applies. */
export const REORDERING_DEFAULT_MS = RESEND_MIN_MS / 4;
/** A sender retransmits a lost fragment within this time, unless it has abandoned the message. */
export const EVICTABLE_AFTER_MS = 2 * RESEND_START_MS;
/** How often a sender checks that its large datagrams arrive: normally, and while it searches for a size that does. */
export const CHECK_EVERY_MS = 500;
export const SEARCH_RETRY_MS = 100;
/** How often a reduced path is searched for a larger size. */
export const SEARCH_EVERY_MS = 30_000;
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
/** The shortest one after a pause in a client's requests. Many clients may resume at once, and none knows the load. */
export const RESEND_AFTER_IDLE_MS = 150;
/** The longest retransmission timer. Waiting longer only delays the caller. RFC 6298 allows a maximum (rule 2.5). */
export const RESEND_CEILING_MS = 2_000;
/** A client at maximum backoff retries within this time, including jitter and network delay. */
export const CLIENT_RETRY_MS_MAX = 1.25 * RESEND_CEILING_MS;
/**
 * The retry delay while there is no leader. It stays constant for as long as a failover may take, because a longer
 * delay could cost a lock. Then it doubles, up to the maximum.
 */
export const NO_LEADER_PAUSE_MS = 25;
export const NO_LEADER_CONSTANT_RETRIES = FAILOVER_BOUND_MS / NO_LEADER_PAUSE_MS;
export const NO_LEADER_PAUSE_MAX_MS = 200;
/** A server that is busy gets the same delays, but they double after this many retries. */
export const BUSY_CONSTANT_RETRIES = 12;
/** A client searches for a leader no sooner than after this time and two round trips, since no election ends sooner. */
export const SEARCH_AFTER_MS = 100;
/** After this time without a response, a client's slow responses no longer delay its search for a leader. */
export const RESPONSE_TIME_REMEMBERED_MS = 5_000;
/** How often a client polls an unresponsive leader at most. */
export const OUTAGE_POLL_MS = 50;
/** After a lost datagram, a client takes silence for further losses for this long. */
export const LOSS_REMEMBERED_MS = 5_000;
/** The delay that a client's requests may meet in queues before it sends fewer at once. Renewals wait as long. */
export const REQUEST_QUEUE_DELAY_MS = 100;
/** A client keeps its usual rate under a delay that seems foreign, until that is about to grow by this much. */
export const USUAL_LOAD_DELAY_MS = 400;
/** While a client's requests time out, it sends a waiting one only if that has this much time to spare. */
export const DEADLINE_MARGIN_MS = 3 * REQUEST_QUEUE_DELAY_MS;
/** A late response keeps a client's window small for this long. */
export const LATENESS_REMEMBERED_MS = 1_000;
/** A delay that the smallest window has not ended after this time counts as distance. */
export const LASTING_DELAY_MS = 3_000;
/** The longest that a client spares a server which refused a request late. */
export const OVERLOAD_DELAY_MS_MAX = 500;
/** If no fragment of a response arrives for this time, the server may have abandoned it, and the client retries. */
export const RESPONSE_STALL_MS = 1_500;
/** A client retransmits a long poll this often, so one lost datagram delays an update by at most this time. */
export const LONG_POLL_RESEND_MS = 1_000;
/** The duration of a client's long poll. It is well below LONG_POLL_MS_MAX and the session timeout. */
export const LONG_POLL_MS_DEFAULT = 10_000;
/** A client's watch joins an equal long poll of another one that has begun within this time. */
export const LONG_POLL_SHARED_MS = 100;
/** After the first response to a status or ping, the client waits this long for the other servers. */
export const STATUS_GRACE_MS = 1_000;
/** The timeout of the request that closes a session. */
export const CLOSE_TIMEOUT_MS = 2_000;
/** A client fetches the member list after this time. Shorter-lived commands skip the request. */
export const MEMBER_DISCOVERY_DELAY_MS = 1_000;
/** It then fetches the list at this interval, in case it has missed the notice of a change. */
export const MEMBER_LIST_EVERY_MS = 30_000;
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
/** After a trim, the storage needs up to this long to report the space that a snapshot would free. */
export const TRIM_SETTLE_MS = 1_500;
/** The minimum interval between snapshots on a full disk, and the retry delay after one that did not fit. */
export const FULL_DISK_SNAPSHOT_MS = 1_000;
export const NO_SPACE_RETRY_MS = 10_000;
/**
 * How long a stopping server may write into the logs' files. This is far below the 30 s after which systemd kills it,
 * so that a slow SD card has time for the rest of the stop, and a restart is short.
 */
export const CLOSE_FILES_MS = 1_000;
/**
 * The shortest pause between two steps of a check of the disk, which then reads 10 MB/s. A slower disk gets longer ones.
 */
export const SCRUB_PAUSE_MS = 100;
/** A server checks its disk after each start, and then at this interval. */
export const DISK_CHECK_EVERY_MS = 7 * 86_400_000;
/** How long a server waits for the other members' copies of damaged records, and for its next attempt. */
export const REPAIR_RETRY_MS = 1_000;
/** The members are asked for lost records again at this interval, and when one of them restarts. */
export const LOST_RETRY_MS = 600_000;

// --- relations -------------------------------------------------------------------------------------------------------

assert(
  2 * ELECTION_TIMEOUT_CEILING_MS <= FAILOVER_BOUND_MS,
  'a randomized election must fit the failover bound',
);
assert(
  ELECTION_TIMEOUT_CEILING_MS / 3 < SLEEP_MS_MAX,
  'heartbeats must wake an idle server before its timer',
);
assert(SLEEP_MS_MAX < SAMPLE_GAP_MS_MAX, 'the sleep of an idle server must not count as a pause');
assert(IDLE_NOTICE_MS >= 2 * ELECTION_TIMEOUT_CEILING_MS, 'followers must hear the idle timeout in time');
assert(PROBE_EVERY_MS + SLEEP_MS_MAX < RESPONSIVE_MS, 'probes alone must keep an idle peer responsive');
assert(2 * (PROBE_EVERY_MS + SLEEP_MS_MAX) < DOWN_AFTER_MS, 'a peer must not be down after one lost probe');
assert(DOWN_AFTER_MS < MOVED_AFTER_MS, 'a member must be down before another address replaces its own');
assert(FOUNDER_LISTENS_MS > 8 * SLEEP_MS_MAX, 'a founder must hear an idle member despite lost hellos');
assert(LEADERLESS_MS_MAX > 2 * FAILOVER_BOUND_MS, 'a failover must not look like a removal');
assert(
  LEADERLESS_MS_MAX <= PAUSES_REMEMBERED_MS,
  'a pause must be remembered for as long as it is an excuse',
);
assert(SLOW_FOR_MS > REPORT_TTL_MS, 'an outdated report must expire before it can cause a hand-over');
assert(UNREACHABLE_MS / 2 > ROUND_TRIP_MS_MAX + 2 * SYNC_MS_MAX, 'the slowest voter must count as reachable');
assert(
  SNAPSHOT_IDLE_MS > 2 * (SNAPSHOT_RETRY_MS + ROUND_TRIP_MS_MAX),
  'a snapshot must survive a lost request',
);
assert(TTL_MIN_MS <= TTL_DEFAULT_MS, 'a lock with the default TTL must survive a failover');
assert(TTL_MIN_MS * RENEW_FRACTION >= ELECTION_TIMEOUT_FLOOR_MS, 'renewals must be rarer than heartbeats');
assert(STALL_LIMIT_MS > ELECTION_TIMEOUT_CEILING_MS, 'a disk stall must be worse than an election');
assert(DISK_STALLED_MS > ROUND_TRIP_MS_MAX + 2 * SYNC_MS_MAX, 'the slowest supported write must be no stall');
assert(WRITES_STALLED_MS > DISK_STALLED_MS, 'a stalled disk must show before the failure that it explains');
assert(3 * KEEP_ALIVE_MS <= SESSION_TIMEOUT_MS, 'a session must survive a lost keep-alive');
assert(2 * MEMBER_LIST_EVERY_MS < CLIENT_DORMANT_AFTER_MS, 'notices must reach an idle client');
assert(LONG_POLL_MS_DEFAULT < LONG_POLL_MS_MAX, 'a server must accept the long polls of its own client');
assert(RESEND_MAX_MS > ROUND_TRIP_MS_MAX, 'the slowest link must be able to acknowledge a fragment in time');
assert(4 * QUEUE_DELAY_MS < ELECTION_TIMEOUT_FLOOR_MS, 'bulk data must not cause an election');
assert(SEARCH_AFTER_MS < ELECTION_TIMEOUT_FLOOR_MS, 'a client must be searching when an election ends');
assert(RESEND_AFTER_IDLE_MS <= RESEND_INITIAL_MS, 'an idle client must retry no later than a new one');
assert(TRANSFER_STALL_MS > 2 * RESEND_MAX_MS, 'a transfer must survive two lost retransmissions');
assert(
  REQUEST_QUEUE_DELAY_MS + USUAL_LOAD_DELAY_MS <= TTL_DEFAULT_MS * RENEW_FRACTION,
  'a usual load must not delay a renewal beyond the next one',
);
assert(2 * REQUEST_QUEUE_DELAY_MS < TTL_MIN_MS * RENEW_FRACTION, 'queued requests must not cost a renewal');
