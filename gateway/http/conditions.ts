/** Entity tags and conditional requests (RFC 9110, section 13). The entity tag of a key is its revision. */

import { CODES } from 'bramble';
import type { Outcome, Request } from './messages.ts';
import { type Problem, refused } from './problem.ts';
import { EntityTags } from './schemas.ts';

export const etagOf = (revision: number): string => `"${revision}"`;

/**
 * A parsed If-Match or If-None-Match header: `*`, or the revisions that it lists. Tags that are not revisions match no
 * key, so they are dropped.
 */
type Tags = '*' | readonly number[];

export interface Conditions {
  /** Null: the header is absent. */
  readonly ifMatch: Tags | null;
  readonly ifNoneMatch: Tags | null;
}

/** If-Match compares strongly, so it matches no weak tag. A malformed header matches nothing. */
function parseTags(header: string | undefined, comparison: 'strong' | 'weak'): Tags | null {
  if (header === undefined) return null;
  if (header === '*') return '*';
  if (!EntityTags.safeParse(header).success) return [];
  return [...header.matchAll(/(W\/)?"([^"]*)"/g)]
    .filter(([, weak, tag]) => (weak === undefined || comparison === 'weak') && /^[1-9]\d*$/.test(tag ?? ''))
    .map(([, , tag]) => Number(tag))
    .filter(Number.isSafeInteger);
}

export const conditionsOf = ({ headers }: Request): Conditions => ({
  ifMatch: parseTags(headers['if-match'], 'strong'),
  ifNoneMatch: parseTags(headers['if-none-match'], 'weak'),
});

/** `revision` is 0 for an absent key, and NaN for a resource without a tag. */
const matches = (tags: Tags, revision: number): boolean =>
  tags === '*' ? revision !== 0 : tags.includes(revision);

/** Returns the header whose condition fails, or null if all hold. */
export function failedCondition({ ifMatch, ifNoneMatch }: Conditions, revision: number): string | null {
  if (ifMatch !== null && !matches(ifMatch, revision)) return 'If-Match';
  return ifNoneMatch !== null && matches(ifNoneMatch, revision) ? 'If-None-Match' : null;
}

export const conditionFailed = (header: string): Problem =>
  refused(
    CODES.comparisonFailed,
    'revision-differs',
    `The condition in ${header} is false. An entity tag is a key's revision in double quotes`,
  );

/** Returns the one revision that satisfies the conditions (0 if the key must be absent), or null if several might. */
export function onlyRevision({ ifMatch, ifNoneMatch }: Conditions): number | null {
  if (ifMatch === null) return ifNoneMatch === '*' ? 0 : null;
  return ifNoneMatch === null && ifMatch !== '*' && ifMatch.length === 1 ? (ifMatch[0] as number) : null;
}

/** Applies the conditions of a GET to its successful response. */
export function conditionalRead(request: Request, outcome: Outcome): Outcome {
  const { etag, vary } = outcome.headers ?? {};
  const failedHeader = failedCondition(conditionsOf(request), Number(etag?.slice(1, -1)));
  if (failedHeader === null) return outcome;
  if (failedHeader === 'If-Match') throw conditionFailed(failedHeader);
  return { status: 304, headers: { ...(etag && { etag }), ...(vary && { vary }) } };
}
