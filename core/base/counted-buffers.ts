/**
 * Frees the buffer behind large Raft log entries as soon as nothing needs it, by counting references. Left to the
 * garbage collector, every 64 MiB of entries would cause a full collection.
 *
 * The entries of one message, and the records in them, are views of one buffer. Whatever keeps such a view beyond the
 * current call must `hold` it: the Raft log, an append that is not encoded yet, the WAL's queue, the record writer, and
 * a read of unwritten records. A missing `release` only leaves the buffer to the garbage collector. A missing `hold` is
 * a use after free, on which the simulator fails (sim/checks/freed-entries.ts).
 */

import { assert } from './assert.ts';
import { DISCARD_BYTES_MIN, discard } from './bytes.ts';

const references = new WeakMap<ArrayBufferLike, { count: number }>();

/**
 * Starts counting the references to a message or command that has its buffer to itself. It must begin with a header, so
 * that no entry or record inside it is at offset 0.
 */
export function countReferences(bytes: Uint8Array): void {
  if (bytes.length >= DISCARD_BYTES_MIN) references.set(bytes.buffer, { count: 0 });
}

function referencesTo(view: Uint8Array): { count: number } | undefined {
  // Asking a small array for its buffer would move it off V8's heap, which is slow.
  return view.byteOffset === 0 && view.length < DISCARD_BYTES_MIN ? undefined : references.get(view.buffer);
}

/** Keeps a view readable until its `release`. Both do nothing if the references to its buffer are not counted. */
export function hold(view: Uint8Array): void {
  const counted = referencesTo(view);
  if (counted !== undefined) counted.count += 1;
}

export function release(view: Uint8Array): void {
  const counted = referencesTo(view);
  if (counted === undefined) return;
  assert(counted.count > 0, 'a buffer was released more often than it was held');
  counted.count -= 1;
  if (counted.count === 0) discard(new Uint8Array(view.buffer));
}
