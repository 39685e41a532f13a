/**
 * The messages between a lock's wrapper and its watcher: JSON lines over one socket. Times are milliseconds of the
 * machine's monotonic clock, which both processes read.
 */

import {
  KILL_GRACE_FRACTION,
  KILL_MARGIN_FRACTION,
  KILL_MARGIN_MS_MAX,
  STOP_GRACE_MS_MAX,
} from '../../base/limits.ts';

/**
 * The first word of a watcher's command line. After it come the number of the watcher's socket, the job's mark, and the
 * wrapper's own command line, which the watcher carries out.
 */
export const WATCH_WORD = '__watch';

/** How a watcher reaches its wrapper, and how it recognizes the job's processes. */
export interface WrapperLink {
  readonly descriptor: number;
  /** CMD and everything that it starts have the mark in their environment and in the name of their control group. */
  readonly mark: string;
}

export type ToWrapper =
  | {
      readonly type: 'run';
      /** The variables in which CMD's environment differs from the wrapper's; null removes a variable. */
      readonly variables: Readonly<Record<string, string | null>>;
      readonly ttlMs: number;
      readonly deadlineMs: number;
    }
  | { readonly type: 'deadline'; readonly deadlineMs: number }
  /** The wrapper must not start CMD any more. */
  | { readonly type: 'cancel' }
  /** A signal for CMD that came before CMD had started. */
  | { readonly type: 'signal'; readonly signal: NodeJS.Signals };

export type FromWrapper =
  /** The directory of the control group in which CMD will start; null if there can be none. */
  | { readonly type: 'cgroup'; readonly directory: string | null }
  | { readonly type: 'started'; readonly pid: number }
  | { readonly type: 'failed'; readonly code: string; readonly message: string }
  /** The wrapper has not started CMD, because the lease was almost over or the watcher had cancelled the start. */
  | { readonly type: 'too-late' }
  | { readonly type: 'ended'; readonly exit: number | null; readonly signal: NodeJS.Signals | null }
  /** A signal that came while CMD did not run. While CMD runs, the wrapper itself passes signals on to it. */
  | { readonly type: 'signal'; readonly signal: NodeJS.Signals };

export interface StopState {
  readonly ttlMs: number;
  readonly deadlineMs: number;
  /** When the job was told to end for another reason than its lease; null: it was not. */
  readonly orderedAtMs: number | null;
}

/**
 * Returns when the job gets TERM, and when it gets KILL. Invariant: both come before the deadline, so that no job
 * outlives its lease. KILL never comes before TERM.
 */
export function stopTimes(state: StopState): { readonly terminateAtMs: number; readonly killAtMs: number } {
  const marginMs = Math.min(KILL_MARGIN_MS_MAX, state.ttlMs * KILL_MARGIN_FRACTION);
  const graceMs = state.ttlMs * KILL_GRACE_FRACTION;
  const terminateAtMs = state.deadlineMs - graceMs;
  const killAtMs = state.deadlineMs - marginMs;
  if (state.orderedAtMs === null) return { terminateAtMs, killAtMs };
  return {
    terminateAtMs: Math.min(state.orderedAtMs, terminateAtMs),
    killAtMs: Math.min(state.orderedAtMs + Math.min(STOP_GRACE_MS_MAX, graceMs), killAtMs),
  };
}

/**
 * Returns when the wrapper ends the job by itself, in case the watcher has not: between the watcher's KILL and the
 * deadline. The wrapper must not come first, since it sends KILL without a TERM before it.
 */
export function lastMoment({ ttlMs, deadlineMs }: Pick<StopState, 'ttlMs' | 'deadlineMs'>): number {
  return deadlineMs - Math.min(KILL_MARGIN_MS_MAX, ttlMs * KILL_MARGIN_FRACTION) / 2;
}

/** Splits a stream of text into lines and gives each to `take`. */
export function eachLine(stream: NodeJS.ReadableStream, take: (line: string) => void): void {
  let rest = '';
  stream.setEncoding('utf8');
  stream.on('data', (text: string) => {
    const lines = (rest + text).split('\n');
    rest = lines.pop() as string;
    for (const line of lines) take(line);
  });
}
