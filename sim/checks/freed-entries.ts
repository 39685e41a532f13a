/**
 * Detects the use of a Raft log entry or a record after its buffer was freed (core/base/counted-buffers.ts).
 *
 * A freed view looks like an empty one, so a server might store, send or count it without an error. Whatever reads a
 * view first asks for its length, so the check replaces that property.
 */

import { DISCARD_BYTES_MIN } from '../../core/base/bytes.ts';
import type { Storage } from '../../core/storage/interface.ts';

type Fail = (error: Error) => void;

const failByBuffer = new WeakMap<ArrayBufferLike, Fail>();

const CHECKED_VIEW: object = Object.create(Uint8Array.prototype, {
  length: {
    get(this: Uint8Array): number {
      // The failure is reported and not thrown, because the server turns some exceptions into refusals.
      if ((this.buffer as { detached?: boolean }).detached === true)
        failByBuffer.get(this.buffer)?.(new Error('an entry was used after it had been freed'));
      return this.byteLength;
    },
  },
});

/** Calls `fail` whenever an entry or a record that has passed through this storage is used after it was freed. */
export function checkFreedEntries(storage: Storage, fail: Fail): void {
  const check = (view: Uint8Array): void => {
    if (view.byteOffset === 0 && view.length < DISCARD_BYTES_MIN) return;
    if (view.buffer.byteLength < DISCARD_BYTES_MIN) return;
    failByBuffer.set(view.buffer, fail);
    Object.setPrototypeOf(view, CHECKED_VIEW);
  };
  const { write, applyFiles } = storage;
  storage.write = (change) => {
    for (const { data } of change.entries ?? []) check(data);
    return write.call(storage, change);
  };
  storage.applyFiles = (effects, index) => {
    for (const effect of effects) if (effect.type === 'append') check(effect.data);
    applyFiles.call(storage, effects, index);
  };
}
