/** What a run begins with: a scene's cluster and what was done in it, or a seed of `npm run sim`. */

import type { Act, Intervention } from './interventions.ts';

export interface Setting {
  readonly seed: number;
  readonly servers: number;
  /** The names of the clients. */
  readonly clients: readonly string[];
  /** True: all datagrams take the same time, and so do all writes to a disk. */
  readonly isEven?: true;
  /** What happens by itself, at these times. `leader` and `followers` name those servers, whichever they are then. */
  readonly script?: readonly (Act & { readonly atMs: number })[];
}

export type Start =
  | { readonly type: 'stage'; readonly setting: Setting; readonly interventions: readonly Intervention[] }
  /** `faults`: the indices of those that strike; null: all. */
  | { readonly type: 'seed'; readonly seed: number; readonly faults: readonly number[] | null };
