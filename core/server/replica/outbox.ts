/**
 * Persists Raft's entries and hard state, and sends its messages. A message that depends on a write is held until the
 * write is durable: a vote, a vote request, an acknowledgement, or any message of a term that is not yet on disk. All
 * others are sent at once. Held messages are sent in their original order.
 */

import { release } from '../../base/counted-buffers.ts';
import type { Ready } from '../../raft/interface.ts';
import type { RaftMessage } from '../../raft/messages.ts';
import type { Raft } from '../../raft/raft.ts';
import type { Storage, WriteNumber } from '../../storage/interface.ts';
import type { OnSettled } from '../../transport/interface.ts';
import type { RealTime } from '../pause-aware-clock.ts';
import type { Peers } from './peers/peers.ts';
import type { TraceBuffer } from './trace-buffer.ts';

interface HeldMessage {
  readonly message: RaftMessage;
  readonly awaitedWrite: WriteNumber;
}

export interface OutboxOptions {
  readonly raft: Pick<Raft, 'recordInTransit'>;
  readonly storage: Pick<Storage, 'write'>;
  readonly peers: Pick<Peers, 'sendRaft'>;
  readonly trace: Pick<TraceBuffer, 'record'>;
  readonly clock: Pick<RealTime, 'now' | 'skipsPauses'>;
}

export class Outbox {
  readonly #options: OutboxOptions;
  #lastWrite: WriteNumber = 0;
  #durable: WriteNumber = 0;
  #held: HeldMessage[] = [];
  /** Pending writes that contain a hard state, with its term. */
  #pendingTerms: { readonly write: WriteNumber; readonly term: number }[] = [];

  constructor(options: OutboxOptions) {
    this.#options = options;
  }

  #send(message: RaftMessage): void {
    const { peers, trace, clock } = this.#options;
    trace.record('sent', message, clock.now());
    peers.sendRaft(message, this.#trackAppend);
    if (message.body.type === 'append') for (const { data } of message.body.entries) release(data);
  }

  /** Lets the leader know which entries the transport is still sending, so that it does not send them again. */
  readonly #trackAppend = (message: RaftMessage): OnSettled => {
    const settle = this.#options.raft.recordInTransit(message);
    return (isDelivered) => settle(isDelivered, this.#options.clock.now());
  };

  /**
   * Queues Raft's write, then sends or holds its messages. The write comes first, since the messages may depend on it.
   */
  put({ hardState, entries, messages }: Pick<Ready, 'hardState' | 'entries' | 'messages'>): void {
    if (hardState !== null || entries.length > 0) {
      this.#lastWrite = this.#options.storage.write(
        hardState === null ? { entries } : { hardState, entries },
      );
      if (hardState !== null) this.#recordTerm(hardState.term);
    }
    for (const { message, followsWrite } of messages) {
      if (!followsWrite || this.#lastWrite <= this.#durable) this.#send(message);
      else this.#hold(message);
    }
  }

  /**
   * Records the term of the latest write, and drops held messages of older terms, which their receivers would ignore.
   */
  #recordTerm(term: number): void {
    this.#pendingTerms.push({ write: this.#lastWrite, term });
    if (this.#held.some(({ message }) => message.term < term))
      this.#held = this.#held.filter(({ message }) => message.term >= term);
  }

  /**
   * Holds a message until the latest write is durable. A disk may stall for minutes while requests keep arriving, so a
   * message replaces an older one of the same type, receiver and write, which it supersedes.
   */
  #hold(message: RaftMessage): void {
    const awaitedWrite = this.#lastWrite;
    const { to, body } = message;
    const supersededIndex = this.#held.findLastIndex(
      (item) =>
        item.awaitedWrite < awaitedWrite || (item.message.to === to && item.message.body.type === body.type),
    );
    if (this.#held[supersededIndex]?.awaitedWrite === awaitedWrite) this.#held.splice(supersededIndex, 1);
    this.#held.push({ message, awaitedWrite });
  }

  /**
   * Everything up to `write` is durable: sends the messages that waited for it. Returns the newest term that has become
   * durable, or 0 if none has.
   */
  durable(write: WriteNumber): number {
    this.#durable = write;
    for (const { message } of takeWhile(this.#held, ({ awaitedWrite }) => awaitedWrite <= write))
      this.#send(message);
    return takeWhile(this.#pendingTerms, (item) => item.write <= write).at(-1)?.term ?? 0;
  }
}

/** Removes and returns the longest prefix whose items match the predicate. */
function takeWhile<Item>(items: Item[], matches: (item: Item) => boolean): Item[] {
  const end = items.findIndex((item) => !matches(item));
  return items.splice(0, end === -1 ? items.length : end);
}
