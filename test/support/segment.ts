// Finds the records in the bytes of a write-ahead log segment, and ignores the space that is reserved after them.

import { decodeRecord, decodeSegmentHeader } from '#core/storage/wal/format.ts';

/** Where the valid records of a segment begin; the last number is the end of them all. */
export function recordOffsets(segment: Uint8Array): number[] {
  const head = decodeSegmentHeader(segment);
  if (!head.ok) throw new Error(head.problem);
  const offsets = [head.size];
  for (;;) {
    const next = decodeRecord(head.header, segment, offsets.at(-1) as number);
    if (next === null) return offsets;
    offsets.push(next.end);
  }
}

export function recordsOf<T extends Uint8Array>(segment: T): T {
  return segment.subarray(0, recordOffsets(segment).at(-1)) as T;
}
