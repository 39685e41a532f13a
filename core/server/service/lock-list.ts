/** One page of the list of locks: who holds each and who waits, with the addresses and names that the leader knows. */

import { PAGE_BYTES_MAX } from '../../base/limits.ts';
import type { Clock } from '../../base/ports.ts';
import type { Grant, Holder, Waiter } from '../../state-machine/commands.ts';
import type { Machine } from '../../state-machine/machine.ts';
import type { ClientName, LockInfo, RequestBody, ResponseBody } from '../../wire/client-messages.ts';
import type { ClientNames } from './client-names.ts';
import type { LeaseTable } from './leases.ts';
import type { SessionMemory } from './session-memory.ts';

/** Limits of one page. */
const LOCKS_MAX = 100;
const ADDRESSES_MAX = 1_000;
const NAMES_MAX = 1_000;
/** Limits of one lock in a list. */
const HOLDERS_MAX = 10_000;
const WAITERS_MAX = 1_000;
/** The most bytes that a holder and a waiter take in a message. */
const HOLDER_BYTES_MAX = 45;
const WAITER_BYTES_MAX = 17;

type Asked = Extract<RequestBody, { type: 'lock-list' }>;
type Page = Extract<ResponseBody, { type: 'locks' }>;

export interface LockListOptions {
  readonly machine: Machine;
  readonly leases: LeaseTable;
  /** Whether the leader has acknowledged the release of a grant that the state still has. */
  readonly isReleased: (token: number) => boolean;
  readonly memory: SessionMemory;
  readonly names: ClientNames;
  readonly clock: Clock;
}

export function listLocks(options: LockListOptions, asked: Asked): Page {
  const { machine, leases, isReleased, clock } = options;
  const now = clock.now();
  const page = machine.locksAfter(asked.after, Math.min(asked.limit, LOCKS_MAX), isReleased);
  const details = new Details(options, asked);
  const locks: LockInfo[] = [];
  let sizeBytes = 0;
  for (const { lock, grants, waiters } of page.locks) {
    if (sizeBytes > PAGE_BYTES_MAX) return { type: 'locks', locks, more: true, ...details.found };
    const info = {
      lock,
      grants: grants.slice(0, HOLDERS_MAX).map((grant) => ({
        ...grant,
        remainingMs: (leases.get(grant.token)?.expiresAt ?? now) - now,
      })),
      // A queue may have thousands of waiters, too many for one message.
      waiters: waiters.slice(0, WAITERS_MAX),
    };
    sizeBytes += info.grants.length * HOLDER_BYTES_MAX + info.waiters.length * WAITER_BYTES_MAX;
    locks.push(info);
    details.add(info);
  }
  return { type: 'locks', locks, more: page.more, ...details.found };
}

/** What a client asks for beside the locks. Clients of earlier programs could not read more. */
class Details {
  readonly #options: LockListOptions;
  readonly #asked: Asked;
  readonly #addresses = new Map<number, string>();
  readonly #slots: { token: number; slots: number }[] = [];
  readonly #names: (ClientName & { session: number })[] = [];

  constructor(options: LockListOptions, asked: Asked) {
    this.#options = options;
    this.#asked = asked;
  }

  get found(): Pick<Page, 'addresses' | 'slots' | 'names'> {
    const addresses = Array.from(this.#addresses, ([session, address]) => ({ session, address }));
    return {
      ...(this.#asked.addresses === true ? { addresses } : {}),
      ...(this.#asked.slots === true ? { slots: this.#slots } : {}),
      ...(this.#asked.names === true ? { names: this.#names } : {}),
    };
  }

  add({ grants, waiters }: { readonly grants: readonly Grant[]; readonly waiters: readonly Waiter[] }): void {
    for (const { token, slots } of grants) if (slots !== undefined) this.#slots.push({ token, slots });
    for (const holder of grants) this.#addClient(holder);
    if (this.#asked.names === true) for (const waiter of waiters) this.#addClient(waiter);
  }

  #addClient({ session, owner }: Holder): void {
    const { memory, names } = this.#options;
    const address = memory.addressOf(session);
    if (address !== null && this.#addresses.size < ADDRESSES_MAX) this.#addresses.set(session, address);
    if (this.#asked.names !== true || this.#names.length >= NAMES_MAX) return;
    const name = names.of({ session, owner });
    if (name !== null) this.#names.push({ session, owner, name });
  }
}
