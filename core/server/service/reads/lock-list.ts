/** Builds one page of the lock listing: holders and waiters, with the addresses and names known to the leader. */

import { LISTED_WAITERS_MAX, PAGE_BYTES_MAX } from '../../../base/limits.ts';
import type { Grant, Holder, Waiter } from '../../../state-machine/commands.ts';
import type { Machine } from '../../../state-machine/machine.ts';
import type { ClientName, LockInfo, RequestBody, ResponseBody } from '../../../wire/client-messages.ts';
import type { PauseAwareTime } from '../../pause-aware-clock.ts';
import type { LeaseTable } from '../leases/lease-table.ts';
import type { DeferredReleases } from '../proposals/deferred-releases.ts';
import type { ClientNames } from '../sessions/client-names.ts';
import type { SessionMemory } from '../sessions/session-memory.ts';

/** The maximum numbers of locks, client addresses and client names on one page. */
const PAGE_LOCKS_MAX = 100;
const PAGE_ADDRESSES_MAX = 1_000;
const PAGE_NAMES_MAX = 1_000;
/** The maximum number of holders that are listed for one lock. */
const LISTED_HOLDERS_MAX = 10_000;
/** The maximum encoded size of a holder and of a waiter. */
const HOLDER_BYTES_MAX = 45;
const WAITER_BYTES_MAX = 17;

type LockListRequest = Extract<RequestBody, { type: 'lock-list' }>;
type Page = Extract<ResponseBody, { type: 'locks' }>;

export interface LockListOptions {
  readonly machine: Machine;
  readonly leases: LeaseTable;
  /** Grants whose deferred release is acknowledged are left out. */
  readonly deferredReleases: Pick<DeferredReleases, 'isAcknowledged'>;
  readonly memory: SessionMemory;
  readonly names: ClientNames;
  readonly clock: PauseAwareTime;
}

export function listLocks(options: LockListOptions, request: LockListRequest): Page {
  const { machine, leases, deferredReleases, clock } = options;
  const now = clock.now();
  const page = machine.locksAfter(request.after, Math.min(request.limit, PAGE_LOCKS_MAX), (token) =>
    deferredReleases.isAcknowledged(token),
  );
  const details = new PageDetails(options, request);
  const locks: LockInfo[] = [];
  let sizeBytes = 0;
  for (const { lock, grants, waiters } of page.locks) {
    if (sizeBytes > PAGE_BYTES_MAX) return { type: 'locks', locks, more: true, ...details.fields };
    const info = {
      lock,
      grants: grants.slice(0, LISTED_HOLDERS_MAX).map((grant) => ({
        ...grant,
        remainingMs: (leases.get(grant.token)?.expiresAt ?? now) - now,
      })),
      // A queue may have thousands of waiters, too many for one message.
      waiters: waiters.slice(0, LISTED_WAITERS_MAX),
    };
    sizeBytes += info.grants.length * HOLDER_BYTES_MAX + info.waiters.length * WAITER_BYTES_MAX;
    locks.push(info);
    details.add(info);
  }
  return { type: 'locks', locks, more: page.more, ...details.fields };
}

/** Optional fields of a page. They are sent only on request. */
class PageDetails {
  readonly #options: LockListOptions;
  readonly #request: LockListRequest;
  readonly #addresses = new Map<number, string>();
  readonly #slots: { token: number; slots: number }[] = [];
  readonly #names: (ClientName & { session: number })[] = [];

  constructor(options: LockListOptions, request: LockListRequest) {
    this.#options = options;
    this.#request = request;
  }

  get fields(): Pick<Page, 'addresses' | 'slots' | 'names'> {
    const addresses = Array.from(this.#addresses, ([session, address]) => ({ session, address }));
    return {
      ...(this.#request.addresses === true ? { addresses } : {}),
      ...(this.#request.slots === true ? { slots: this.#slots } : {}),
      ...(this.#request.names === true ? { names: this.#names } : {}),
    };
  }

  add({ grants, waiters }: { readonly grants: readonly Grant[]; readonly waiters: readonly Waiter[] }): void {
    for (const { token, slots } of grants) if (slots !== undefined) this.#slots.push({ token, slots });
    for (const holder of grants) this.#addClient(holder);
    if (this.#request.names === true) for (const waiter of waiters) this.#addClient(waiter);
  }

  #addClient({ session, owner }: Holder): void {
    const { memory, names } = this.#options;
    const address = memory.addressOf(session);
    if (address !== null && this.#addresses.size < PAGE_ADDRESSES_MAX) this.#addresses.set(session, address);
    if (this.#request.names !== true || this.#names.length >= PAGE_NAMES_MAX) return;
    const name = names.of({ session, owner });
    if (name !== null) this.#names.push({ session, owner, name });
  }
}
