/**
 * Replicates the sessions' activity in memory, so that leases and sessions keep aging across a leader change
 * (docs/internals/protocol.md, "Leases"). The leader sends the changes of its table beside each heartbeat, and a new
 * leader inherits the table (handover.ts).
 *
 * Nothing is written to a disk, and no request waits for these messages. Whenever the table may be incomplete, the new
 * leader restarts every lease and session, which is always safe.
 *
 * Safety rests on the transport, which never delivers a message to a later process than the one that it was sent to
 * (transport/destinations.ts). Otherwise n2 could acknowledge round 9, restart, receive a delayed table of round 5, and
 * testify to the next leader that it has seen no later round. Leases renewed in between would then end early.
 */

import { ChurnMap } from '../../../base/churn.ts';
import { ACTIVITY_SESSIONS_MAX } from '../../../base/limits.ts';
import type { Clock } from '../../../base/ports.ts';
import { CONTACT_RESOLUTION_MS } from '../../../base/timeouts.ts';
import type { Outgoing } from '../../../raft/interface.ts';
import type { Raft } from '../../../raft/raft.ts';
import type { Command, Effects } from '../../../state-machine/commands.ts';
import { encodePeerMessage } from '../../../wire/peer-codec.ts';
import type { PeerMessage } from '../../../wire/peer-messages.ts';
import type { RealTime } from '../../pause-aware-clock.ts';
import type { ActivityHost, ActivityRecorder } from '../interface.ts';
import type { Peers } from '../peers/peers.ts';
import { type ActivityMessage, ActivityTable } from './activity-table.ts';
import { Handover } from './handover.ts';

export interface ActivityOptions {
  readonly raft: Raft;
  readonly replica: ActivityHost;
  readonly peers: Pick<Peers, 'send'>;
  readonly clock: Pick<RealTime, 'now' | 'skipsPauses'>;
  readonly servingClock: Pick<Clock, 'now'>;
}

export class Activity implements ActivityRecorder {
  readonly #options: ActivityOptions;
  /** The table of the last leader that this server has heard, and the last earlier one that has any content. */
  #table = new ActivityTable(0);
  #previous: ActivityTable | null = null;
  #handover: Handover | null = null;
  /** By subscribed follower: the last change that it has acknowledged. */
  readonly #acknowledged = new Map<string, number>();
  /** The servers to which a message is in flight in fragments. */
  readonly #sendingTo = new Set<string>();
  /** By session: the applied index at its last grant or renewal, and at its last request. A table may end earlier. */
  readonly #grantIndexes = new ChurnMap<number, number>();
  readonly #contactIndexes = new ChurnMap<number, number>();
  /** Those indexes are complete for the entries after this one. Earlier entries came from a snapshot or a replay. */
  #indexedAfter: number;
  /** The ticks for which this server has followed its leader without a current replica. */
  #unsubscribedTicks = 0;

  constructor(options: ActivityOptions) {
    this.#options = options;
    this.#indexedAfter = options.replica.appliedIndex;
  }

  /** Whether `#table` is this leader's own. */
  get #isRecording(): boolean {
    const { raft } = this.#options;
    return raft.role === 'leader' && this.#table.term === raft.term;
  }

  /** Makes `#table` that of the current term. */
  #enterTerm(): void {
    const { term } = this.#options.raft;
    if (this.#table.term === term) return;
    if (this.#table.round > 0) this.#previous = this.#table;
    this.#table = new ActivityTable(term);
    this.#unsubscribedTicks = 0;
  }

  #tableOf(term: number): ActivityTable {
    return [this.#table, this.#previous].find((table) => table?.term === term) ?? new ActivityTable(term);
  }

  // --- recording -----------------------------------------------------------------------------------------------------

  recordRenewal(session: number): void {
    this.#grantIndexes.set(session, this.#options.replica.appliedIndex);
    if (!this.#isRecording) return;
    const now = this.#options.servingClock.now();
    this.#table.set({ session, renewedAt: now, contactAt: now });
  }

  recordContact(session: number): void {
    this.#contactIndexes.set(session, this.#options.replica.appliedIndex);
    if (!this.#isRecording) return;
    const now = this.#options.servingClock.now();
    const { renewedAt = now, contactAt = Number.NEGATIVE_INFINITY } = this.#table.get(session) ?? {};
    if (now - contactAt >= CONTACT_RESOLUTION_MS) this.#table.set({ session, renewedAt, contactAt: now });
  }

  /** Called on every server for each applied command. */
  applied(command: Command, { executed, opened, granted, endedSessions }: Effects): void {
    if (opened !== null) this.recordContact(opened.session);
    if (executed && command.type === 'request') this.recordContact(command.session);
    for (const { session } of granted) this.recordRenewal(session);
    for (const session of endedSessions)
      for (const table of [this.#table, this.#grantIndexes, this.#contactIndexes]) table.delete(session);
  }

  /** Called when a snapshot has replaced the applied state. */
  skipped(): void {
    this.#indexedAfter = this.#options.replica.appliedIndex;
    this.#grantIndexes.clear();
    this.#contactIndexes.clear();
  }

  // --- replication ---------------------------------------------------------------------------------------------------

  /** Sends the changes ahead of each heartbeat, usually in the same datagram. */
  accompany(messages: readonly Outgoing[]): void {
    const { raft, replica, clock } = this.#options;
    for (const { message } of messages) {
      const { to, term, body } = message;
      if (body.type !== 'heartbeat' || term !== this.#table.term) continue;
      this.#table.round = body.round;
      this.#table.heardRound = body.round;
      this.#table.index = replica.appliedIndex;
      const after = this.#acknowledged.get(to);
      if (after === undefined || this.#table.size === 0 || !this.#isRecording) continue;
      const silentMs = clock.now() - (raft.progress(to)?.heardAt ?? Number.NEGATIVE_INFINITY);
      // The changes for a dead follower would grow to the whole table. A leader without any quorum steps down earlier.
      if (silentMs <= 3 * raft.electionTimeoutMs) this.#sendChanges(to, this.#table, after);
    }
  }

  #sendChanges(to: string, table: ActivityTable, after: number): void {
    if (this.#sendingTo.has(to)) return;
    const { raft, peers, servingClock } = this.#options;
    const changes = table.changesAfter(after, servingClock.now());
    const message = encodePeerMessage({ type: 'activity', from: raft.self, term: raft.term, ...changes });
    this.#sendingTo.add(to);
    peers.send(to, message, () => this.#sendingTo.delete(to));
  }

  #fetch(node: string, { term: ofTerm, upTo: after }: ActivityTable): void {
    const { raft, peers } = this.#options;
    peers.send(
      node,
      encodePeerMessage({ type: 'activity-fetch', from: raft.self, term: raft.term, ofTerm, after }),
    );
  }

  /** Called for each heartbeat of the current term, before the reply is sent. */
  recordHeartbeat(round: number): void {
    this.#enterTerm();
    this.#table.heardRound = Math.max(this.#table.heardRound, round);
  }

  receive(message: Extract<PeerMessage, { type: 'activity' | 'activity-fetch' }>): void {
    const { raft } = this.#options;
    const { from, term, ofTerm, after } = message;
    // Until the term is durable, this server could restart and acknowledge further rounds of the previous leader.
    if (term !== raft.term || !raft.isTermDurable) return;
    if (message.type === 'activity') this.#merge(message);
    else if (ofTerm < term) this.#sendChanges(from.node, this.#tableOf(ofTerm), after);
    else if (raft.progress(from.node) !== null) this.#acknowledged.set(from.node, after);
  }

  #merge(message: ActivityMessage): void {
    const now = this.#options.servingClock.now();
    if (message.ofTerm === message.term) {
      this.#enterTerm();
      this.#table.merge(message, now);
      if (this.#table.size > ACTIVITY_SESSIONS_MAX) this.#table.clear();
      if (message.after !== this.#table.upTo) this.#fetch(message.from.node, this.#table);
    } else if (this.#handover?.table.term === message.ofTerm) {
      this.#handover.table.merge(message, now);
      this.#handover.record(message.from, message);
      if (this.#handover.isComplete) this.tick();
    }
  }

  // --- leader changes ------------------------------------------------------------------------------------------------

  /** Called when this leader has applied its first entry. Any leader that served has an entry in the log before it. */
  startLeading(index: number): void {
    const { raft, clock } = this.#options;
    this.#handover = new Handover(raft, this.#tableOf(raft.log.term(index - 1) ?? 0), clock.now());
    this.tick();
  }

  stopServing(): void {
    this.#handover = null;
    this.#acknowledged.clear();
  }

  /** A subscription ends with the follower's process. The next one has an empty table, and needs more than changes. */
  forget(node: string): void {
    this.#acknowledged.delete(node);
  }

  /** Called periodically. Retransmits a follower's subscription and a new leader's requests. */
  tick(): void {
    const { raft, replica, clock } = this.#options;
    const [anySession] = replica.machine.sessions();
    if (raft.role !== 'leader') {
      // A server may change its boot id while it runs, which also ends its subscription.
      const isBehind = this.#table.round < this.#table.heardRound;
      const isWanted = anySession !== undefined && this.#table.term === raft.term && isBehind;
      if (!isWanted) this.#unsubscribedTicks = 0;
      // The interval doubles, so that retries add no load while the leader's replies are lost or late.
      if (isWanted && raft.leader !== null && Number.isInteger(Math.log2(++this.#unsubscribedTicks)))
        this.#fetch(raft.leader, this.#table);
    } else if (this.#handover !== null) {
      const { table, isComplete } = this.#handover;
      const awaited = isComplete || anySession === undefined ? [] : this.#handover.awaited(clock.now());
      for (const node of awaited) this.#fetch(node, table);
      if (awaited.length === 0)
        this.#startRecording(isComplete && table.index >= this.#indexedAfter ? table : null);
    }
  }

  #startRecording(inherited: ActivityTable | null): void {
    const { replica, servingClock } = this.#options;
    const now = servingClock.now();
    const index = inherited?.index ?? 0;
    this.#handover = null;
    this.#enterTerm();
    for (const session of replica.machine.sessions()) {
      const isRenewedSince = (this.#grantIndexes.get(session) ?? 0) > index;
      const isHeardSince = (this.#contactIndexes.get(session) ?? 0) > index;
      const { renewedAt = now, contactAt = now } = (!isRenewedSince && inherited?.get(session)) || {};
      this.#table.set({ session, renewedAt, contactAt: isHeardSince ? now : contactAt });
    }
    if (inherited !== null) replica.inherit(this.#table.changesAfter(0, now).sessions);
  }
}
