/**
 * Announces the client's name to the leader, so that operators can see who holds or waits for a lock.
 *
 * Names live only in the leader's memory. The client announces its name with the first acquire or audited operation in a
 * session, and again to each new leader. No API call waits for an announcement or fails with it.
 */

import { toClientName } from '../../base/client-name.ts';
import { UsageError } from '../../base/errors.ts';
import { NAMES_PER_MESSAGE_MAX, REQUEST_TIMEOUT_MS } from '../../base/limits.ts';
import type { Timer } from '../../base/ports.ts';
import type { ClientName } from '../../wire/client-messages.ts';
import type { Channel } from '../request/channel.ts';

/** A new leader is busy, so clients spread their announcements over this period. */
const REANNOUNCE_SPREAD_MS = 500;
/** The maximum number of leases remembered as announced to the current leader. */
const LEASES_MAX = 10_000;

/** Throws if `name` is set and is not a string. */
export function checkClientName(name: string | undefined, label: string, action: string): void {
  if (name === undefined || typeof name === 'string') return;
  throw new UsageError(`${action}: ${label} is ${String(name)}, not a string`);
}

export class NameAnnouncer {
  readonly #channel: Channel;
  readonly #name: string | null;
  /** The sessions in which this client acquires locks, each with the owners that have their own names. */
  readonly #sessions = new Map<number, Map<number, string>>();
  /** The sessions of the leases that were announced to the current leader. */
  readonly #announcedLeases = new Set<number>();
  #reannounceTimer: Timer | null = null;

  /** `name` is null if the client has none. */
  constructor(channel: Channel, name: string | null) {
    this.#channel = channel;
    this.#name = name;
    channel.onLeaderChange = () => this.#announceAgain();
  }

  /** Call this after sending an acquire, and before an audited operation. `holder` overrides the name for this owner. */
  onAcquire(session: number, owner: number, holder: string | undefined): void {
    const name = toClientName(holder ?? '');
    if (name === null && this.#name === null) return;
    const names: ClientName[] = [];
    let owners = this.#sessions.get(session);
    if (owners === undefined) {
      owners = new Map();
      this.#sessions.set(session, owners);
      if (this.#name !== null) names.push({ owner: 0, name: this.#name });
    }
    if (name !== null) {
      owners.set(owner, name);
      names.push({ owner, name });
    }
    this.#announce(session, names);
  }

  /** This owner no longer holds its lock, nor waits for it. */
  removeOwner(owner: number): void {
    for (const owners of this.#sessions.values()) owners.delete(owner);
  }

  onSessionEnd(session: number): void {
    this.#sessions.delete(session);
  }

  /** Call this when acquiring or renewing a lease. `session` is the lease's own session. */
  onLease(session: number, holder: string | undefined): void {
    const name = toClientName(holder ?? '') ?? this.#name;
    if (name === null || this.#announcedLeases.has(session)) return;
    if (this.#announcedLeases.size >= LEASES_MAX) this.#announcedLeases.clear();
    this.#announcedLeases.add(session);
    this.#announce(session, [{ owner: 0, name }]);
  }

  close(): void {
    this.#reannounceTimer?.cancel();
  }

  #announceAgain(): void {
    this.#announcedLeases.clear();
    this.#reannounceTimer?.cancel();
    if (this.#sessions.size === 0) return;
    const { clock, entropy } = this.#channel;
    this.#reannounceTimer = clock.after(entropy.fraction() * REANNOUNCE_SPREAD_MS, () => {
      for (const [session, owners] of this.#sessions) {
        const own = this.#name === null ? [] : [{ owner: 0, name: this.#name }];
        const all = [...own, ...Array.from(owners, ([owner, name]) => ({ owner, name }))];
        for (let from = 0; from < all.length; from += NAMES_PER_MESSAGE_MAX)
          this.#announce(session, all.slice(from, from + NAMES_PER_MESSAGE_MAX));
      }
    });
  }

  #announce(session: number, names: readonly ClientName[]): void {
    if (names.length === 0 || this.#channel.closed) return;
    const exchange = this.#channel.start({
      body: { type: 'introduce', names },
      session,
      timeoutMs: REQUEST_TIMEOUT_MS,
    });
    void exchange.outcome.then((outcome) => {
      // The same server may lead after an outage. The owners' names are too many to repeat under overload.
      const own = names.filter(({ owner }) => owner === 0);
      if (outcome.type === 'timed-out' && this.#sessions.has(session)) this.#announce(session, own);
    });
  }
}
