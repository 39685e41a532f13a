/**
 * How candidates honour `bramble move`. That command holds the lock NAME.move, with an ephemeral key that names the
 * holder's fencing token and the session of the standby that should follow it. The holder resigns, and each standby
 * ahead of that session passes its grant on, so standbys need not poll for a request. A holder whose service has
 * failed names its successor in the same way.
 *
 * Invariant: like a claim, a request only causes ordinary releases.
 */

import { ELECTIONS_PREFIX, parseValue } from '../../core/client/recipes/layout.ts';
import type { KvEntry, LockHandle } from '../../core/index.ts';
import { recordKey } from '../records/life-cycles.ts';
import { companionLock } from './claim.ts';
import { tolerate } from './errors.ts';
import type { State } from './machine.ts';
import type { Participant, Site, Term } from './resource.ts';
import { pollOnTicks, readLock } from './ticks.ts';
import { MOVE_POLL_MS, SUCCESSOR_TTL_MS } from './timeouts.ts';

export interface MoveRequest {
  readonly from: number;
  readonly session: number;
  /** The holder also resigns if its final save fails. */
  readonly isForced?: true | undefined;
}

export const moveLock = (name: string): string => companionLock(name, 'move');
export const moveKey = (name: string): string => `${ELECTIONS_PREFIX}${name}@move`;

export async function requestSuccessor(
  { client, name }: Pick<Site, 'client' | 'name'>,
  lock: LockHandle,
  session: number,
): Promise<void> {
  const request: MoveRequest = { from: lock.token, session };
  await client.kv.put(recordKey(name, 'successor'), JSON.stringify(request), {
    lock,
    ttlMs: SUCCESSOR_TTL_MS,
  });
}

type StoredRequest = MoveRequest & { readonly revision: number };

function parseRequest(entry: KvEntry | null): StoredRequest | null {
  const request = entry && parseValue<MoveRequest>(entry, { from: 'number', session: 'number' });
  return entry && request && { ...request, revision: entry.revision };
}

export class MoveRequests implements Participant {
  readonly #site: Site;
  #term: Term | null = null;
  #holding = new AbortController();
  /** A request whose final save has failed does not stop the service again. */
  #honouredRevision = 0;

  constructor(site: Site) {
    this.#site = site;
  }

  async prepare(term: Term): Promise<void> {
    this.#term = term;
  }

  /** Resolves to whether a request names another node that is in the queue. If not, a successor's key has served. */
  async isForAnother(lock: LockHandle, signal: AbortSignal): Promise<boolean> {
    const { client, name } = this.#site;
    const key = recordKey(name, 'successor');
    const [move, successor] = await Promise.all([this.#read(), client.kv.get(key).then(parseRequest)]);
    // If the target of a move has failed, its own request is the later one.
    const request = (successor?.from ?? 0) > (move?.from ?? 0) ? successor : move;
    if (request !== null && (await this.#isWaiting(request))) return true;
    if (successor !== null && !signal.aborted) client.kv.delete(key, { lock }).catch(tolerate(this.#site));
    return false;
  }

  onChange({ name }: State): void {
    this.#holding.abort();
    if (name !== 'holding') return;
    this.#holding = new AbortController();
    const { signal } = this.#holding;
    const { lock, end } = this.#term as Term;
    void pollOnTicks(this.#site, MOVE_POLL_MS, signal, async () => {
      const request = await this.#read();
      if (request?.from !== lock.token || request.revision === this.#honouredRevision) return;
      if (!(await this.#isWaiting(request)) || signal.aborted) return;
      this.#honouredRevision = request.revision;
      this.#site.notice('Handing over, as bramble move has requested.');
      end({ reason: request.isForced === true ? 'forced' : 'moved' });
    });
  }

  /** Unlike a read of the key, a lock listing lets a cluster idle. */
  async #read(): Promise<StoredRequest | null> {
    const { client, name } = this.#site;
    return (await readLock(client, moveLock(name))) && parseRequest(await client.kv.get(moveKey(name)));
  }

  async #isWaiting(request: MoveRequest): Promise<boolean> {
    const lock = await this.#site.client.locks.find(this.#site.name);
    return lock?.waiters.some(({ session }) => session === request.session) === true;
  }
}
