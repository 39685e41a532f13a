/** The errors about records that a consumer or a queue can no longer read. A command gives another remedy than the library. */

import { CODES } from '../../base/codes.ts';
import { type LostRecords, RefusedError } from '../../base/errors.ts';
import { escapeControls } from '../../base/printable.ts';
import { describeLost } from '../request/outcome.ts';

type GapReason = 'trimmed-away' | 'no-such-log' | 'records-lost';

const gaps = new WeakMap<Error, { readonly gap: string; readonly reason: GapReason }>();

export function refusalForGap(gap: string, reason: GapReason, remedy: string): RefusedError {
  const code = reason === 'no-such-log' ? CODES.notFound : CODES.trimmed;
  const error = new RefusedError(`${gap}; ${remedy}`, code, reason);
  gaps.set(error, { gap, reason });
  return error;
}

export const refusalForLost = (action: string, lost: LostRecords, remedy: string): RefusedError =>
  Object.assign(refusalForGap(`${action}: ${describeLost(lost)}`, 'records-lost', remedy), { lost });

/** Any error that is not about a gap is returned unchanged. */
export function withGapRemedy(error: unknown, remedy: string): unknown {
  const found = error instanceof Error ? gaps.get(error) : undefined;
  return found === undefined ? error : refusalForGap(found.gap, found.reason, remedy);
}

export function describeSkippedGap(error: Error): string {
  const found = gaps.get(error);
  if (found === undefined) return error.message;
  return `${escapeControls(found.gap)}; continuing with the ${found.reason === 'records-lost' ? 'next' : 'oldest'} record`;
}
