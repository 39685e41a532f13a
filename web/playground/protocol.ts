/** The messages between the page and its worker. */

import type { Act, Intervention } from './world/interventions.ts';
import type { Start } from './world/setting.ts';
import type { News } from './world/view.ts';

export type Sought = 'step' | 'moment';

export type ToWorker =
  /** Starts the worker's only run and advances it to `untilMs`. */
  | { readonly type: 'start'; readonly start: Start; readonly untilMs: number }
  | { readonly type: 'play'; readonly untilMs: number }
  /** Advances to the next non-routine change (`step`) or the next entry in the event list (`moment`). */
  | { readonly type: 'seek'; readonly sought: Sought; readonly untilMs: number }
  /** Applies all actions at the same simulated time. */
  | { readonly type: 'act'; readonly acts: readonly Act[] };

export interface FromWorker {
  /** True if the target time was reached; false in a progress report. */
  readonly isThere: boolean;
  /** The number of commands received since `start`. Later commands may still be in flight. */
  readonly orders: number;
  readonly nowMs: number;
  readonly trace: string;
  readonly end: { readonly failure: string | null } | null;
  readonly interventions: readonly Intervention[];
  readonly news: readonly News[];
}
