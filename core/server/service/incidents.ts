/**
 * What a leader saw go wrong with locks: leases that ran out while another client waited, and writes that came with a
 * token that was out of date. People look at them, so each tells both clients by name. Only the newest are kept, in
 * memory.
 */

import type { Clock } from '../../base/ports.ts';
import type { Command, Effects, Fence, Grant, Holder, Operation } from '../../state-machine/commands.ts';
import type { Machine } from '../../state-machine/machine.ts';
import type { LockIncident } from '../../wire/client-messages.ts';
import type { ClientNames } from './client-names.ts';

const KEPT_MAX = 100;
/** How many tokens that were taken away are remembered with their holders. */
const FORMER_MAX = 1_000;

/** The client that was late, or that holds the lock. Its name may come only after the incident. */
interface Party {
  readonly token: number;
  readonly holder: Holder;
  readonly client: string | null;
}

interface Kept extends Pick<LockIncident, 'number' | 'type' | 'lock'> {
  readonly late: Party;
  readonly current: Party | null;
  readonly at: number;
}

export interface IncidentsOptions {
  readonly machine: () => Machine;
  readonly names: ClientNames;
  readonly clock: Clock;
}

/** The fence under which a client wants to write; null if it gave none. */
function fenceOf(operation: Operation): Fence | null {
  if (operation.type === 'once') return fenceOf(operation.operation);
  return 'fence' in operation ? operation.fence : null;
}

export class Incidents {
  readonly #options: IncidentsOptions;
  #kept: Kept[] = [];
  #next = 1;
  readonly #former = new Map<number, Party>();

  constructor(options: IncidentsOptions) {
    this.#options = options;
  }

  /** Those after incident `since`, the oldest first. A number that this server has not given yet is from before its start. */
  since(since: number): LockIncident[] {
    const { clock } = this.#options;
    const now = clock.now();
    const from = since >= this.#next ? 0 : since;
    return this.#kept
      .filter(({ number }) => number > from)
      .map(({ number, type, lock, late, current, at }) => ({
        number,
        type,
        lock,
        ...this.#told(late),
        msAgo: now - at,
        current: current === null ? null : this.#told(current),
      }));
  }

  #told({ token, holder, client }: Party): { readonly token: number; readonly client?: string } {
    const name = client ?? this.#options.names.of(holder);
    return name === null ? { token } : { token, client: name };
  }

  /** Call this before the names forget the clients that have left. */
  applied(command: Command, { ended, refusedLate }: Effects): void {
    for (const { session, owner, token, lock, cause } of ended) {
      if (cause === 'released') continue;
      const late = this.#party({ session, owner, token });
      this.#remember(late);
      if (cause === 'expired') this.#add('lease-expired', lock, late);
    }
    if (!refusedLate || command.type !== 'request') return;
    const fence = fenceOf(command.operation);
    if (fence === null) return;
    const { lock, token } = fence;
    // If the holder is no longer known, it is most likely the one that writes.
    const writer = { session: command.session, owner: 0, token };
    this.#add('write-refused', lock, this.#former.get(token) ?? this.#party(writer));
  }

  #party({ session, owner, token }: Pick<Grant, 'session' | 'owner' | 'token'>): Party {
    const holder = { session, owner };
    return { token, holder, client: this.#options.names.of(holder) };
  }

  #remember(party: Party): void {
    if (this.#former.size >= FORMER_MAX) this.#former.delete(this.#former.keys().next().value as number);
    this.#former.set(party.token, party);
  }

  #add(type: LockIncident['type'], lock: string, late: Party): void {
    const { machine, clock } = this.#options;
    const [grant] = machine().grants(lock);
    const current = grant === undefined ? null : this.#party(grant);
    const incident = { number: this.#next++, type, lock, late, current, at: clock.now() };
    this.#kept = [...this.#kept, incident].slice(-KEPT_MAX);
  }
}
