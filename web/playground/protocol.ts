/** What the page and its worker tell each other. */

import type { Act, Intervention } from './world/interventions.ts';
import type { Start } from './world/setting.ts';
import type { News } from './world/view.ts';

export type Sought = 'step' | 'moment';

export type ToWorker =
  /** Begins the worker's only run, and plays it up to a time. */
  | { readonly type: 'start'; readonly start: Start; readonly untilMs: number }
  | { readonly type: 'play'; readonly untilMs: number }
  /** Goes on until something happens that does not happen all the time, or until a moment that is worth a line. */
  | { readonly type: 'seek'; readonly sought: Sought; readonly untilMs: number }
  /** Does all of this at one time. */
  | { readonly type: 'act'; readonly acts: readonly Act[] };

export interface FromWorker {
  /** True if the wanted time has come; false on the way there. */
  readonly isThere: boolean;
  /** How many orders the worker has heard since `start`. Later ones may be on their way to it. */
  readonly orders: number;
  readonly nowMs: number;
  readonly trace: string;
  readonly end: { readonly failure: string | null } | null;
  readonly interventions: readonly Intervention[];
  readonly news: readonly News[];
}
