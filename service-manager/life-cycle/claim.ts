/**
 * Gives a lock to one particular waiter, although the lock's queue is FIFO.
 *
 * 1. That waiter queues like any other. It also holds a claim: a second lock, in the same session.
 * 2. A standby that sees a new claim rejoins the queue at its end.
 * 3. The holder resigns when the first waiter has the claim, so the lock moves once.
 *
 * Invariant: a claim only causes an ordinary release, so it cannot cause two holders. A candidate that ignores it only
 * keeps the lock from moving.
 */

import { NAME_BYTES_MAX } from '../../core/base/limits.ts';
import type { Client, LockInfo } from '../../core/index.ts';
import type { Site, Term } from './resource.ts';
import { pollOnTicks, readLock } from './ticks.ts';
import { IDLE_POLL_MS } from './timeouts.ts';

/** A lock that goes with the lock `name`. Long names may share one, so its holders must not exclude each other. */
export const companionLock = (name: string, purpose: string): string =>
  `${name.slice(0, NAME_BYTES_MAX - purpose.length - 1)}.${purpose}`;

export interface ClaimKind {
  /** Also the suffix of the claim's lock. */
  readonly reason: 'preferred' | 'maintenance';
  /** How often the holder looks for a claim. */
  readonly pollMs: number;
  /** What the holder says when it resigns. */
  readonly notice: string;
}

/** The claim of a dead client stays listed until its session expires, and does not count. */
export async function readClaims(
  client: Client,
  name: string,
  reason: ClaimKind['reason'] | 'rescue' | 'stoppable' | 'standbys',
): Promise<LockInfo['grants']> {
  const grants = (await readLock(client, companionLock(name, reason)))?.grants ?? [];
  return grants.filter(({ remainingMs }) => remainingMs > 0);
}

/** The unexpired claim of the first waiter that has one, with that waiter's position in the queue. */
export async function findClaim(
  client: Client,
  name: string,
  { reason }: ClaimKind,
): Promise<{ token: number; position: number } | null> {
  const claims = await readClaims(client, name, reason);
  if (claims.length === 0) return null;
  const waiters = (await client.locks.find(name))?.waiters ?? [];
  for (const [position, { session }] of waiters.entries()) {
    const claim = claims.find((grant) => grant.session === session);
    if (claim !== undefined) return { token: claim.token, position };
  }
  return null;
}

/** How a candidate honours the claims of one kind. */
export class Claim {
  readonly #site: Site;
  readonly #kind: ClaimKind;
  /** The fencing token of the last claim for which this standby has moved back. */
  #honoured = 0;

  constructor(site: Site, kind: ClaimKind) {
    this.#site = site;
    this.#kind = kind;
  }

  /** `beforePoll` shares the poll's timer. */
  watchAsWaiter(
    signal: AbortSignal,
    stepBack: () => void,
    beforePoll = () => {},
    intervalMs = () => IDLE_POLL_MS,
  ): Promise<void> {
    const { client, name } = this.#site;
    return pollOnTicks(this.#site, intervalMs, signal, async () => {
      beforePoll();
      if (signal.aborted) return;
      const claim = await findClaim(client, name, this.#kind);
      if (claim === null || claim.position === 0 || claim.token === this.#honoured || signal.aborted) return;
      this.#honoured = claim.token;
      stepBack();
    });
  }

  watchAsHolder(term: Term, signal: AbortSignal, mayYield: () => boolean): Promise<void> {
    const { client, name } = this.#site;
    return pollOnTicks(this.#site, this.#kind.pollMs, signal, async () => {
      if (!mayYield() || (await findClaim(client, name, this.#kind))?.position !== 0) return;
      if (signal.aborted || !mayYield()) return;
      this.#site.notice(this.#kind.notice);
      term.end({ reason: this.#kind.reason });
    });
  }
}
