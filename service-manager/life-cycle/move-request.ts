/**
 * How candidates honour `bramble move`. That command holds the lock NAME.move, with an ephemeral key that names the
 * holder's fencing token and the session of the standby that should follow it. The holder resigns, and each standby
 * ahead of that session passes its grant on, so standbys need not poll for a request.
 *
 * Invariant: like a claim, a request only causes ordinary releases.
 */

import { ELECTIONS_PREFIX, parseValue } from '../../core/client/recipes/layout.ts';
import { companionLock } from './claim.ts';
import type { State } from './machine.ts';
import { briefly, poll } from './pause.ts';
import type { Participant, Site, Term } from './resource.ts';

export const MOVE_POLL_MS = 2_000;

export interface MoveRequest {
  readonly from: number;
  readonly session: number;
}

export const moveLock = (name: string): string => companionLock(name, 'move');
export const moveKey = (name: string): string => `${ELECTIONS_PREFIX}${name}@move`;

export class MoveRequests implements Participant {
  readonly #site: Site;
  #term: Term | null = null;
  #holding = new AbortController();
  /** A request whose final save has failed does not stop the service again. */
  #honouredRevision = 0;

  constructor(site: Site) {
    this.#site = site;
  }

  async prepare(term: Term, signal: AbortSignal): Promise<void> {
    this.#term = term;
    const passOn = async (): Promise<void> => {
      if ((await this.#read()) !== null && !signal.aborted) term.end({ reason: 'deferred' });
    };
    await briefly(this.#site.client.clock, passOn());
  }

  onChange({ name }: State): void {
    this.#holding.abort();
    if (name !== 'holding') return;
    this.#holding = new AbortController();
    const [{ signal }, { lock, end }] = [this.#holding, this.#term as Term];
    void poll(this.#site.client.clock, MOVE_POLL_MS, signal, async () => {
      const request = await this.#read();
      if (request?.from !== lock.token || request.revision === this.#honouredRevision || signal.aborted)
        return;
      this.#honouredRevision = request.revision;
      this.#site.notice('Handing over, as bramble move has requested.');
      end({ reason: 'moved' });
    });
  }

  /** The request, if its standby is still in the queue. Unlike a read of the key, a lock listing lets a cluster idle. */
  async #read(): Promise<(MoveRequest & { readonly revision: number }) | null> {
    const { client, name } = this.#site;
    if ((await client.locks.find(moveLock(name))) === null) return null;
    const [entry, lock] = await Promise.all([client.kv.get(moveKey(name)), client.locks.find(name)]);
    const request = entry && parseValue<MoveRequest>(entry, { from: 'number', session: 'number' });
    const isWaiting = lock?.waiters.some(({ session }) => session === request?.session) === true;
    return entry && request && isWaiting ? { ...request, revision: entry.revision } : null;
  }
}
