/** Admits new idempotency keys and client ids, so that no sender takes the room of the others. */

import type { Reason } from '../../base/codes.ts';
import {
  CLIENT_ID_KEPT_MS,
  CLIENT_ID_SALT_DIGITS,
  CLIENT_IDS_MAX,
  FIRST_ANSWER_KEPT_MS,
  FIRST_ANSWERS_BYTES_MAX,
} from '../../base/limits.ts';
import type { Clock } from '../../base/ports.ts';
import type { Operation } from '../../state-machine/commands.ts';
import { sizeFor } from '../../state-machine/idempotency-table.ts';
import type { Machine } from '../../state-machine/machine.ts';
import { FairShares } from './fair-shares.ts';

export class Quotas {
  readonly #keys = new FairShares(FIRST_ANSWERS_BYTES_MAX, FIRST_ANSWER_KEPT_MS);
  readonly #ids = new FairShares(CLIENT_IDS_MAX, CLIENT_ID_KEPT_MS);
  readonly #machine: () => Machine;
  readonly #clock: Clock;

  constructor(machine: () => Machine, clock: Clock) {
    this.#machine = machine;
    this.#clock = clock;
  }

  /** Returns why the sender has no room for this request, or null. A retry of a known key needs no room. */
  refusal(session: number, operation: Operation): Reason | null {
    const claim = this.#claimOf(session, operation);
    return claim === null || claim.shares.admits(claim.sender, claim.used, this.#clock.now())
      ? null
      : claim.reason;
  }

  /** The request is in the log. */
  charge(session: number, operation: Operation): void {
    const claim = this.#claimOf(session, operation);
    claim?.shares.charge(claim.sender, claim.amount, this.#clock.now());
  }

  stopServing(): void {
    this.#keys.clear();
    this.#ids.clear();
  }

  #claimOf(session: number, operation: Operation): Claim | null {
    if (operation.type === 'new-client-id') {
      const named = Math.floor(operation.sender / 10 ** CLIENT_ID_SALT_DIGITS);
      const sender = named === 0 ? `session ${session}` : String(named);
      return {
        shares: this.#ids,
        sender,
        used: this.#machine().clientIds.size,
        amount: 1,
        reason: 'too-many-client-ids',
      };
    }
    if (operation.type !== 'once' || typeof operation.key !== 'string') return null;
    const { firstAnswers } = this.#machine();
    if (firstAnswers.digestOf(operation.key) !== null) return null;
    return {
      shares: this.#keys,
      sender: operation.digest === '' ? `session ${session}` : operation.digest,
      used: firstAnswers.bytes,
      amount: sizeFor(operation.key, operation.operation),
      reason: 'too-many-idempotency-keys',
    };
  }
}

interface Claim {
  readonly shares: FairShares;
  readonly sender: string;
  readonly used: number;
  readonly amount: number;
  readonly reason: Reason;
}
