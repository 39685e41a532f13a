/**
 * The messages between the two processes of `lock NAME -- CMD`: the wrapper, which runs CMD, and the watcher, which
 * holds the lock. They are JSON lines over one socket. Times are milliseconds on the monotonic clock, which both
 * processes share.
 */

import {
  FAILOVER_BOUND_MS,
  KILL_GRACE_FRACTION,
  KILL_MARGIN_FRACTION,
  KILL_MARGIN_MS_MAX,
  RENEW_FRACTION,
  STOP_GRACE_MS_MAX,
} from '../../core/base/limits.ts';

/**
 * The first argument of a watcher process. It is followed by the socket's descriptor, the job id, and the wrapper's own
 * command line, which the watcher executes.
 */
export const WATCHER_ARGUMENT = '__watch';

/** A message for or from one of the wrapper's slots (command-slot.ts); the first by default. */
export type Addressed<Message> = Message & { readonly slot?: number };

export const addressedLine = (message: ToWrapper | FromWrapper, slot: number): string =>
  `${JSON.stringify(slot === 0 ? message : { ...message, slot })}\n`;

/** Processes are matched by substring, so all ids of one wrapper have the same length. */
export const slotJobId = (jobId: string, slot: number): string =>
  slot === 0 ? jobId : `${jobId.slice(0, -4)}s${String(slot).padStart(3, '0')}`;

export interface CaptureRequest {
  /** Null leaves CMD's stdout alone. */
  readonly stdoutBytesMax: number | null;
  /** When the job's time limit ends. The wait for late output must not exceed it. */
  readonly limitAtMs: number | null;
}

export interface Captured {
  /** In base64; null if it exceeded its limit. */
  readonly stdout: string | null;
  /** The end of it. */
  readonly stderr: string;
  /** True if a background process still had CMD's output open at the end of the wait, or when a signal came. */
  readonly isOpen: boolean;
}

/** The times that decide when a job is terminated. */
export interface JobLease {
  readonly ttlMs: number;
  /** The time between TERM and KILL, at most `graceLimitMs(ttlMs)`. The default is derived from the TTL. */
  readonly graceMs?: number | null;
  readonly deadlineMs: number;
  /** The service's own signal for a stop, which takes the place of TERM. */
  readonly stopSignal?: NodeJS.Signals | undefined;
}

export type ToWrapper =
  | ({
      readonly type: 'run';
      /** The variables in which CMD's environment differs from the wrapper's; null removes a variable. */
      readonly variables: Readonly<Record<string, string | null>>;
      /** CMD's stdin, in base64. It is set if CMD runs once per record, so another `run` may follow this one. */
      readonly input?: string;
      /** If true, the wrapper forwards a signal to CMD only through the watcher, which can act on it first. */
      readonly relaysSignals?: boolean;
      readonly capture?: CaptureRequest | undefined;
      /** The wrapper creates this file if it has to terminate the job, because the watcher has died or stalled. */
      readonly unwatchedFile?: string | undefined;
    } & JobLease)
  /** Creates the slot, so that it receives signals, and has its cgroup before its first run. */
  | { readonly type: 'open' }
  | { readonly type: 'deadline'; readonly deadlineMs: number }
  /** The lock is lost: the wrapper must not start CMD, and terminates it if it has just started. */
  | { readonly type: 'cancel' }
  /** CMD has dependents. Sets `relaysSignals` for the rest of the run. */
  | { readonly type: 'relay-signals' }
  /** A signal for CMD that arrived before CMD started, or that the watcher relays. */
  | { readonly type: 'signal'; readonly signal: NodeJS.Signals };

export type FromWrapper =
  /** The directory of the cgroup in which CMD will start; null if none could be created. */
  | { readonly type: 'cgroup'; readonly directory: string | null }
  | { readonly type: 'started'; readonly pid: number }
  | { readonly type: 'failed'; readonly code: string; readonly message: string }
  /** The wrapper did not start CMD, because the lease was about to expire or the watcher cancelled the start. */
  | { readonly type: 'too-late' }
  | {
      readonly type: 'ended';
      readonly exit: number | null;
      readonly signal: NodeJS.Signals | null;
      /** The wrapper has terminated the job, which the watcher could not tell from an end of its own. */
      readonly isTerminated?: boolean;
      readonly captured?: Captured;
    }
  /** A signal that the wrapper received while CMD was running. The wrapper forwards it to CMD itself. */
  | { readonly type: 'signalled'; readonly signal: NodeJS.Signals }
  /** A signal that the wrapper received while CMD was not running, or with `relaysSignals`. The watcher handles it. */
  | { readonly type: 'signal'; readonly signal: NodeJS.Signals };

export interface StopState extends JobLease {
  /** When termination was requested for a reason other than lease expiry, or null. */
  readonly stopRequestedAtMs: number | null;
  /** The end of a stop timeout, which replaces the grace period of such a request. */
  readonly stopEndsAtMs?: number;
}

/** Limits a stop to `timeoutMs` from now, or else to the grace period. It never postpones a kill. */
export function withStopTimeout(state: StopState, nowMs: number, timeoutMs: number | null): StopState {
  const stopEndsAtMs = Math.min(requestedKillTime(state), nowMs + (timeoutMs ?? requestedGraceMs(state)));
  return { ...state, stopEndsAtMs };
}

const requestedGraceMs = ({ graceMs, ttlMs }: JobLease): number =>
  graceMs ?? Math.min(STOP_GRACE_MS_MAX, ttlMs * KILL_GRACE_FRACTION);

/** When the job is killed if its lease lasts that long. */
export function requestedKillTime(state: StopState): number {
  return (
    state.stopEndsAtMs ?? (state.stopRequestedAtMs ?? Number.POSITIVE_INFINITY) + requestedGraceMs(state)
  );
}

/**
 * Returns when to send the job TERM and KILL. Invariant: both precede the deadline, so no job outlives its lease, and
 * KILL never precedes TERM.
 */
export function stopTimes(state: StopState): { readonly terminateAtMs: number; readonly killAtMs: number } {
  const { ttlMs, deadlineMs, graceMs = null } = state;
  const defaultGraceMs = ttlMs * KILL_GRACE_FRACTION;
  const killAtMs = deadlineMs - killMarginMs(ttlMs);
  const terminateAtMs = graceMs === null ? deadlineMs - defaultGraceMs : killAtMs - graceMs;
  return {
    terminateAtMs: Math.min(state.stopRequestedAtMs ?? requestedKillTime(state), terminateAtMs),
    killAtMs: Math.min(requestedKillTime(state), killAtMs),
  };
}

/**
 * Returns when the wrapper kills the job if the watcher has not: between the watcher's KILL and the deadline. The
 * wrapper must not act first, because it sends KILL without a preceding TERM.
 */
export function fallbackKillTime({ ttlMs, deadlineMs }: JobLease): number {
  return deadlineMs - killMarginMs(ttlMs) / 2;
}

function killMarginMs(ttlMs: number): number {
  return Math.min(KILL_MARGIN_MS_MAX, ttlMs * KILL_MARGIN_FRACTION);
}

/**
 * The longest grace period that fits in a lease. A failover may begin just before a renewal is due, and must end before
 * the job receives TERM.
 */
export function graceLimitMs(ttlMs: number): number {
  return Math.floor(ttlMs * (1 - RENEW_FRACTION) - FAILOVER_BOUND_MS - killMarginMs(ttlMs));
}

/** The shortest TTL in whole seconds that has room for `graceMs`. */
export function ttlForGraceMs(graceMs: number): number {
  let ttlMs = Math.ceil(graceMs / (1 - RENEW_FRACTION) / 1_000) * 1_000;
  while (graceLimitMs(ttlMs) < graceMs) ttlMs += 1_000;
  return ttlMs;
}

/** Calls `onLine` for each line of a text stream. */
export function forEachLine(stream: NodeJS.ReadableStream, onLine: (line: string) => void): void {
  let partialLine = '';
  stream.setEncoding('utf8');
  stream.on('data', (text: string) => {
    const lines = (partialLine + text).split('\n');
    partialLine = lines.pop() as string;
    for (const line of lines) onLine(line);
  });
}
