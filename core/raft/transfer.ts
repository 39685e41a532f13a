/**
 * Leadership transfer (dissertation §3.10). The leader numbers its TimeoutNow requests. A vote request that carries
 * such a number may depose a live leader.
 *
 * Heartbeats report up to which number transfers were aborted, so a delayed or duplicated request deposes no leader.
 */

/** A transfer to a server that an operator named has a multiple of this as its number, so the numbers have gaps. */
const NAMED_STEP = 64;

export function isNamedTransfer(number: number): boolean {
  return number > 0 && number % NAMED_STEP === 0;
}

export interface TransferOptions {
  readonly atOnce: boolean;
  /** True if an operator named the target. */
  readonly isNamed?: boolean;
}

interface Transfer {
  readonly node: string;
  readonly number: number;
  /** When the leader aborts the transfer. */
  readonly deadline: number;
  /** If true, the target campaigns before it has the whole log. A leader uses this when it cannot commit. */
  readonly atOnce: boolean;
  sent: boolean;
}

export class Transfers {
  /** The transfer in progress on this leader. */
  current: Transfer | null = null;
  #lastNumber = 0;
  #abortedUpTo = 0;
  #requestedNumber = 0;

  /** The current leader's transfers up to this number were aborted. */
  get abortedUpTo(): number {
    return this.#abortedUpTo;
  }

  begin(transfer: Pick<Transfer, 'node' | 'deadline' | 'atOnce'>, isNamed = false): void {
    do this.#lastNumber += 1;
    while (isNamedTransfer(this.#lastNumber) !== isNamed);
    this.current = { ...transfer, number: this.#lastNumber, sent: false };
  }

  cancel(): void {
    this.current = null;
    this.#abortedUpTo = this.#lastNumber;
  }

  /** Resets the leader's state when this server steps down. */
  end(): void {
    this.current = null;
    this.#abortedUpTo = 0;
  }

  /** Records the aborted transfers from a heartbeat. Heartbeats may arrive out of order. */
  recordAborted(abortedUpTo: number): void {
    this.#abortedUpTo = Math.max(this.#abortedUpTo, abortedUpTo);
  }

  /** Records the leader's TimeoutNow request. */
  request(number: number): void {
    this.#requestedNumber = number;
  }

  /** Returns and clears the leader's request; 0 if there is none or it was aborted. */
  take(): number {
    const requested = this.#requestedNumber;
    this.#requestedNumber = 0;
    return this.isActive(requested) ? requested : 0;
  }

  /** Resets the state for a new term. */
  forget(): void {
    this.#abortedUpTo = 0;
    this.#requestedNumber = 0;
  }

  /** Whether the request with this number may still be active. 0 means no request. */
  isActive(number: number): boolean {
    return number > this.#abortedUpTo;
  }
}
