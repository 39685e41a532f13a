/**
 * The messages between a lock's wrapper and its watcher: JSON lines over one socket. Times are milliseconds on the
 * monotonic clock, which both processes share.
 */

import {
  KILL_GRACE_FRACTION,
  KILL_MARGIN_FRACTION,
  KILL_MARGIN_MS_MAX,
  STOP_GRACE_MS_MAX,
} from '../../base/limits.ts';

/**
 * The first argument of a watcher process. It is followed by the socket's descriptor, the job's mark, and the wrapper's
 * own command line, which the watcher executes.
 */
export const WATCHER_ARGUMENT = '__watch';

/** How a watcher reaches its wrapper, and how it recognizes the job's processes. */
export interface WrapperLink {
  readonly descriptor: number;
  /** A random id that CMD and its descendants carry in their environment and in their cgroup's name. */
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
  /** The wrapper must no longer start CMD. */
  | { readonly type: 'cancel' }
  /** A signal for CMD that arrived before CMD started. */
  | { readonly type: 'signal'; readonly signal: NodeJS.Signals };

export type FromWrapper =
  /** The directory of the cgroup in which CMD will start; null if none could be created. */
  | { readonly type: 'cgroup'; readonly directory: string | null }
  | { readonly type: 'started'; readonly pid: number }
  | { readonly type: 'failed'; readonly code: string; readonly message: string }
  /** The wrapper did not start CMD, because the lease was about to expire or the watcher cancelled the start. */
  | { readonly type: 'too-late' }
  | { readonly type: 'ended'; readonly exit: number | null; readonly signal: NodeJS.Signals | null }
  /** A signal that arrived while CMD was not running. Otherwise the wrapper forwards signals to CMD itself. */
  | { readonly type: 'signal'; readonly signal: NodeJS.Signals };

export interface StopState {
  readonly ttlMs: number;
  readonly deadlineMs: number;
  /** When termination was requested for a reason other than lease expiry, or null. */
  readonly stopRequestedAtMs: number | null;
}

/**
 * Returns when to send the job TERM and KILL. Invariant: both precede the deadline, so no job outlives its lease, and
 * KILL never precedes TERM.
 */
export function stopTimes(state: StopState): { readonly terminateAtMs: number; readonly killAtMs: number } {
  const marginMs = Math.min(KILL_MARGIN_MS_MAX, state.ttlMs * KILL_MARGIN_FRACTION);
  const graceMs = state.ttlMs * KILL_GRACE_FRACTION;
  const terminateAtMs = state.deadlineMs - graceMs;
  const killAtMs = state.deadlineMs - marginMs;
  if (state.stopRequestedAtMs === null) return { terminateAtMs, killAtMs };
  return {
    terminateAtMs: Math.min(state.stopRequestedAtMs, terminateAtMs),
    killAtMs: Math.min(state.stopRequestedAtMs + Math.min(STOP_GRACE_MS_MAX, graceMs), killAtMs),
  };
}

/**
 * Returns when the wrapper kills the job if the watcher has not: between the watcher's KILL and the deadline. The
 * wrapper must not act first, because it sends KILL without a preceding TERM.
 */
export function fallbackKillTime({ ttlMs, deadlineMs }: Pick<StopState, 'ttlMs' | 'deadlineMs'>): number {
  return deadlineMs - Math.min(KILL_MARGIN_MS_MAX, ttlMs * KILL_MARGIN_FRACTION) / 2;
}

/** Calls `onLine` for each line of a text stream. */
export function eachLine(stream: NodeJS.ReadableStream, onLine: (line: string) => void): void {
  let rest = '';
  stream.setEncoding('utf8');
  stream.on('data', (text: string) => {
    const lines = (rest + text).split('\n');
    rest = lines.pop() as string;
    for (const line of lines) onLine(line);
  });
}
