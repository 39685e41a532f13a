/**
 * The replicated session table. It ensures that each request is executed at most once (see requests.ts).
 *
 * Invariants:
 * - Session ids come from one counter and are never reused.
 * - At the limit, new sessions are rejected. Existing ones are never evicted.
 */

import { assert } from '../base/assert.ts';
import { COUNTER_MAX, LEASES_MAX, SESSIONS_MAX } from '../base/limits.ts';
import type { Listing } from '../base/steps.ts';
import type { OperationResult, RequestNumber, RequestState, SessionProfile } from './commands.ts';
import type { SessionImage } from './image.ts';
import { RequestTable } from './request-table.ts';
import { RequestWindow } from './request-window.ts';
import type { RequestDeduplicator } from './requests.ts';

interface SessionRecord {
  readonly session: number;
  readonly nonce: string;
  readonly profile: SessionProfile;
  readonly requests: RequestDeduplicator;
}

export function isLease(profile: SessionProfile | null): boolean {
  return profile === 'lease' || profile === 'named-lease';
}

export class Sessions {
  #next = 1;
  #namedLeases = 0;
  /** Iterates in id order, because ids only increase. */
  readonly #sessions = new Map<number, SessionRecord>();
  readonly #byNonce = new Map<string, number>();

  get next(): number {
    return this.#next;
  }

  get size(): number {
    return this.#sessions.size;
  }

  /** How many of the sessions count against LEASES_MAX. */
  get namedLeases(): number {
    return this.#namedLeases;
  }

  /** Allocates an id. Sessions and client ids share the counter. */
  allocateId(): number {
    assert(this.#next < COUNTER_MAX, 'session counter exhausted');
    return this.#next++;
  }

  /** The name of the lease that the session represents, or null. */
  leaseName(session: number): string | null {
    const record = this.#sessions.get(session);
    return record !== undefined && isLease(record.profile) ? record.nonce : null;
  }

  has(session: number): boolean {
    return this.#sessions.has(session);
  }

  ids(): IterableIterator<number> {
    return this.#sessions.keys();
  }

  openedBy(nonce: string): number | null {
    return this.#byNonce.get(nonce) ?? null;
  }

  /** Opens a session and returns its number. Returns null at the limit. */
  open(nonce: string, profile: SessionProfile, hasTable: boolean): number | null {
    assert(!this.#byNonce.has(nonce), () => `a session with nonce ${nonce} is already open`);
    const remaining =
      profile === 'named-lease'
        ? LEASES_MAX - this.#namedLeases
        : SESSIONS_MAX - this.size + this.#namedLeases;
    if (remaining <= 0) return null;
    const session = this.allocateId();
    const requests = hasTable ? new RequestTable() : new RequestWindow();
    this.#insert({ session, nonce, profile, requests });
    return session;
  }

  #insert(record: SessionRecord): void {
    this.#sessions.set(record.session, record);
    this.#byNonce.set(record.nonce, record.session);
    if (record.profile === 'named-lease') this.#namedLeases++;
  }

  end(session: number): void {
    const record = this.#sessions.get(session);
    assert(record !== undefined, () => `session ended twice: ${session}`);
    this.#sessions.delete(session);
    this.#byNonce.delete(record.nonce);
    if (record.profile === 'named-lease') this.#namedLeases--;
  }

  requestState(session: number, request: RequestNumber): RequestState {
    return this.#sessions.get(session)?.requests.state(request) ?? { type: 'no-session' };
  }

  /** Records a new request as pending, and discards the results that the client has acknowledged. */
  begin(session: number, request: RequestNumber): void {
    const record = this.#sessions.get(session);
    assert(record !== undefined, () => `request in unknown session ${session}`);
    record.requests.begin(request);
  }

  /** Caches the result of a pending request. Does nothing if the session has ended. */
  settle(session: number, sequence: number, answer: OperationResult): void {
    this.#sessions.get(session)?.requests.settle(sequence, answer);
  }

  /** Whether the session has a table of open requests. */
  hasTable(session: number): boolean {
    return this.#sessions.get(session)?.requests instanceof RequestTable;
  }

  profile(session: number): SessionProfile | null {
    return this.#sessions.get(session)?.profile ?? null;
  }

  get(session: number): SessionImage | null {
    const record = this.#sessions.get(session);
    return record === undefined ? null : toImage(record);
  }

  /** Valid until the next change. */
  image(): Listing<SessionImage> {
    return { length: this.#sessions.size, [Symbol.iterator]: () => this.#images() };
  }

  *#images(): Generator<SessionImage> {
    for (const record of this.#sessions.values()) yield toImage(record);
  }

  load(next: number, sessions: readonly SessionImage[]): void {
    this.#next = next;
    for (const { session, nonce, profile, answeredBelow, requests: stored } of sessions) {
      const requests =
        answeredBelow === null ? new RequestTable(stored) : new RequestWindow(answeredBelow, stored);
      this.#insert({ session, nonce, profile, requests });
    }
  }
}

function toImage({ session, nonce, profile, requests }: SessionRecord): SessionImage {
  return { session, nonce, profile, ...requests.image() };
}
