/**
 * The leader's memory of its sessions: when it last heard from each, which requests wait for an answer, and where the
 * answers go. Nothing here is replicated. A new leader counts every session as heard at the moment when it began to
 * serve.
 */

import { ChurnMap } from '../../base/churn.ts';
import type { Remote } from '../../transport/interface.ts';

/** A numbered request that is in the log or in a lock's queue, and the client that sent it. */
export interface PendingRequest {
  /** The request's slot, if its session has a table of open requests. */
  readonly slot: number | undefined;
  /** Where the answer goes: to the sender of the newest transmission. */
  remote: Remote;
  request: number;
  attempt: number;
  /** When the first transmission arrived here. */
  readonly arrivedAt: number;
  heardAt: number;
  /**
   * The attempts received, each with the log's last index at that moment. If entry i grants the lock, the grant may
   * count the attempts that came before i was appended. The list is kept short: of the attempts that came before an
   * applied entry, only the newest can matter.
   */
  received: { readonly attempt: number; readonly lastIndex: number }[];
}

export interface SessionRecord {
  heardAt: number;
  /** Where the session's newest message came from; null before the first one. */
  address: string | null;
  /** When a client last asked for the session's lease by name. */
  leaseHeardAt: number;
  /** When the lease was last renewed by a request that was not part of an acquire. */
  leaseRenewedAt: number;
  /** The boots of the clients that have joined the lease by an acquire, in the order of their first request. */
  joiners: readonly string[];
  /** An entry that ends the session is in the log. */
  ending: boolean;
  readonly pending: ChurnMap<number, PendingRequest>;
  /**
   * The attempt that the answer to a granted acquire names, kept while the client may ask for that answer again. The
   * key is the slot in a session with a table, and the sequence number in a session with a window.
   */
  readonly grantAttempts: ChurnMap<number, { readonly sequence: number; readonly attempt: number }>;
  /** The attempts of all sequence numbers below this one are forgotten. */
  forgottenBelow: number;
}

const JOINERS_MAX = 8;

export class SessionMemory {
  readonly #records = new Map<number, SessionRecord>();
  #servingSince = 0;

  /** Sessions that this leader has not heard yet count as heard at this time. */
  get servingSince(): number {
    return this.#servingSince;
  }

  /** A new leader begins: every session counts as heard just now. */
  restart(now: number): void {
    this.#records.clear();
    this.#servingSince = now;
  }

  #record(session: number): SessionRecord {
    let record = this.#records.get(session);
    if (record === undefined) {
      record = {
        heardAt: this.#servingSince,
        address: null,
        leaseHeardAt: Number.NEGATIVE_INFINITY,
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

  heard(session: number, now: number, address: string | null = null): void {
    const record = this.#record(session);
    record.heardAt = now;
    record.address = address ?? record.address;
  }

  /** A client has asked for the lease that this session stands for. It speaks for the waiter as well. */
  heardLease(session: number, now: number, from: Remote, isJoin: boolean): void {
    this.heard(session, now, from.address);
    const record = this.#record(session);
    record.leaseHeardAt = now;
    if (!isJoin) record.leaseRenewedAt = now;
    else if (!record.joiners.includes(from.boot))
      record.joiners = [...record.joiners, from.boot].slice(-JOINERS_MAX);
  }

  /**
   * Whether the lease was renewed since that time, or another client has joined it after this one. The previous leader
   * may have renewed it until this one began.
   */
  isLeaseUsedElsewhere(session: number, { boot }: Remote, since: number): boolean {
    const { leaseRenewedAt, joiners } = this.#record(session);
    return Math.max(this.#servingSince, leaseRenewedAt) >= since || (joiners.at(-1) ?? boot) !== boot;
  }

  /** When the client of a waiting acquire was last heard. */
  waiterHeardAt(session: number, sequence: number): number {
    const record = this.#records.get(session);
    const heardAt = record?.pending.get(sequence)?.heardAt ?? this.#servingSince;
    return Math.max(heardAt, record?.leaseHeardAt ?? heardAt);
  }

  addressOf(session: number): string | null {
    return this.#records.get(session)?.address ?? null;
  }

  heardAt(session: number): number {
    return this.#records.get(session)?.heardAt ?? this.#servingSince;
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

  /** Notes a transmission of a request that is under way. */
  received(
    key: { readonly session: number; readonly sequence: number; readonly slot?: number | undefined },
    from: { readonly remote: Remote; readonly request: number; readonly attempt: number },
    at: { readonly now: number; readonly lastIndex: number; readonly appliedIndex: number },
  ): void {
    const { pending } = this.#record(key.session);
    const known = pending.get(key.sequence);
    const arrival = { attempt: from.attempt, lastIndex: at.lastIndex };
    if (known === undefined) {
      pending.set(key.sequence, {
        remote: from.remote,
        request: from.request,
        attempt: from.attempt,
        slot: key.slot,
        arrivedAt: at.now,
        heardAt: at.now,
        received: [arrival],
      });
      return;
    }
    known.remote = from.remote;
    known.request = from.request;
    known.attempt = from.attempt;
    known.heardAt = at.now;
    // Every entry that can still grant the lock lies above appliedIndex. So of the attempts that arrived at or below
    // it, the newest stands for all.
    const below = known.received.filter((one) => one.lastIndex <= at.appliedIndex);
    const above = known.received.filter(
      (one) => one.lastIndex > at.appliedIndex && one.lastIndex < at.lastIndex,
    );
    const best = below.reduce<number>((most, one) => Math.max(most, one.attempt), 0);
    known.received = [
      ...(best > 0 ? [{ attempt: best, lastIndex: at.appliedIndex }] : []),
      ...above,
      arrival,
    ];
  }

  /** Forgets a request that is answered now. Returns where the answer goes, or null if no client waits for it here. */
  answered(
    key: { readonly session: number; readonly sequence: number },
    entryIndex: number,
  ): { readonly pending: PendingRequest; readonly grantAttempt: number } | null {
    const record = this.#records.get(key.session);
    const pending = record?.pending.get(key.sequence);
    if (record === undefined || pending === undefined) return null;
    record.pending.delete(key.sequence);
    let grantAttempt = 0;
    for (const one of pending.received) {
      // If the session's end is already in the log, this grant is over at once. So the client may count on no attempt.
      if (one.lastIndex < entryIndex && !record.ending) grantAttempt = Math.max(grantAttempt, one.attempt);
    }
    const { sequence } = key;
    record.grantAttempts.set(pending.slot ?? sequence, { sequence, attempt: grantAttempt });
    return { pending, grantAttempt };
  }

  grantAttempt(session: number, sequence: number, slot?: number): number {
    const known = this.#records.get(session)?.grantAttempts.get(slot ?? sequence);
    return known?.sequence === sequence ? known.attempt : 0;
  }

  /** In a session with a window, the client never asks again for the answers below this number. */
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
