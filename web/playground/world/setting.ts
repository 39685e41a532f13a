/** The parameters of a run: a scene's cluster and interventions, or a seed of `npm run sim`. */

import type { Action, Intervention } from './interventions.ts';

export interface Setting {
  readonly seed: number;
  readonly servers: number;
  /** The names of the clients. */
  readonly clients: readonly string[];
  /** Makes network and disk latency constant. */
  readonly hasConstantLatency?: true;
  /** Scheduled actions. The targets `leader` and `followers` are resolved when the action runs. */
  readonly script?: readonly (Action & { readonly atMs: number })[];
}

export type Start =
  | { readonly type: 'stage'; readonly setting: Setting; readonly interventions: readonly Intervention[] }
  /** `faults`: the indexes of the faults to inject, or null for all. */
  | { readonly type: 'seed'; readonly seed: number; readonly faults: readonly number[] | null };
