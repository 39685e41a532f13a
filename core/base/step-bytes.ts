/** The size with which a step counts against a transaction's limit. Clients and servers must agree on it. */

import { utf8Bytes } from './bytes.ts';

/** The size of a step's records, or else of all its strings, such as its key and its values. */
export function stepBytes(step: {
  readonly type: string;
  readonly data?: Uint8Array;
  readonly records?: readonly Uint8Array[];
}): number {
  if (step.records !== undefined) return step.records.reduce((bytes, { length }) => bytes + length, 0);
  if (step.data !== undefined) return step.data.length;
  // The loop counts the type too, which is ASCII.
  let bytes = -step.type.length;
  for (const field of Object.values<unknown>(step)) if (typeof field === 'string') bytes += utf8Bytes(field);
  return bytes;
}
