/** Per-sender quotas for idempotency keys and client ids, so that one sender cannot fill either table. */

import type { Reason } from '../../../base/codes.ts';
import {
  CACHED_RESULT_TTL_MS,
  CLIENT_ID_KEPT_MS,
  CLIENT_ID_SALT_DIGITS,
  CLIENT_IDS_MAX,
  IDEMPOTENCY_TABLE_BYTES_MAX,
} from '../../../base/limits.ts';
import type { Operation } from '../../../state-machine/commands.ts';
import { estimateResultBytes } from '../../../state-machine/idempotency-table.ts';
import type { PauseAwareTime } from '../../pause-aware-clock.ts';
import type { ReplicatedState } from '../../replica/interface.ts';
import { FairShares } from './fair-shares.ts';

export class Quotas {
  readonly #idempotencyKeyShares = new FairShares(IDEMPOTENCY_TABLE_BYTES_MAX, CACHED_RESULT_TTL_MS);
  readonly #clientIdShares = new FairShares(CLIENT_IDS_MAX, CLIENT_ID_KEPT_MS);
  readonly #replica: Pick<ReplicatedState, 'machine'>;
  readonly #clock: PauseAwareTime;

  constructor(replica: Pick<ReplicatedState, 'machine'>, clock: PauseAwareTime) {
    this.#replica = replica;
    this.#clock = clock;
  }

  /** Returns the reason if the request exceeds its sender's quota, else null. A retry with a known key is free. */
  refusal(session: number, operation: Operation): Reason | null {
    const charge = this.#chargeFor(session, operation);
    return charge === null || charge.shares.admits(charge.sender, charge.used, this.#clock.now())
      ? null
      : charge.reason;
  }

  /** Charges a proposed request to its sender. */
  charge(session: number, operation: Operation): void {
    const charge = this.#chargeFor(session, operation);
    charge?.shares.charge(charge.sender, charge.amount, this.#clock.now());
  }

  stopServing(): void {
    this.#idempotencyKeyShares.clear();
    this.#clientIdShares.clear();
  }

  #chargeFor(session: number, operation: Operation): QuotaCharge | null {
    if (operation.type === 'new-client-id') {
      const senderId = Math.floor(operation.sender / 10 ** CLIENT_ID_SALT_DIGITS);
      const sender = senderId === 0 ? `session ${session}` : String(senderId);
      return {
        shares: this.#clientIdShares,
        sender,
        used: this.#replica.machine.clientIds.size,
        amount: 1,
        reason: 'too-many-client-ids',
      };
    }
    if (operation.type !== 'once' || typeof operation.key !== 'string') return null;
    const { cachedResults } = this.#replica.machine;
    if (cachedResults.digestOf(operation.key) !== null) return null;
    return {
      shares: this.#idempotencyKeyShares,
      sender: operation.digest === '' ? `session ${session}` : operation.digest,
      used: cachedResults.bytes,
      amount: estimateResultBytes(operation.key, operation.operation),
      reason: 'too-many-idempotency-keys',
    };
  }
}

interface QuotaCharge {
  readonly shares: FairShares;
  readonly sender: string;
  readonly used: number;
  readonly amount: number;
  readonly reason: Reason;
}
