/**
 * The client's end of the wire. It numbers the exchanges and passes each response to its own exchange. A message that
 * does not decode, or that answers no open request, is counted and dropped.
 */

import { ChurnMap } from '../../base/churn.ts';
import { type Clock, type Entropy, type Logger, SILENT_LOGGER } from '../../base/ports.ts';
import type { Address, Endpoint, Remote } from '../../transport/interface.ts';
import { decodeResponse } from '../../wire/client-codec.ts';
import { responseHead } from '../../wire/message-head.ts';
import { guarded } from '../callbacks.ts';
import { adaptivePace } from './backoff.ts';
import { Exchange, type ExchangeOptions } from './exchange.ts';
import type { LeaderTracker } from './leader-tracker.ts';

/** The client asks for the cluster's members at most this often, and waits as long for the answer. Milliseconds. */
const MEMBERS_EVERY_MS = 1_000;

export interface ChannelOptions {
  readonly endpoint: Endpoint;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly tracker: LeaderTracker;
  readonly logger?: Logger;
  /**
   * True: the client asks servers for the cluster's members, so that it still works when all given servers are gone.
   */
  readonly learnsMembers?: boolean;
}

export interface ChannelCounters {
  /** Responses that do not decode. */
  malformed: number;
  /** Responses that are late, doubled or wrong: their request is no longer open, or they do not fit it. */
  stray: number;
}

export class Channel {
  readonly endpoint: Endpoint;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly tracker: LeaderTracker;
  readonly logger: Logger;
  readonly counters: ChannelCounters = { malformed: 0, stray: 0 };
  /**
   * How many clusters have answered this client, one after the other. It grows when a new cluster was set up at the old
   * addresses.
   */
  clusters = 1;
  /** When a server last said that it had begun or done something, on the clock. */
  servedAt = Number.NEGATIVE_INFINITY;
  /** When a server last answered a numbered request, on the clock. */
  answeredAt = Number.NEGATIVE_INFINITY;
  /** Called when another cluster answers, with the address of its server. */
  onOtherCluster: (address: Address) => void = () => {};
  /** Called when another leader serves this client than before, or the same one after it has started again. */
  onLeader: () => void = () => {};
  #leader: string | null = null;
  readonly #open = new ChurnMap<number, Exchange>();
  #next = 1;
  #closed = false;
  readonly #learnsMembers: boolean;
  #membersAskedAt = Number.NEGATIVE_INFINITY;

  constructor(options: ChannelOptions) {
    this.endpoint = options.endpoint;
    this.clock = options.clock;
    this.entropy = options.entropy;
    this.tracker = options.tracker;
    this.logger = guarded(options.logger ?? SILENT_LOGGER);
    this.#learnsMembers = options.learnsMembers ?? false;
    this.tracker.onStranger = (address) => this.#askForMembers(address);
    this.endpoint.onMessage((from, message) => this.#onMessage(from, message));
    this.endpoint.onBegun((from, id, start) => {
      const head = responseHead(start);
      const exchange = head === null ? undefined : this.#open.get(head.request);
      return exchange?.onBegun(head?.attempt ?? 0, `${from.boot} ${id}`) ?? false;
    });
    this.endpoint.onFound((address, isNew, isOther) => {
      if (isOther) {
        this.clusters++;
        const message = 'another cluster answers now; sessions and locks of the one before are over';
        this.logger.log('warn', message, { address });
        this.onOtherCluster(address);
        for (const exchange of [...this.#open.values()]) exchange.onOtherCluster();
      }
      for (const exchange of [...this.#open.values()]) exchange.onFound(address, isNew);
    });
  }

  get closed(): boolean {
    return this.#closed;
  }

  start(options: ExchangeOptions): Exchange {
    const request = this.#next++;
    const exchange = new Exchange(request, this, options, () => this.#open.delete(request));
    this.#open.set(request, exchange);
    if (this.#closed) exchange.withdraw();
    return exchange;
  }

  /** The session is over: every exchange in it ends, and nothing more is sent in it. */
  withdrawAll(session: number): void {
    for (const exchange of [...this.#open.values()]) if (exchange.session === session) exchange.withdraw();
  }

  /**
   * The session has ended at the servers, so the acquires that wait in it can never be granted. Their exchanges end.
   */
  withdrawWaiting(session: number): void {
    for (const exchange of [...this.#open.values()])
      if (exchange.session === session && exchange.isPatient) exchange.withdraw();
  }

  /**
   * Asks for the cluster's members, once in the life of a client. Then the client knows other servers if all given ones
   * are gone.
   */
  learnMembers(): void {
    if (this.#membersAskedAt < 0) this.#askForMembers(this.tracker.current);
  }

  #askForMembers(pinned: Address): void {
    const now = this.clock.now();
    if (!this.#learnsMembers || now - this.#membersAskedAt < MEMBERS_EVERY_MS) return;
    this.#membersAskedAt = now;
    const pace = adaptivePace(this.entropy);
    const { outcome } = this.start({ body: { type: 'status' }, pinned, pace, timeoutMs: MEMBERS_EVERY_MS });
    void outcome.then((answer) => {
      if (answer.type !== 'response' || answer.body.type !== 'status') return;
      const { node, members } = answer.body.status;
      // The client may reach this server by another address than the cluster does, such as that of a relay. It keeps
      // that address, so that it does not go round the relay.
      this.tracker.learn(members.map(({ id, address }) => (id === node ? pinned : address)));
    });
  }

  /** Ends all open exchanges and closes the endpoint. */
  async close(): Promise<void> {
    this.#closed = true;
    for (const exchange of [...this.#open.values()]) exchange.withdraw();
    await this.endpoint.close();
  }

  #onMessage({ address, boot }: Remote, message: Uint8Array): void {
    const decoded = decodeResponse(message);
    if (!decoded.ok) {
      this.counters.malformed++;
      return;
    }
    const { type } = decoded.value.body;
    if (type !== 'refused') this.servedAt = this.clock.now();
    if (type === 'answer') this.answeredAt = this.servedAt;
    const exchange = this.#open.get(decoded.value.request);
    if (type !== 'refused' && exchange?.isForLeader === true) this.tracker.leads(address);
    const taken = exchange?.onResponse(decoded.value) ?? false;
    if (!taken) this.counters.stray++;
    else if (type !== 'refused' && boot !== this.#leader && exchange?.isForLeader === true) {
      const isFirst = this.#leader === null;
      this.#leader = boot;
      if (!isFirst) this.onLeader();
    }
  }
}
