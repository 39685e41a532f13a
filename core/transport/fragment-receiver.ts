/**
 * Receives the fragments from one remote: reassembles messages, counts drops, and sends acknowledgements at the end of
 * the event loop turn.
 *
 * Invariant: a timer runs only while a message is incomplete.
 */

import { ChurnSet } from '../base/churn.ts';
import { REASSEMBLY_IDLE_MS } from '../base/limits.ts';
import type { Clock, Timer } from '../base/ports.ts';
import type { Fragment, FragmentAck } from '../wire/frame.ts';
import { countDropped, countRefused } from './counters.ts';
import type { EndpointCounters } from './interface.ts';
import { type Budget, Reassembly } from './reassembly.ts';

const NO_ACKS: readonly FragmentAck[] = [];

export class FragmentReceiver {
  readonly #clock: Clock;
  readonly #counters: EndpointCounters;
  readonly #reassembly: Reassembly;
  readonly #unacknowledged = new ChurnSet<number>();
  readonly #isWanted: (first: Fragment) => boolean;
  #idleTimer: Timer | null = null;
  #progressAt: number | null = null;

  constructor(options: {
    clock: Clock;
    counters: EndpointCounters;
    budget: Budget;
    /** Called with the first fragment of an incomplete message. */
    isWanted: (first: Fragment) => boolean;
  }) {
    this.#clock = options.clock;
    this.#counters = options.counters;
    this.#isWanted = options.isWanted;
    this.#reassembly = new Reassembly(options.budget);
  }

  /** When the last fragment of an incomplete message arrived. Null if no message is incomplete. */
  get progressAt(): number | null {
    return this.#reassembly.count === 0 ? null : this.#progressAt;
  }

  /** Returns the message that this fragment completes, or null. */
  receive(fragment: Fragment): Uint8Array | null {
    const now = this.#clock.now();
    const result = this.#reassembly.receive(fragment, now);
    if (result.type === 'refused') {
      countRefused(this.#counters, 'fragment');
      return null;
    }
    if (result.type === 'full') {
      // The fragment is not acknowledged, so the sender retransmits it. By then there may be space.
      countDropped(this.#counters, 'reassembly-full');
      return null;
    }
    this.#unacknowledged.add(fragment.id);
    if (result.type === 'kept' && result.isFirst === true && !this.#isWanted(fragment)) {
      this.#reassembly.refuse(fragment);
      return null;
    }
    this.#progressAt = now;
    this.#watchIdle();
    return result.type === 'whole' ? result.message : null;
  }

  #watchIdle(): void {
    if (this.#idleTimer !== null || this.#reassembly.count === 0) return;
    this.#idleTimer = this.#clock.after(REASSEMBLY_IDLE_MS, () => {
      this.#idleTimer = null;
      const dropped = this.#reassembly.expire(this.#clock.now());
      if (dropped > 0) countDropped(this.#counters, 'reassembly-idle', dropped);
      this.#watchIdle();
    });
  }

  get hasPendingAcks(): boolean {
    return this.#unacknowledged.size > 0;
  }

  /** Returns the acknowledgements that are due, each only once. */
  takeAcknowledgements(): readonly FragmentAck[] {
    if (this.#unacknowledged.size === 0) return NO_ACKS;
    const acks = Array.from(this.#unacknowledged, (id) => this.#reassembly.acknowledgement(id));
    this.#unacknowledged.clear();
    return acks.filter((ack) => ack !== null);
  }

  close(): void {
    this.#idleTimer?.cancel();
    this.#reassembly.clear();
  }
}
