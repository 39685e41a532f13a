/**
 * The times of the life cycle that depend on each other, or on the cluster's. Each relation is a derivation, or an
 * assertion at the end. A time that depends on no other stays in the file that uses it.
 */

import { assert } from '../../core/base/assert.ts';
import { FAILOVER_BOUND_MS, RENEW_FRACTION } from '../../core/base/timeouts.ts';

// --- polls and reports -----------------------------------------------------------------------------------------------

/** How often an idle node reads the locks of a service. The servers cannot notify it of their changes. */
export const IDLE_POLL_MS = 2_000;
/** How often it looks for a command's request. That shares the same listing. */
export const MOVE_POLL_MS = IDLE_POLL_MS;
/** How often a standby checks that it is still ready. */
export const READY_POLL_MS = 5_000;
/** How often a holder examines its disk. Each node then does that at the same interval, whatever its role. */
export const DISK_POLL_MS = READY_POLL_MS;
/** How long a node waits for a request on which nothing depends. */
export const BRIEF_MS = 2_000;
/** A node publishes its state after this time, because a shorter state is not worth a write to the servers' SD cards. */
export const REPORT_DELAY_MS = 300;
/** A holder has reported its state within this time. */
export const REPORT_MS = 3_000;

// --- telling an outage from a leader election ------------------------------------------------------------------------

/** A standby has been cut off if a response is this late, and also by a part of the TTL (witness.ts). */
export const WITNESS_OUTAGE_MS_MIN = 2_000;
/** A lease that has gained this part of its TTL was renewed. It is half of what a renewal adds. */
export const RENEWAL_FRACTION_MIN = RENEW_FRACTION / 2;
/** How often the holder looks for the preferred node's claim, and that node checks its own connection. */
export const PREFERRED_POLL_MS = 500;
/** A longer pause between two responses means that the preferred node had lost the cluster. */
export const PREFERRED_GAP_MS_MAX = 3_000;

// --- a rescue --------------------------------------------------------------------------------------------------------

/** A cluster that does not respond for this long lacks a majority. The command waits for that, and then the unit. */
export const NO_MAJORITY_MS = 5_000;
/** How often a rescuing node looks for a majority. */
export const RESCUE_POLL_MS = 250;
/** After a longer pause between two responses, a standby may have missed the beginning of a rescue. */
export const RESCUE_GAP_MS_MAX = 7_000;
/** It then leaves the rescuing node this long for its claim. */
export const CLAIM_WAIT_MS = 4_000;
/** A rescuing node that leaves the lock vacant for this long cannot take it, and must not keep the others from it. */
export const VACANT_MS_MAX = 20_000;

// --- starts and failures ---------------------------------------------------------------------------------------------

/** A service that has worked for longer has started successfully. */
export const START_MS_MAX = 30_000;
/** A service has recovered when it has run for twice as long as before its last failure, and for this time more. */
export const RECOVERY_MS_MIN = 3_000;
/** An earlier exit is only a failed start, whose report ends as soon as the owner has repaired the service. */
export const CRASH_AFTER_MS_MIN = 5_000;
/** With systemd's delay and the start of the process, the pause after a failed start stays below 30 s. */
export const BACKOFF_MS_MAX = 25_000;
/** How long the cluster remembers the failed starts. */
export const FAILURES_TTL_MS = 180_000;
/** What the relations allow for a slow restore. */
const SLOW_RESTORE_MS = 120_000;

// --- saves, stops and moves ------------------------------------------------------------------------------------------

/** The longest pause of a service for a save. An SD card can block it in fsync for seconds, but more is an outage. */
export const PAUSE_MS_MAX = 10_000;
/** A failed probe is repeated after this time, when the service has resumed even if the save's read still hangs. */
export const PAUSE_WAIT_MS_MAX = PAUSE_MS_MAX + 1_000;
/** systemd's default stop timeout, which `enable --folder` also sets. */
export const UNIT_STOP_MS_DEFAULT = 90_000;
/** What is left of a unit's stop timeout after the kill, to release the lock, and also to make a small final save. */
export const RELEASE_RESERVE_MS = 3_000;
export const SAVE_RESERVE_MS = 15_000;
/** After a final save has failed, the service is not stopped for the preferred node again for this long. */
export const HANDOVER_RETRY_MS = 60_000;
/** After this time a move begins, and its takeover finishes the standby's download. */
export const PREPARATION_MS_MAX = 60_000;
/** How long the standby keeps a download that no move has used. */
export const DOWNLOAD_KEPT_MS = 300_000;
/** How long a failed holder's choice of its successor lasts. A successor that dies does not delete it. */
export const SUCCESSOR_TTL_MS = 15_000;

// --- groups ----------------------------------------------------------------------------------------------------------

/** How often a dependent looks for its primary on its node. Once it has a link, it hears of a start at once. */
export const LINK_POLL_MS = 1_000;
/** How long the record of a member outlasts its process. */
export const MEMBER_TTL_MS = 10_000;
/** A group moves once another node has been better for this long. */
export const GROUP_MOVE_AFTER_MS = 15_000;
/** How long a planned stop waits for the dependents. After a signal, they get this part of the unit's stop timeout. */
export const DEPENDENTS_STOP_MS_MAX = 2 * UNIT_STOP_MS_DEFAULT;
export const DEPENDENTS_STOP_FRACTION = 1 / 3;

// --- relations -------------------------------------------------------------------------------------------------------

assert(BRIEF_MS > FAILOVER_BOUND_MS, 'a brief wait must outlast a leader election');
assert(
  REPORT_MS > REPORT_DELAY_MS + FAILOVER_BOUND_MS,
  'a late report must not look like a plain holder of the lock',
);
assert(WITNESS_OUTAGE_MS_MIN > FAILOVER_BOUND_MS, 'a leader election must not make a standby defer');
assert(
  PREFERRED_GAP_MS_MAX > PREFERRED_POLL_MS + FAILOVER_BOUND_MS,
  'a leader election must not restart the time of --prefer-after',
);
assert(NO_MAJORITY_MS > 2 * FAILOVER_BOUND_MS, 'a leader election must not allow a rescue');
assert(RESCUE_GAP_MS_MAX > IDLE_POLL_MS + FAILOVER_BOUND_MS, 'a leader election must not delay a takeover');
assert(RESCUE_GAP_MS_MAX < 2 * NO_MAJORITY_MS, 'a standby must notice any outage that has allowed a rescue');
assert(CLAIM_WAIT_MS > RESCUE_POLL_MS + FAILOVER_BOUND_MS, 'a rescuing node must be able to claim in time');
assert(VACANT_MS_MAX > BRIEF_MS + READY_POLL_MS, 'a rescuing node must be able to check itself in time');
assert(
  RECOVERY_MS_MIN < CRASH_AFTER_MS_MIN,
  'a daemon that goes into the background must not count as a crash',
);
assert(
  FAILURES_TTL_MS > BACKOFF_MS_MAX + SLOW_RESTORE_MS + START_MS_MAX,
  'the count of failed starts must last until the next one',
);
assert(RELEASE_RESERVE_MS > BRIEF_MS, 'a brief wait must leave a unit time to release its lock');
assert(SAVE_RESERVE_MS > RELEASE_RESERVE_MS, 'a unit with a folder must also have the time to save');
assert(SAVE_RESERVE_MS <= UNIT_STOP_MS_DEFAULT / 2, 'the default stop timeout must leave the whole reserve');
assert(
  DOWNLOAD_KEPT_MS >= PREPARATION_MS_MAX + 2 * UNIT_STOP_MS_DEFAULT + HANDOVER_RETRY_MS,
  'a download must outlast a slow stop, and a second hand-over after a failed final save',
);
assert(
  GROUP_MOVE_AFTER_MS > MEMBER_TTL_MS + IDLE_POLL_MS,
  'the records of a dead node must expire before a group moves there',
);
assert(
  BACKOFF_MS_MAX > GROUP_MOVE_AFTER_MS + 2 * IDLE_POLL_MS,
  'a dependent that keeps failing must move its group',
);
assert(
  SUCCESSOR_TTL_MS > BRIEF_MS + CLAIM_WAIT_MS + FAILOVER_BOUND_MS,
  'the choice of a successor must outlast the release, and a standby that passes the lock on',
);
