/** The messages between the page and its worker. */

import type { Action, Intervention } from './world/interventions.ts';
import type { Start } from './world/setting.ts';
import type { Update } from './world/view.ts';

export type SeekTarget = 'step' | 'highlight';

export type ToWorker =
  /** Starts the worker's only run and advances it to `untilMs`. */
  | { readonly type: 'start'; readonly start: Start; readonly untilMs: number }
  | { readonly type: 'play'; readonly untilMs: number }
  /** Advances to the next non-routine change (`step`) or the next entry in the event list (`highlight`). */
  | { readonly type: 'seek'; readonly seekTarget: SeekTarget; readonly untilMs: number }
  /** Applies all actions at the same simulated time. */
  | { readonly type: 'act'; readonly actions: readonly Action[] };

export interface FromWorker {
  /** True if the target time was reached; false in a progress report. */
  readonly isDone: boolean;
  /** The number of commands received since `start`. Later commands may still be in flight. */
  readonly commands: number;
  readonly nowMs: number;
  readonly trace: string;
  readonly end: { readonly failure: string | null } | null;
  readonly interventions: readonly Intervention[];
  readonly updates: readonly Update[];
}

/** An injected bug as source lines: the correct and the mutated ones, and those around them. */
export interface MutatedCode {
  readonly file: string;
  /** The number of the first changed line. */
  readonly line: number;
  readonly before: readonly string[];
  readonly correct: readonly string[];
  readonly buggy: readonly string[];
  readonly after: readonly string[];
}
