/**
 * Tracks the lease acquires in flight at one gateway. An acquire whose client has disconnected may still be creating
 * the lease. A release must wait for it, or the lease would reappear afterwards.
 */

interface Acquire {
  readonly isDisconnected: () => boolean;
  readonly result: Promise<unknown>;
}

export class LeaseAcquires {
  readonly #inFlight = new Map<string, Set<Acquire>>();

  async track<T>(lease: string, isDisconnected: () => boolean, result: Promise<T>): Promise<T> {
    const acquire = { isDisconnected, result };
    const acquires = this.#inFlight.get(lease) ?? new Set();
    this.#inFlight.set(lease, acquires.add(acquire));
    try {
      return await result;
    } finally {
      acquires.delete(acquire);
      if (acquires.size === 0) this.#inFlight.delete(lease);
    }
  }

  /** Resolves when all acquires of disconnected clients have finished. */
  async waitForAbandoned(lease: string): Promise<void> {
    const abandonedAcquires = [...(this.#inFlight.get(lease) ?? [])].filter(({ isDisconnected }) =>
      isDisconnected(),
    );
    await Promise.allSettled(abandonedAcquires.map(({ result }) => result));
  }
}
