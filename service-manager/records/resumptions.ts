/**
 * The key in which the node of a stop tells `failover start` which files it has resumed with, which is a stored format
 * (docs/internals/recipes.md). It is a lasting one, because a service that fails at once ends its term.
 */

import { hasShape, parseValue } from '../../core/client/recipes/layout.ts';
import type { StopRecord } from './by-hand.ts';

export const EXAMPLES_MAX = 3;
const CAUSES = ['empty', 'new-installation', 'purge'] as const;
export const CHANGES = ['changed', 'added', 'deleted'] as const;

/** How a folder's files and links differ from a save. */
export type Difference = Readonly<
  Record<(typeof CHANGES)[number], { readonly count: number; readonly examples: readonly string[] }>
>;

export interface Resumption {
  /** The folder, which may have moved since the stop. */
  readonly path: string;
  /** Why the last save has won; null if the folder's own files have. */
  readonly lostBecause: (typeof CAUSES)[number] | null;
  /** Of the folder as the stop has left it. Null if it or the save could not be read. */
  readonly difference: Difference | null;
  /** The name of the copy with the files that have lost. */
  readonly copy: string | null;
}

export type ResumptionRecord = Resumption & Pick<StopRecord, 'token' | 'stoppedAt'>;

/** Null unless the key is about this stop. */
export function parseResumption(
  entry: { readonly value: string } | null,
  stop: StopRecord,
): Resumption | null {
  const record = entry && parseValue<ResumptionRecord>(entry, { path: 'string' });
  if (record?.token !== stop.token || record.stoppedAt !== stop.stoppedAt) return null;
  const isList = (list: Difference['added'] | undefined): boolean =>
    hasShape(list, { count: 'number' }) && Array.isArray(list?.examples);
  if (record.lostBecause !== null && !CAUSES.includes(record.lostBecause)) return null;
  return {
    path: record.path,
    lostBecause: record.lostBecause,
    difference: CHANGES.every((change) => isList(record.difference?.[change])) ? record.difference : null,
    copy: typeof record.copy === 'string' ? record.copy : null,
  };
}
