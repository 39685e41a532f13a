/**
 * Received messages that wait for the event loop, bounded in count and bytes. Peer messages have their own queue and
 * take priority over client requests, so a server under heavy client load still receives heartbeats and votes.
 * Renewals overtake a backlog of other requests, but take at most half of a turn from them.
 */

import { INBOX_BYTES_MAX, INBOX_MESSAGES_MAX } from '../base/limits.ts';
import type { Remote } from '../transport/interface.ts';
import { MESSAGE_FAMILIES, peekLeaderRequest } from '../wire/client-codec.ts';
import type { RealTime } from './pause-aware-clock.ts';

/**
 * One turn of the event loop processes client requests for this long, but at least TURN_REQUESTS_MIN and at most
 * TURN_REQUESTS_MAX of them.
 */
const TURN_MS_MAX = 10;
const TURN_REQUESTS_MIN = 16;
const TURN_REQUESTS_MAX = 512;

export interface InboxMessage {
  readonly remote: Remote;
  readonly message: Uint8Array;
}

const NO_MESSAGES: readonly InboxMessage[] = [];

class Queue {
  #waiting: InboxMessage[] = [];
  #bytes = 0;

  get length(): number {
    return this.#waiting.length;
  }

  add(received: InboxMessage): boolean {
    const { length } = received.message;
    if (this.#waiting.length >= INBOX_MESSAGES_MAX || this.#bytes + length > INBOX_BYTES_MAX) return false;
    this.#waiting.push(received);
    this.#bytes += length;
    return true;
  }

  /** Removes and returns the oldest messages, at most `countMax`. */
  take(countMax: number): readonly InboxMessage[] {
    if (this.#waiting.length === 0) return NO_MESSAGES;
    const taken = this.#waiting.slice(0, countMax);
    this.#waiting = this.#waiting.slice(countMax);
    for (const { message } of taken) this.#bytes -= message.length;
    return taken;
  }
}

export class Inbox {
  readonly #clock: RealTime;
  readonly #peers = new Queue();
  readonly #clients = new Queue();
  readonly #renewals = new Queue();
  #filledAt = 0;

  constructor(clock: RealTime) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#peers.length + this.#clients.length + this.#renewals.length === 0;
  }

  /** Since when messages have waited, if requests have piled up. Node reads up to 32 datagrams at a time. */
  get backlogSince(): number | null {
    return this.#clients.length >= TURN_REQUESTS_MIN / 2 ? this.#filledAt : null;
  }

  /** Returns false and drops the message if its queue is full. */
  add(received: InboxMessage): boolean {
    if (this.isEmpty) this.#filledAt = this.#clock.now();
    if (received.message[0] !== MESSAGE_FAMILIES.clientRequest) return this.#peers.add(received);
    const type = this.#clients.length < TURN_REQUESTS_MIN ? '' : peekLeaderRequest(received.message)?.type;
    return (type === 'renew' || type === 'renew-group' ? this.#renewals : this.#clients).add(received);
  }

  /** Removes and returns all peer messages. */
  takePeerMessages(): readonly InboxMessage[] {
    return this.#peers.take(INBOX_MESSAGES_MAX);
  }

  /** Yields client requests, oldest first, until the limits of one turn are reached. */
  *takeRequests(): Generator<InboxMessage> {
    const deadline = this.#clock.now() + TURN_MS_MAX;
    for (let count = 0; count < TURN_REQUESTS_MAX && !this.isEmpty; count += TURN_REQUESTS_MIN) {
      yield* this.#renewals.take(TURN_REQUESTS_MIN);
      yield* this.#clients.take(TURN_REQUESTS_MIN);
      if (this.#clock.now() >= deadline) return;
    }
  }
}
