/**
 * Every limit, with the reason for it. Sizes are in bytes, times in milliseconds. At a limit the service refuses with a
 * reason and counts the refusal. So no queue grows without bound, and nothing is dropped without a counter.
 */

// --- names and values ------------------------------------------------------------------------------------------------

/** Names of logs and locks. Each is a valid file name on every system, never a hidden file and never a path. */
export const NAME_PATTERN = /^[A-Za-z0-9_-][A-Za-z0-9._-]{0,63}$/;
export const NAME_BYTES_MAX = 64;
/** Keys: text without control characters, line separators, halves of surrogate pairs, `[` and `]`. */
export const KEY_PATTERN = /^[^\p{Cc}\p{Zl}\p{Zp}\p{Cs}[\]]{1,128}$/u;
/** What servers take as a key and as a value below cluster version 4. */
export const OLD_KEY_PATTERN = /^[\x20-\x5a\x5c\x5e-\x7e]{1,128}$/;
export const OLD_VALUE_BYTES_MAX = 2_048;
export const NODE_ID_PATTERN = /^[a-z0-9-]{1,32}$/;
/**
 * A server's IP address and port, as the configuration holds them. Host names are not allowed, nor any character that a
 * tool could misread.
 */
export const ADDRESS_PATTERN =
  /^(?:\d{1,3}(?:\.\d{1,3}){3}|\[[0-9a-fA-F:.]{2,45}(?:%[0-9A-Za-z._-]{1,15})?\]):\d{1,5}$/;
export const ADDRESS_BYTES_MAX = 300;
export const CLUSTER_NAME_PATTERN = /^[A-Za-z0-9._-]{1,64}$/;
export const KEY_CHARACTERS_MAX = 128;
export const KEY_BYTES_MAX = 4 * KEY_CHARACTERS_MAX;
/** A TLS key with its chain of certificates, or a configuration file. Larger data belongs into a log. */
export const VALUE_BYTES_MAX = 65_536;
export const RECORD_BYTES_MIN = 1;
/** A record must fit a message and a write batch, and the memory of a Raspberry Pi must hold many of them. */
export const RECORD_BYTES_MAX = 1_048_576;

// --- the state machine -----------------------------------------------------------------------------------------------

/** The lock that guards the coursework's files. */
export const FILES_LOCK = 'files';
export const LOGS_MAX = 10_000;
/**
 * A log that keeps its records for a time notes how far it had come in each LOG_MARKS_PER_AGE part of that time. There
 * may be two notes in a part, if a pause ends in it.
 */
export const LOG_MARKS_PER_AGE = 4;
export const LOG_MARKS_MAX = 2 * LOG_MARKS_PER_AGE + 3;
/**
 * While such a log has records, the leader writes down the time this often, or in each part of the log's age. A change
 * of leaders adds at most that to the age of a record.
 */
export const TIME_TOLD_EVERY_MS = 3_600_000;
export const KEYS_MAX = 100_000;
/** All values together. A Raspberry Pi with 2 GB can still write that into a snapshot. */
export const VALUES_BYTES_MAX = 205_000_000;
export const SESSIONS_MAX = 10_000;
/** Leases by name. From cluster version 5 on they do not count as sessions. */
export const LEASES_MAX = 10_000;
/** Below version 5 a lease is a session, and the leader keeps this many sessions free of leases. */
export const SESSIONS_RESERVED = 500;
/** A lock exists only while a session holds it or waits for it. So this limit also limits the locks. */
export const GRANTS_PER_SESSION_MAX = 10_000;
export const WAITERS_PER_LOCK_MAX = 10_000;
/** How many holders a lock with slots may have. The leader looks through them when one leaves. */
export const SLOTS_MAX = 1_000;
/**
 * Grants and waiters of all locks together; the leader lets no more in. Each takes half a kilobyte on every server. It
 * stays as long as its session lives, even after a restart.
 */
export const HOLDERS_MAX = 500_000;
/** A leader writes a release that it has acknowledged early with the next entry, and after this time at the latest. */
export const EARLY_RELEASE_KEPT_MS = 5_000;
/** How many such releases a leader keeps. They all go into one batch of the log, ahead of a request that waits for it. */
export const EARLY_RELEASES_MAX = 256;
/**
 * How often a client repeats such a release, so that it notices a new leader. That costs no more than to hold a lock
 * with the default lease.
 */
export const EARLY_RELEASE_REPEAT_MS = 500;
/**
 * How many names of clients a leader remembers. Each takes up to half a kilobyte. Without a name a client is shown by
 * its session.
 */
export const CLIENT_NAMES_MAX = 20_000;
/** How many names one message may tell. */
export const NAMES_PER_MESSAGE_MAX = 1_000;
/** How many requests of one session with a window may be unanswered at once. */
export const SESSION_WINDOW = 32;
/**
 * Slots for the requests of one session with a table. For each lock, the session may need one slot to wait for it and
 * one to take that wait back. As many again are for all other requests.
 */
export const SESSION_SLOTS_MAX = 4 * GRANTS_PER_SESSION_MAX;
/** How many writes can be made at once. All their texts and records together fit one record. */
export const BATCH_WRITES_MAX = 128;
/** What a decoder accepts, so that the server can refuse a batch that is merely too long. */
export const DECODED_BATCH_WRITES_MAX = 1_024;
/** An idempotency key, as programs and HTTP headers have them: printable ASCII. */
export const IDEMPOTENCY_KEY_PATTERN = /^[\x20-\x7e]{1,255}$/;
export const IDEMPOTENCY_KEY_BYTES_MAX = 255;
/** What is kept of a request's SHA-256, to tell whether another request asks for the same. */
export const DIGEST_BYTES = 16;
/** How long the first answer to an idempotency key is kept, in the time that the cluster has had leaders. */
export const FIRST_ANSWER_KEPT_MS = 600_000;
/**
 * Memory for first answers. Each takes FIRST_ANSWER_BYTES and its key, and that of a batch FIRST_RESULT_BYTES for each
 * write. With keys of 36 characters there is room for 280,000: for ten minutes, 470 requests a second may have one.
 */
export const FIRST_ANSWERS_BYTES_MAX = 64 * 1_048_576;
export const FIRST_ANSWER_BYTES = 200;
export const FIRST_RESULT_BYTES = 8;
/** Client ids that number their writes. One expires when it was not used for CLIENT_ID_KEPT_MS. */
export const CLIENT_IDS_MAX = 20_000;
export const CLIENT_ID_KEPT_MS = 600_000;
/**
 * A client id ends in this many random digits, which must match like its sender. A cluster that was wiped counts from 1
 * again, and would otherwise give one client the stored responses of another.
 */
export const CLIENT_ID_SALT_DIGITS = 6;
/** A client id keeps the responses to this many sequence numbers, up to the highest that it has used. */
export const SEQUENCE_WINDOW = 8;
/** A year. Anything longer is more likely a mistake in the unit. */
export const KEY_TTL_MAX_MS = 365 * 86_400_000;
/** How many expired keys one entry deletes, so that no entry blocks the loop for long. */
export const KEYS_EXPIRED_AT_ONCE = 512;
/** The encoded size of a stored answer. */
export const ANSWER_BYTES_MAX = 64;
/** Changes kept in memory for `kv watch`. A watcher that is further behind must list the keys again. */
export const KV_CHANGES_KEPT = 4_096;
/** Their values together, at most. That is twice what all of them take with values of OLD_VALUE_BYTES_MAX. */
export const KV_CHANGES_BYTES_MAX = 16 * 1_048_576;
/**
 * How many silent waiters, and how many ended leases, one command may name. With both lists full it still fits a
 * message. The next command names the rest.
 */
export const COMMAND_LIST_MAX = 4_096;
/** Up to this value tokens, ids and revisions are exact as JavaScript numbers. */
export const COUNTER_MAX = Number.MAX_SAFE_INTEGER;

// --- time ------------------------------------------------------------------------------------------------------------

export const TTL_DEFAULT_MS = 2_000;
export const TTL_MAX_MS = 3_600_000;
/** The published limit on the time without a leader. core/PROTOCOL.md derives it from the ceiling of the election timeout. */
export const FAILOVER_BOUND_MS = 1_000;
/**
 * The bounds of the election timeout T. With a smaller T, a busy loop alone would depose leaders. With a larger T,
 * failover would take too long.
 */
export const ELECTION_TIMEOUT_FLOOR_MS = 150;
export const ELECTION_TIMEOUT_CEILING_MS = 500;
/** A candidate waits at most this long for votes to be written, however slow the disks are. */
export const VOTE_WRITE_MS_MAX = 1_000;
/** Holders renew every ttl / 4, and waiting acquires are resent as often. The wrapper needs ttl / 8 to kill its job. */
export const RENEW_FRACTION = 1 / 4;
export const KILL_GRACE_FRACTION = 1 / 8;
/**
 * The wrapper's watcher kills this part of the ttl before the deadline, since a busy machine's timers are that late.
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
export const SESSION_TIMEOUT_MS = 30_000;
/** A client that sends nothing else sends a keep-alive this often. */
export const KEEP_ALIVE_MS = 10_000;
/** A client asks for the cluster's other servers after this time. Shorter commands save the question. */
export const LEARN_AFTER_MS = 1_000;
/** A waiter that was silent for this many of its resend intervals is passed over when the lock is passed on. */
export const WAITER_SILENT_INTERVALS = 3;
/** A read that waits for news (tail, watch) gets an answer after this time even if there is no news. */
export const PARK_MS_MAX = 20_000;

// The times that the coursework prescribes.
export const COURSEWORK_TTL_MS = 2_000;
export const COURSEWORK_RESEND_MS = 2_000;
export const COURSEWORK_ACK_PAUSE_MS = 1_000;
export const COURSEWORK_TRIES = 5;

/** If a change of members has to wait, the client asks for it again after about this time. */
export const MEMBER_RETRY_MS = 500;

// --- datagrams and messages ------------------------------------------------------------------------------------------

export const PORT_DEFAULT = 7_700;
/**
 * Every path carries datagrams of this size. IPv6 guarantees packets of 1,280 bytes (RFC 8200 section 5), and the
 * headers of IP and UDP take 48 of them. WireGuard, Tailscale and other tunnels carry hardly more.
 */
export const DATAGRAM_BYTES_MAX = 1_232;
/**
 * The sizes that are tried on a path, the best first: Ethernet's, and WireGuard's over Ethernet. The sender's own
 * system would cut larger datagrams into packets, and a probe could not notice that.
 */
export const PATH_BYTES_PROBED: readonly number[] = [1_452, 1_372];
/**
 * A probe that is not acknowledged within this time is lost. After this many lost probes the size is given up (RFC 8899
 * section 5.1.2).
 */
export const PROBE_LOST_MS = 1_000;
export const PROBE_TRIES = 3;
/** After this time larger sizes are tried again, since the path may have changed (RFC 8899's PMTU_RAISE_TIMER). */
export const PROBE_PAUSE_MS = 600_000;
/** If this many resend times pass without progress, a path that carried larger datagrams gets small ones again. */
export const SHRINK_AFTER_TIMEOUTS = 3;
/** The largest datagram that a receiver accepts. It is UDP's own limit: on loopback, senders use larger datagrams. */
export const DATAGRAM_BYTES_ACCEPTED = 65_507;
/** A record and everything around it. */
export const MESSAGE_BYTES_MAX = RECORD_BYTES_MAX + 65_536;
/**
 * What a decoder accepts as a name or key, and as a value. Both are more than the server allows. So the server can
 * answer a name that is merely too long with code 4, instead of leaving the client without an answer.
 */
export const DECODED_NAME_BYTES_MAX = 1_024;
export const DECODED_VALUE_BYTES_MAX = 131_072;
/** How many members and metrics a status may list. No cluster has more voters, and more metrics are a mistake. */
export const MEMBERS_MAX = 64;
export const STATUS_METRICS_MAX = 1_024;
/**
 * The largest datagram to a socket on this machine, where the MTU is 65,536. Larger datagrams cost less for each byte,
 * but they fill a small socket buffer too fast. So they are used only if the buffers are known to be large enough.
 */
export const DATAGRAM_BYTES_LOOPBACK = 8_192;
/**
 * The lowest size that datagrams may be limited to. No path has a smaller MTU (RFC 791), and smaller fragments would be
 * too many.
 */
export const DATAGRAM_BYTES_MIN = 576;
/** The smallest part in a fragment, except for the last one. This limits the number of fragments of a message. */
export const FRAGMENT_BYTES_MIN = 256;
/**
 * Memory for incomplete messages, for one sender and in total. Peers and clients each have a total of their own, so
 * that neither fills the other's.
 */
export const REASSEMBLY_BYTES_PER_SENDER = 4 * MESSAGE_BYTES_MAX;
export const REASSEMBLY_BYTES_TOTAL = 64 * 1_048_576;
export const REASSEMBLY_MESSAGES_PER_SENDER = 64;
/**
 * Finished messages that are remembered for each sender. So a late fragment is acknowledged and its message not
 * delivered again.
 */
export const FINISHED_MESSAGES_REMEMBERED = 2 * REASSEMBLY_MESSAGES_PER_SENDER;
/** How many fragments may be on the way to one receiver: at the start, after the worst losses, and at best. */
export const FRAGMENT_WINDOW_START = 16;
export const FRAGMENT_WINDOW_MIN = 2;
export const FRAGMENT_WINDOW_MAX = 256;
/** Fragments in one burst: as many as a small socket buffer holds. The rest is spread over the round trip. */
export const FRAGMENT_BURST_MAX = 16;
/**
 * The resend timer (RFC 6298) before the first measurement, and its bounds. Receivers do not delay acknowledgements,
 * but their loop may be busy. The timer matters only for the last fragments: an earlier loss shows sooner, by the
 * fragments after it.
 */
export const RESEND_START_MS = 200;
export const RESEND_MIN_MS = 60;
export const RESEND_MAX_MS = 2_000;
/** A transfer is given up if nothing of it was acknowledged for this time. */
export const TRANSFER_SILENT_MS = 10_000;
/**
 * Messages that wait to be sent: to one address, and to all peers or all clients. A Raspberry Pi's network needs two
 * seconds for them.
 */
export const SEND_QUEUE_BYTES_PER_REMOTE = 16 * 1_048_576;
export const SEND_QUEUE_BYTES_TOTAL = 64 * 1_048_576;
export const SEND_QUEUE_MESSAGES_PER_REMOTE = 8_192;
/** Hellos: the time before the first resend, the longest pause, and the shortest pause between two to one address. */
export const HELLO_RESEND_START_MS = 100;
export const HELLO_RESEND_MAX_MS = 1_000;
export const HELLO_PAUSE_MIN_MS = 100;
/** Messages for an address that answers no hello are dropped after this time. */
export const HELLO_GIVE_UP_MS = 10_000;
/** How many addresses an endpoint sends to on its own account (`send`). They are servers, and little else. */
export const DESTINATIONS_MAX = 256;
/** An incomplete message is dropped if nothing of it arrived for this time. */
export const REASSEMBLY_IDLE_MS = 10_000;
/** How many counters a receiver remembers for each sender's boot. RFC 6479 calls this the anti-replay window. */
export const REPLAY_WINDOW = 1_024;
/** How many boots a receiver remembers: those of clients, and separately those of peers. */
export const CLIENT_BOOTS_MAX = 16_384;
export const PEER_BOOTS_MAX = 64;
/**
 * A server keeps only the last counter of a client that was silent for CLIENT_AWAKE_MS. Only the newest
 * CLIENT_BOOTS_AWAKE clients keep everything. Each short command is a boot of its own and would otherwise leave some
 * kilobytes behind. A live client sends something every KEEP_ALIVE_MS.
 */
export const CLIENT_BOOTS_AWAKE = 256;
export const CLIENT_AWAKE_MS = 120_000;
/**
 * How many keys a server derives for new boots each second, and how many hellos it answers. This limits what a flood of
 * forged boots can cost.
 */
export const DERIVATIONS_PER_SECOND_MAX = 2_000;
/** How much one response to a list or read may carry. A longer result is split into pages. */
export const PAGE_BYTES_MAX = 262_144;
export const PAGE_RECORDS_MAX = 4_096;

// --- queues ----------------------------------------------------------------------------------------------------------

export const INBOX_MESSAGES_MAX = 16_384;
export const INBOX_BYTES_MAX = 64 * 1_048_576;
/** Bytes that are proposed and not yet durable. If a stalled disk holds up more than this, clients get code 5. */
export const UNPERSISTED_BYTES_MAX = 32 * 1_048_576;
export const PARKED_READS_MAX = 20_000;
/** How many datagrams an injected fault holds back at once. Further ones are lost, as in a router's queue. */
export const SHAPED_DATAGRAMS_MAX = 10_000;
export const SOCKET_BUFFER_BYTES = 4 * 1_048_576;

/** A snapshot's state is synced each time that so much of it is written. That takes a slow card a second. */
export const SNAPSHOT_SYNC_BYTES = 8 * 1_048_576;
/** The size of one part of a snapshot's state on the wire: a few hundred datagrams. */
export const SNAPSHOT_PART_BYTES = 262_144;
/** If a follower fetches nothing for this time, the leader assumes that it has gone away. */
export const SNAPSHOT_IDLE_MS = 10_000;
/** Servers send each other probes this often. It is less than the time after which a silent server is suspected. */
export const PROBE_EVERY_MS = 250;
/** How many servers one server remembers: members, and servers that ask to join. */
export const PEERS_KNOWN_MAX = 64;

// --- the disk --------------------------------------------------------------------------------------------------------

export const SEGMENT_BYTES = 16 * 1_048_576;
/**
 * How many zeros are written ahead of the log, and the largest record for which that is done. For a larger record it
 * costs more than it saves.
 */
export const RUNWAY_BYTES = 65_536;
export const RUNWAY_RECORD_BYTES_MAX = 4_096;
/**
 * A snapshot is due after this many bytes or entries of log. It is also due when as many bytes of deleted and trimmed
 * records can only be removed after it.
 */
export const SNAPSHOT_AFTER_BYTES = 64 * 1_048_576;
export const SNAPSHOT_AFTER_ENTRIES = 100_000;
/** On a full disk a snapshot is due as soon as it frees this much more than it takes. */
export const SNAPSHOT_FREES_BYTES_MIN = 1_048_576;
/** The largest group commit. */
export const BATCH_BYTES_MAX = 4 * 1_048_576;
/** A disk operation that takes longer counts as a stall. */
export const STALL_LIMIT_MS = 1_000;

// --- the client ------------------------------------------------------------------------------------------------------

/** How long a client waits for one answer, unless the caller sets another time. It never limits the wait for a lock. */
export const ANSWER_TIMEOUT_MS = 10_000;
/** The retransmission timer before the first measurement: above a local network's round trip with one fsync. */
export const RESEND_INITIAL_MS = 250;
/** The shortest retransmission timer. Below it, the jitter of timers and of fsync is larger than the round trip. */
export const RESEND_FLOOR_MS = 20;
/** The same between servers. It is shorter, as a repetition costs only one datagram and keeps no client waiting. */
export const REPEAT_FLOOR_MS = 10;
/** The longest retransmission timer. Waiting longer only delays the caller. RFC 6298 allows a maximum (rule 2.5). */
export const RESEND_CEILING_MS = 2_000;
/**
 * After SUSPECT_AFTER_SILENT unanswered transmissions in a row, the client suspects that the server has another boot.
 * After ROTATE_AFTER_SILENT it asks another server. Each wait is twice as long as the one before, so a further try
 * would cost more than asking a follower which server leads.
 */
export const SUSPECT_AFTER_SILENT = 2;
export const ROTATE_AFTER_SILENT = 3;
/**
 * The pause before a client again asks a server that knows no leader, or only a silent one. The first
 * NO_LEADER_PAUSES_SAME pauses are equally short: most elections end within them, and a client that waited longer would
 * notice late. Then the pause doubles, up to the ceiling.
 */
export const NO_LEADER_PAUSE_MS = 25;
export const NO_LEADER_PAUSES_SAME = 12;
export const NO_LEADER_PAUSE_MAX_MS = 200;
/** If a message in fragments moves slower than this (bytes a millisecond), the client assumes that it is lost. */
export const TRANSFER_BYTES_PER_MS_MIN = 256;
/**
 * If no fragment of an answer arrives for this time, the server may have given the answer up. The client sends its
 * request again.
 */
export const ANSWER_SILENT_MS = 1_500;
/** A client repeats a parked read this often. So one lost datagram delays its news by at most this time. */
export const PARKED_RESEND_MS = 1_000;
/** How long a client asks a server to park a read. It is well below PARK_MS_MAX and the session's timeout. */
export const PARK_MS_DEFAULT = 10_000;
/**
 * How many send times are kept for one request. A grant names the attempt that it answers. If that is an older one, the
 * holder renews its lease before it relies on it.
 */
export const SENT_TIMES_KEPT = 64;
/**
 * How many requests of one session with a table may be under way, beside those that wait for a lock. It is all that one
 * client may ask of a leader at once.
 */
export const REQUESTS_UNDER_WAY_MAX = 256;
/** How many requests may wait in the client for a place in a session. */
export const CLIENT_QUEUE_MAX = 16_384;
/** How many sessions one client may open because waiting acquires block the windows of the sessions that it has. */
export const SESSIONS_PER_CLIENT_MAX = 64;
/** How many sessions a client may open merely because more requests are under way than one window holds. */
export const BUSY_SESSIONS_MAX = 8;
/**
 * Larger records open no such additional session. With all windows full, records up to this size are still only a part
 * of what a server lets wait for its disk.
 */
export const BUSY_RECORD_BYTES_MAX = 16_384;
/**
 * Larger records share SESSION_WINDOW places, and each takes one place for this many bytes. So a client sends at most
 * about half of what may wait for one server.
 */
export const LARGE_SHARE_BYTES = SEND_QUEUE_BYTES_PER_REMOTE / 2 / SESSION_WINDOW;
/** After the first answer to a status or ping, the client waits this long for the other servers. */
export const STATUS_GRACE_MS = 1_000;
/** A client that closes waits at most this long for the answer to its farewell. */
export const CLOSE_TIMEOUT_MS = 2_000;
/** How many servers one client remembers, including those that it was told of as leaders. */
export const SERVERS_MAX = 64;
/** How many records `read` returns if the caller sets no limit. */
export const READ_RECORDS_DEFAULT = 4_096;
/** The server asks for the free space at most this often. A write that waits for room is tried again as often. */
export const SPACE_CHECK_MS = 250;
/**
 * The size of the ballast file, which the server shrinks when the disk is full. It makes room for a few thousand small
 * commands, one batch and one snapshot of a small cluster.
 */
export const RESERVE_BYTES_MAX = 8 * 1_048_576;
/** On a small file system the ballast takes only this part of it. */
export const RESERVE_FRACTION = 1 / 16;
/** The ballast is never smaller than this, which is many times what a release and an expiry need. */
export const RESERVE_BYTES_MIN = 262_144;
/** The ballast shrinks in steps of this size, so that one large batch does not take the room that small ones need. */
export const RESERVE_STEP_BYTES = 65_536;
/** How many files storage keeps open at once. 100 logs have 200 files, and a process may open 1,024. */
export const OPEN_FILES_MAX = 64;
/**
 * How long a stopping server may write into the logs' files. This is far below the 30 s after which systemd kills it, so
 * that a slow card has time for the rest of the stop, and a restart is short.
 */
export const CLOSE_FILES_MS = 1_000;
/**
 * For how many logs a server checks the files before it serves. That takes a slow card a few milliseconds for each log.
 * With more logs the server checks all of them while it serves.
 */
export const LOGS_CHECKED_AT_OPEN_MAX = 250;
/** How many logs one step of the slow scrub compares at most. */
export const LOGS_SCRUBBED_AT_ONCE = 64;
/**
 * For how many logs the server creates, checks or removes files at the same time. The calls are short, so each thread
 * then finds the next one waiting.
 */
export const FILES_AT_ONCE = 16;
/** Logs that are written and synced at once. Node's thread pool has four threads, and the write-ahead log needs one. */
export const WRITTEN_AT_ONCE = 3;
/**
 * The size of one write into a log's file, and of one step of a copy, a check or a scrub. This limits how long each
 * keeps the loop busy.
 */
export const FILE_CHUNK_BYTES = 1_048_576;
/**
 * Records are synced after this many bytes, since a commit may have to wait for the sync. That takes 0.1 s on a card
 * that writes 10 MB a second. If they waited for the next snapshot, there could be SNAPSHOT_AFTER_BYTES, on all servers
 * at the same moment.
 */
export const RECORDS_SYNC_BYTES = 1_048_576;
/**
 * Records that are applied and not yet in their files. What exceeds this counts as unpersisted, so it holds up new
 * records.
 *
 * It is as much as the log holds between two snapshots, and the server has those records in memory anyway. While the
 * files are synced for a snapshot, nothing is written to them.
 */
export const FILE_BUFFER_BYTES_MAX = SNAPSHOT_AFTER_BYTES;
/**
 * How many bytes of records are compared with their index before a server starts. If there are more, only the tail of
 * each log is compared at once, and the rest later.
 */
export const VERIFY_AT_OPEN_BYTES = 256 * 1_048_576;
/** The pause between two steps of the slow scrub. So it reads 10 MB/s, a tenth of what an SD card can. */
export const SCRUB_PAUSE_MS = 100;

// --- the checker -----------------------------------------------------------------------------------------------------

/** How much one history may hold. The checker works in memory: on a Raspberry Pi with 2 GB the heap is the limit. */
export const HISTORY_OPERATIONS_MAX = 2_000_000;
export const HISTORY_BYTES_MAX = 256 * 1_048_576;
/** No line that a client writes is longer. The longest holds a page of the largest records, escaped. */
export const HISTORY_LINE_CHARACTERS_MAX = 64 * 1_048_576;
/**
 * How many orders of events the search of one register holds at once. If there are more, the checker says that it could
 * not decide.
 */
export const CHECK_STATES_MAX = 100_000;
/**
 * How many ways the checker tries to fill a log's gaps with appends of unknown outcome. If they are not enough, it says
 * that it could not decide.
 */
export const CHECK_FILLINGS_MAX = 2_000;
export const CHECK_TIMEOUT_MS = 60_000;
