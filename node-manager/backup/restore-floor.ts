/**
 * Chooses the floor of a restore: the number above which the new cluster issues fencing tokens, revisions and ids.
 *
 * Two restores of one backup share no state, so the default is the wall-clock time in microseconds since 1970. No
 * cluster issues a million numbers per second, so its counters never catch up with the clock, and a later restore
 * starts above them. This is the only decision in bramble that depends on the wall clock.
 */

import { RESTORE_FLOOR_MAX } from '../../core/state-machine/restore.ts';
import { badConfiguration, wrongUsage } from '../../host/process/exit.ts';

/** A machine without a real-time clock starts in 1970, or at the build date of its system image. */
const PLAUSIBLE_FROM_MS = Date.UTC(2026, 0, 1);
const PLAUSIBLE_UNTIL_MS = Date.UTC(2100, 0, 1);
/** FAT stores local time, so a file on a USB stick can appear up to 26 hours too new. */
const FILE_TIME_SLACK_MS = 26 * 3_600_000;

export interface FloorInput {
  /** The value of --floor, or null. */
  readonly requestedFloor: number | null;
  /** The highest fencing token, revision or id that the backup's cluster had issued. */
  readonly highest: number;
  /** The wall-clock time and the backup file's modification time, in milliseconds since 1970. */
  readonly nowMs: number;
  readonly modifiedMs: number;
}

/** Throws a CommandError if the given floor is out of range, or if none is given and the clock is implausible. */
export function chooseFloor(input: FloorInput): number {
  const { requestedFloor, highest, nowMs } = input;
  if (requestedFloor !== null) {
    if (requestedFloor > highest && requestedFloor <= RESTORE_FLOOR_MAX) return requestedFloor;
    throw wrongUsage(
      `bramble restore: --floor is ${requestedFloor}; it must be above ${highest}, the highest number in the backup, and at most ${RESTORE_FLOOR_MAX}`,
    );
  }
  const problem = clockProblem(input);
  if (problem === null) return nowMs * 1_000;
  throw badConfiguration(
    `Cannot restore: new fencing tokens and revisions are derived from the clock, but it shows ${isoTime(nowMs)}, ${problem}. Set the clock, or pass --floor a number above every token and revision that a client may hold (the backup's highest is ${highest})`,
  );
}

function clockProblem({ highest, nowMs, modifiedMs }: FloorInput): string | null {
  if (nowMs < PLAUSIBLE_FROM_MS) return 'which is before this program was released';
  if (nowMs >= PLAUSIBLE_UNTIL_MS) return 'which is too far in the future';
  if (nowMs * 1_000 <= highest)
    return "which would give lower numbers than the backup's cluster has already issued";
  if (nowMs < modifiedMs - FILE_TIME_SLACK_MS)
    return `which is before the backup file was written (${isoTime(modifiedMs)})`;
  return null;
}

export function isoTime(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/\.\d+Z$/, 'Z');
}
