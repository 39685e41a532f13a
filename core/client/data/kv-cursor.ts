/**
 * The position of a watch, `REVISION@CLUSTER`. A revision alone does not say which cluster issued it, and a recreated
 * cluster issues the same revisions again.
 */

import { UsageError } from '../../base/errors.ts';
import { checkNonNegativeInteger, formatValue } from '../options/arguments.ts';

const CURSOR_PATTERN = /^(\d{1,16})(?:@(\w{1,64}))?$/;

/** Stands for a cluster other than the one that responds, so a watch that resumes there compares all keys. */
export const FORMER_CLUSTER = 'former';

export interface KeyPosition {
  readonly revision: number;
  /** The cluster's id; '' stands for the one that responds. */
  readonly cluster: string;
}

export function formatKeyCursor({ revision, cluster }: KeyPosition): string {
  return cluster === '' ? String(revision) : `${revision}@${cluster}`;
}

/** Accepts a cursor or a revision. */
export function parseKeyCursor(since: number | string, action: string): KeyPosition {
  if (typeof since !== 'string') {
    checkNonNegativeInteger(since, 'since', action);
    return { revision: since, cluster: '' };
  }
  const [, digits, cluster = ''] = CURSOR_PATTERN.exec(since) ?? [];
  const revision = Number(digits);
  if (Number.isSafeInteger(revision)) return { revision, cluster };
  throw new UsageError(`${action}: since is ${formatValue(since)}, neither a cursor of keys nor a revision`);
}

function toJSON(this: { readonly cursor: string }): object {
  return { ...this, cursor: this.cursor };
}

/**
 * Returns a copy with a cursor. As in a log's record, the cursor is not enumerable, so equal data compares as equal. It
 * is part of the JSON, because a program that stores a result needs it to resume.
 */
export function withCursor<T extends object>(
  result: T,
  position: KeyPosition,
): T & { readonly cursor: string } {
  const properties = { cursor: { value: formatKeyCursor(position) }, toJSON: { value: toJSON } };
  return Object.defineProperties({ ...result }, properties) as T & { readonly cursor: string };
}
