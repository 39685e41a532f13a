/**
 * Fetches the parts of a snapshot's state and decodes them as they arrive. Only a few parts are in memory at a time, so
 * a follower never holds the encoded state beside the decoded one.
 */

import { StreamReader } from '../../../base/byte-streams.ts';
import { SNAPSHOT_PART_BYTES } from '../../../base/limits.ts';
import { runTurn, type Steps } from '../../../base/steps.ts';
import { SNAPSHOT_RETRY_MS } from '../../../base/timeouts.ts';
import type { PauseAwareTime } from '../../pause-aware-clock.ts';

/** The maximum number of parts that are in flight or waiting for the decoder. */
const PARTS_IN_FLIGHT_MAX = 4;

/** A decoding step calls this to delay the next step until the promise resolves. */
export type Wait = (promise: Promise<void>) => void;

export interface StateDownloadOptions<T> {
  readonly sizeBytes: number;
  readonly clock: PauseAwareTime;
  readonly request: (offset: number) => void;
  readonly decode: (input: StreamReader, wait: Wait) => Steps<T>;
  readonly done: (decoded: T) => void;
}

export class StateDownload<T> {
  readonly #options: StateDownloadOptions<T>;
  readonly #input: StreamReader;
  readonly #steps: Steps<T>;
  /** The offset of the first part that the decoder has not been given. */
  #nextOffset = 0;
  readonly #parts = new Map<number, Uint8Array>();
  readonly #requestedAt = new Map<number, number>();
  /** True if the decoder will resume by itself, in the next turn or when its promise resolves. */
  #isScheduled = false;
  #isDone = false;

  constructor(options: StateDownloadOptions<T>) {
    this.#options = options;
    this.#input = new StreamReader(options.sizeBytes);
    this.#steps = options.decode(this.#input, (promise) =>
      this.#schedule((resume) => void promise.then(resume)),
    );
  }

  /** Requests the next parts, and retries overdue ones. */
  request(): void {
    const { sizeBytes, clock, request } = this.#options;
    const now = clock.now();
    const end = Math.min(sizeBytes, this.#nextOffset + PARTS_IN_FLIGHT_MAX * SNAPSHOT_PART_BYTES);
    for (let offset = this.#nextOffset; offset < end; offset += SNAPSHOT_PART_BYTES) {
      const requestedAt = this.#requestedAt.get(offset) ?? Number.NEGATIVE_INFINITY;
      if (this.#parts.has(offset) || now - requestedAt < SNAPSHOT_RETRY_MS) continue;
      this.#requestedAt.set(offset, now);
      request(offset);
    }
  }

  receive(offset: number, bytes: Uint8Array): void {
    const expectedBytes = Math.min(SNAPSHOT_PART_BYTES, this.#options.sizeBytes - offset);
    if (this.#isDone || bytes.length !== expectedBytes || !this.#requestedAt.delete(offset)) return;
    this.#parts.set(offset, bytes);
    if (!this.#isScheduled) this.#decode();
  }

  cancel(): void {
    this.#isDone = true;
  }

  #schedule(when: (resume: () => void) => void): void {
    this.#isScheduled = true;
    when(() => {
      this.#isScheduled = false;
      if (!this.#isDone) this.#decode();
    });
  }

  /**
   * Passes received parts to the decoder while it needs input. Returns true if it needs a part that has not arrived.
   */
  #feed(): boolean {
    while (this.#input.isStarved) {
      const part = this.#parts.get(this.#nextOffset);
      if (part === undefined) return true;
      this.#parts.delete(this.#nextOffset);
      this.#nextOffset += part.length;
      this.#input.push(part);
    }
    return false;
  }

  #decode(): void {
    const { clock, done } = this.#options;
    const step = runTurn(this.#steps, clock, () => this.#isScheduled || this.#feed());
    if (step.done === true) {
      this.#isDone = true;
      return done(step.value);
    }
    if (!this.#isScheduled && !this.#feed()) this.#schedule((resume) => clock.soon(resume));
    this.request();
  }
}
