/**
 * The leader's volatile session state: each session's last contact, its pending requests, and where to send their
 * responses. A new leader sets every session's last contact to the time when it started serving, until it has inherited
 * the true one.
 */

import { ChurnMap } from '../../../base/churn.ts';
import type { Remote } from '../../../transport/interface.ts';
import type { ActivityRecorder } from '../../replica/interface.ts';

/** A sequenced request that is in the log or in a lock's queue, and the client that sent it. */
export interface PendingRequest {
  /** The request's slot, if its session has a table of open requests. */
  readonly slot: number | undefined;
  /** Where to send the response: the source of the latest attempt. */
  remote: Remote;
  request: number;
  attempt: number;
  /** When the first transmission arrived here. */
  readonly arrivedAt: number;
  lastContactAt: number;
  /**
   * The attempts received, each with the log's last index on arrival. If entry i grants the lock, the client may time
   * its lease from any attempt that arrived before i was appended. Of the attempts that precede an applied entry, only
   * the latest is kept.
   */
  received: { readonly attempt: number; readonly lastIndex: number }[];
}

export interface SessionRecord {
  lastContactAt: number;
  /** Where the session's newest message came from; null before the first one. */
  address: string | null;
  /** When the last request for the session's named lease arrived. */
  leaseRequestedAt: number;
  /** When the lease was last renewed by a request that was not part of an acquire. */
  leaseRenewedAt: number;
  /** The boot ids of the clients that joined the lease with an acquire, in order of their first request. */
  joiners: readonly string[];
  /** True once an entry that ends the session has been proposed. */
  ending: boolean;
  readonly pending: ChurnMap<number, PendingRequest>;
  /**
   * The attempt reported with a granted acquire, kept while the client may still retry. Keyed by slot in a session with
   * a request table, and by sequence number in a session with a request window.
   */
  readonly grantAttempts: ChurnMap<number, { readonly sequence: number; readonly attempt: number }>;
  /** `grantAttempts` has no entries for sequence numbers below this one. */
  forgottenBelow: number;
}

const JOINERS_MAX = 8;

export class SessionMemory {
  readonly #records = new Map<number, SessionRecord>();
  readonly #activity: ActivityRecorder | undefined;
  #servingSince = 0;

  constructor(activity?: ActivityRecorder) {
    this.#activity = activity;
  }

  /** The default last contact, for sessions that have not contacted this leader yet. */
  get servingSince(): number {
    return this.#servingSince;
  }

  /** Resets every session's last contact to `now`, for a new leader. */
  restart(now: number): void {
    this.#records.clear();
    this.#servingSince = now;
  }

  #record(session: number): SessionRecord {
    let record = this.#records.get(session);
    if (record === undefined) {
      record = {
        lastContactAt: this.#servingSince,
        address: null,
        leaseRequestedAt: Number.NEGATIVE_INFINITY,
        leaseRenewedAt: Number.NEGATIVE_INFINITY,
        joiners: [],
        ending: false,
        pending: new ChurnMap(),
        grantAttempts: new ChurnMap(),
        forgottenBelow: 0,
      };
      this.#records.set(session, record);
    }
    return record;
  }

  recordContact(session: number, now: number, address: string | null = null): void {
    const record = this.#record(session);
    record.lastContactAt = now;
    record.address = address ?? record.address;
    this.#activity?.recordContact(session);
  }

  /** Records a renewal on its arrival, for the next leader. */
  recordRenewal(session: number): void {
    this.#activity?.recordRenewal(session);
  }

  /** Sets a session's last contact with an earlier leader. */
  inherit(session: number, contactAt: number): void {
    if (contactAt < this.#servingSince) this.#record(session).lastContactAt = contactAt;
  }

  /** Records a request for the session's named lease. It also keeps the lease's waiter alive. */
  recordLeaseRequest(session: number, now: number, from: Remote, isJoin: boolean): void {
    this.recordContact(session, now, from.address);
    this.recordRenewal(session);
    const record = this.#record(session);
    record.leaseRequestedAt = now;
    if (!isJoin) record.leaseRenewedAt = now;
    else if (!record.joiners.includes(from.boot))
      record.joiners = [...record.joiners, from.boot].slice(-JOINERS_MAX);
  }

  /**
   * Whether the lease was renewed after `since`, or another client joined it after this one. The previous leader may
   * have renewed it at any time until this leader started.
   */
  isLeaseUsedElsewhere(session: number, { boot }: Remote, since: number): boolean {
    const { leaseRenewedAt, joiners } = this.#record(session);
    return Math.max(this.#servingSince, leaseRenewedAt) >= since || (joiners.at(-1) ?? boot) !== boot;
  }

  /** The last contact with the client of a queued acquire. */
  waiterLastContactAt(session: number, sequence: number): number {
    const record = this.#records.get(session);
    const lastContactAt = record?.pending.get(sequence)?.lastContactAt ?? this.#servingSince;
    return Math.max(lastContactAt, record?.leaseRequestedAt ?? lastContactAt);
  }

  addressOf(session: number): string | null {
    return this.#records.get(session)?.address ?? null;
  }

  lastContactAt(session: number): number {
    return this.#records.get(session)?.lastContactAt ?? this.#servingSince;
  }

  markEnding(session: number): void {
    this.#record(session).ending = true;
  }

  isEnding(session: number): boolean {
    return this.#records.get(session)?.ending ?? false;
  }

  pending(session: number, sequence: number): PendingRequest | null {
    return this.#records.get(session)?.pending.get(sequence) ?? null;
  }

  allPending(session: number): readonly PendingRequest[] {
    return [...(this.#records.get(session)?.pending.values() ?? [])];
  }

  /** Forgets a request that did not get into the log, or whose session has ended. */
  withdraw(session: number, sequence: number): void {
    this.#records.get(session)?.pending.delete(sequence);
  }

  /** Records an attempt of a pending request. */
  received(
    key: { readonly session: number; readonly sequence: number; readonly slot?: number | undefined },
    from: { readonly remote: Remote; readonly request: number; readonly attempt: number },
    at: { readonly now: number; readonly lastIndex: number; readonly appliedIndex: number },
  ): void {
    const { pending } = this.#record(key.session);
    const existing = pending.get(key.sequence);
    const arrival = { attempt: from.attempt, lastIndex: at.lastIndex };
    if (existing === undefined) {
      pending.set(key.sequence, {
        remote: from.remote,
        request: from.request,
        attempt: from.attempt,
        slot: key.slot,
        arrivedAt: at.now,
        lastContactAt: at.now,
        received: [arrival],
      });
      return;
    }
    existing.remote = from.remote;
    existing.request = from.request;
    existing.attempt = from.attempt;
    existing.lastContactAt = at.now;
    // Any entry that can still grant the lock is above appliedIndex, so of the attempts at or below it only the latest
    // matters.
    const beforeApplied = existing.received.filter((item) => item.lastIndex <= at.appliedIndex);
    const afterApplied = existing.received.filter(
      (item) => item.lastIndex > at.appliedIndex && item.lastIndex < at.lastIndex,
    );
    const latestAttempt = beforeApplied.reduce<number>((highest, item) => Math.max(highest, item.attempt), 0);
    existing.received = [
      ...(latestAttempt > 0 ? [{ attempt: latestAttempt, lastIndex: at.appliedIndex }] : []),
      ...afterApplied,
      arrival,
    ];
  }

  /** Removes a completed request. Returns where to send its result, or null if no client waits on this server. */
  complete(
    key: { readonly session: number; readonly sequence: number },
    entryIndex: number,
  ): { readonly pending: PendingRequest; readonly grantAttempt: number } | null {
    const record = this.#records.get(key.session);
    const pending = record?.pending.get(key.sequence);
    if (record === undefined || pending === undefined) return null;
    record.pending.delete(key.sequence);
    let grantAttempt = 0;
    for (const item of pending.received) {
      // If the session is about to end, the grant ends with it, so no attempt is confirmed.
      if (item.lastIndex < entryIndex && !record.ending) grantAttempt = Math.max(grantAttempt, item.attempt);
    }
    const { sequence } = key;
    record.grantAttempts.set(pending.slot ?? sequence, { sequence, attempt: grantAttempt });
    return { pending, grantAttempt };
  }

  grantAttempt(session: number, sequence: number, slot?: number): number {
    const existing = this.#records.get(session)?.grantAttempts.get(slot ?? sequence);
    return existing?.sequence === sequence ? existing.attempt : 0;
  }

  /**
   * Drops the grant attempts below `answeredBelow`. In a session with a request window, the client never retries those
   * requests.
   */
  forgetBelow(session: number, answeredBelow: number): void {
    const record = this.#records.get(session);
    if (record === undefined || answeredBelow <= record.forgottenBelow) return;
    record.forgottenBelow = answeredBelow;
    const { grantAttempts } = record;
    for (const sequence of grantAttempts.keys()) if (sequence < answeredBelow) grantAttempts.delete(sequence);
  }

  end(session: number): void {
    this.#records.delete(session);
  }
}
