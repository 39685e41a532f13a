/**
 * Packs frames for one address into as few datagrams as their order allows. One Writer serves all datagrams: each
 * datagram is sealed, which copies it, before the next one begins.
 */

import { assert } from '../base/assert.ts';
import { Writer } from '../base/bytes.ts';
import { type Frame, writeFrame } from '../wire/frame.ts';
import type { Address } from './interface.ts';

/** Takes the plaintext of a datagram. The plaintext is valid only until this function returns. */
export type Emit = (plaintext: Uint8Array, to: Address) => void;

export class Packer {
  readonly #writer = new Writer();
  #capacity = 0;
  /** The capacity of the current datagram. */
  #currentCapacity = 0;
  #emit: Emit = () => {};
  #to: Address = '';

  /** From now on, passes datagrams with at most `capacity` bytes of frames to `emit`. */
  begin(capacity: number, emit: Emit): void {
    assert(this.#writer.size === 0, 'two channels are using the packer at the same time');
    this.#capacity = capacity;
    this.#emit = emit;
  }

  /** Changes the capacity of the datagrams that begin after this call. */
  setCapacity(capacity: number): void {
    this.#capacity = capacity;
  }

  /** The bytes that the current datagram can still take; 0 if none has begun. */
  get room(): number {
    return this.#writer.size === 0 ? 0 : this.#currentCapacity - this.#writer.size;
  }

  /** `size` is the frame's size, or an upper bound for it. */
  add(frame: Frame, size: number, to: Address): void {
    assert(
      size <= this.#capacity,
      () => `a frame of ${size} bytes exceeds the datagram's capacity of ${this.#capacity}`,
    );
    if (to !== this.#to || this.#writer.size + size > this.#currentCapacity) this.finish();
    if (this.#writer.size === 0) this.#currentCapacity = this.#capacity;
    this.#to = to;
    writeFrame(this.#writer, frame);
  }

  finish(): void {
    if (this.#writer.size > 0) this.#writer.clear((plaintext) => this.#emit(plaintext, this.#to));
  }
}
