/**
 * Tells the servers what this client calls itself, so that people see by name who holds a lock and who waits.
 *
 * The servers keep names only in the leader's memory. So the client tells the leader with its first request for a lock
 * in a session, and tells each later leader again. No call of the program waits for that, and none fails with it: a
 * server of an earlier release knows no names and refuses them.
 */

import { clientNameOf } from '../../base/client-name.ts';
import { UsageError } from '../../base/errors.ts';
import { ANSWER_TIMEOUT_MS, NAMES_PER_MESSAGE_MAX } from '../../base/limits.ts';
import type { Timer } from '../../base/ports.ts';
import type { ClientName } from '../../wire/client-messages.ts';
import { adaptivePace } from '../request/backoff.ts';
import type { Channel } from '../request/channel.ts';

/** A new leader has much to do at first. So the clients introduce themselves spread over this time, in milliseconds. */
const AGAIN_WITHIN_MS = 500;
/** How many leases the client remembers that it has told the present leader about. */
const LEASES_MAX = 10_000;

/** Throws if `name` is given and is no text. */
export function checkClientName(name: string | undefined, what: string, action: string): void {
  if (name === undefined || typeof name === 'string') return;
  throw new UsageError(`${action}: ${what} is ${String(name)}, not text`);
}

export class Introductions {
  readonly #channel: Channel;
  readonly #name: string | null;
  /** The sessions in which this client asks for locks, each with its owners that have names of their own. */
  readonly #sessions = new Map<number, Map<number, string>>();
  /** The sessions of leases whose holders the present leader knows. */
  readonly #leases = new Set<number>();
  #isOlder = false;
  #again: Timer | null = null;

  /** `name` is null if the client has none. */
  constructor(channel: Channel, name: string | null) {
    this.#channel = channel;
    this.#name = name;
    channel.onLeader = () => this.#introduceAgain();
  }

  /** Call this when a request for a lock was sent. `holder`: a name for this owner alone. */
  asks(session: number, owner: number, holder: string | undefined): void {
    const name = clientNameOf(holder ?? '');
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
    this.#tell(session, names);
  }

  /** This owner no longer holds its lock, nor waits for it. */
  leaves(owner: number): void {
    for (const owners of this.#sessions.values()) owners.delete(owner);
  }

  ended(session: number): void {
    this.#sessions.delete(session);
  }

  /** Call this when the client asks for a lease or renews it. `session`: the one that stands for the lease. */
  leases(session: number, holder: string | undefined): void {
    const name = clientNameOf(holder ?? '') ?? this.#name;
    if (name === null || this.#leases.has(session)) return;
    if (this.#leases.size >= LEASES_MAX) this.#leases.clear();
    this.#leases.add(session);
    this.#tell(session, [{ owner: 0, name }]);
  }

  close(): void {
    this.#again?.cancel();
  }

  #introduceAgain(): void {
    this.#isOlder = false;
    this.#leases.clear();
    this.#again?.cancel();
    if (this.#sessions.size === 0) return;
    const { clock, entropy } = this.#channel;
    this.#again = clock.after(entropy.fraction() * AGAIN_WITHIN_MS, () => {
      for (const [session, owners] of this.#sessions) {
        const own = this.#name === null ? [] : [{ owner: 0, name: this.#name }];
        const all = [...own, ...Array.from(owners, ([owner, name]) => ({ owner, name }))];
        for (let from = 0; from < all.length; from += NAMES_PER_MESSAGE_MAX)
          this.#tell(session, all.slice(from, from + NAMES_PER_MESSAGE_MAX));
      }
    });
  }

  #tell(session: number, names: readonly ClientName[]): void {
    if (names.length === 0 || this.#isOlder || this.#channel.closed) return;
    const pace = adaptivePace(this.#channel.entropy);
    const exchange = this.#channel.start({
      body: { type: 'introduce', names },
      session,
      pace,
      timeoutMs: ANSWER_TIMEOUT_MS,
    });
    void exchange.outcome.then((outcome) => {
      if (outcome.type === 'refused' && outcome.reason === 'malformed') this.#isOlder = true;
    });
  }
}
