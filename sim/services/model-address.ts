/** An address in a model kernel, which removes it when its lifetime ends. The real `keepAddress` extends it. */

import type { Clock } from '../../core/base/ports.ts';
import { onAbort } from '../../service-manager/life-cycle/pause.ts';
import type { Lease, Resource, Term } from '../../service-manager/life-cycle/resource.ts';
import { type KernelAddress, keepAddress } from '../../service-manager/vip/lifetime.ts';

export const ADDRESS = '192.0.2.83';

/** It outlasts the node's processes. */
export class ModelKernel implements KernelAddress {
  removals = 0;
  readonly #clock: Clock;
  readonly #onExtended: () => void;
  #expiresAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, onExtended: () => void) {
    this.#clock = clock;
    this.#onExtended = onExtended;
  }

  get hasAddress(): boolean {
    return this.#clock.now() < this.#expiresAtMs;
  }

  async extend(seconds: number): Promise<undefined> {
    this.#expiresAtMs = this.#clock.now() + seconds * 1_000;
    this.#onExtended();
  }

  async remove(): Promise<void> {
    this.removals++;
    this.#expiresAtMs = Number.NEGATIVE_INFINITY;
  }

  announce(): void {}
}

export class ModelAddress implements Resource {
  readonly isConnected = true;
  readonly whileStopped = 'too';
  readonly #clock: Clock;
  readonly #kernel: ModelKernel;
  #done = new AbortController();
  #kept = Promise.resolve();

  constructor(clock: Clock, kernel: ModelKernel) {
    this.#clock = clock;
    this.#kernel = kernel;
  }

  rescue(term: Term<Lease>): Promise<void> {
    return this.start(term);
  }

  async start({ lock }: Term<Lease>): Promise<void> {
    const done = new AbortController();
    this.#done = done;
    // Node would retain a signal from `AbortSignal.any`, and with it the whole simulation, after the run.
    onAbort(lock.signal, done.signal, () => done.abort());
    this.#kept = keepAddress(this.#kernel, lock, done.signal, this.#clock);
  }

  stop(): Promise<void> {
    this.#done.abort();
    return this.#kept;
  }
}
