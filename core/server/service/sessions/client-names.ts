/**
 * The display names that clients have sent to this leader. They appear only in lock listings and audit lines, so
 * they are not replicated: a client resends its name to each new leader.
 */

import { ChurnMap } from '../../../base/churn.ts';
import { CLIENT_NAMES_MAX } from '../../../base/limits.ts';
import type { Effects, Holder } from '../../../state-machine/commands.ts';
import type { ClientName } from '../../../wire/client-messages.ts';

const keyOf = ({ session, owner }: Holder): string => `${session} ${owner}`;

export class ClientNames {
  /** Names by session and owner. Owner 0 holds the session's default name. */
  readonly #sessions = new ChurnMap<number, Map<number, string>>();
  #size = 0;

  /** Returns how many names were dropped because the table is full. */
  introduce(session: number, names: readonly ClientName[]): number {
    let dropped = 0;
    for (const { owner, name } of names) {
      const sessionNames = this.#sessions.get(session) ?? new Map<number, string>();
      if (sessionNames.has(owner)) sessionNames.set(owner, name);
      else if (this.#size < CLIENT_NAMES_MAX) {
        this.#size++;
        this.#sessions.set(session, sessionNames.set(owner, name));
      } else dropped++;
    }
    return dropped;
  }

  of({ session, owner }: Holder): string | null {
    const names = this.#sessions.get(session);
    return names?.get(owner) ?? names?.get(0) ?? null;
  }

  /** Removes the names of clients that no longer hold or wait for a lock. */
  applied({ ended, dequeued, granted, endedSessions }: Effects): void {
    if (this.#size === 0) return;
    for (const holder of ended) this.#forget(holder);
    const namedWaiters = dequeued.filter(
      ({ session, owner }) => this.#sessions.get(session)?.has(owner) === true,
    );
    if (namedWaiters.length > 0) {
      const holders = new Set(granted.map(keyOf));
      for (const waiter of namedWaiters) if (!holders.has(keyOf(waiter))) this.#forget(waiter);
    }
    for (const session of endedSessions) this.#end(session);
  }

  /** Removes the sessions that ended under another leader. */
  retain(isOpen: (session: number) => boolean): void {
    for (const session of [...this.#sessions.keys()]) if (!isOpen(session)) this.#end(session);
  }

  #forget({ session, owner }: Holder): void {
    if (this.#sessions.get(session)?.delete(owner) === true) this.#size--;
  }

  #end(session: number): void {
    this.#size -= this.#sessions.get(session)?.size ?? 0;
    this.#sessions.delete(session);
  }
}
