/**
 * Multiplexes a client's exchanges (requests with their retransmissions) over one endpoint: assigns request numbers and
 * routes each response to its exchange. A message that is malformed or matches no pending request is counted and
 * dropped.
 */

import { ChurnMap } from '../../base/churn.ts';
import type { Reason } from '../../base/codes.ts';
import { type Clock, type Entropy, type Logger, SILENT_LOGGER } from '../../base/ports.ts';
import { RESEND_CEILING_MS } from '../../base/timeouts.ts';
import type { Address, Endpoint, Remote } from '../../transport/interface.ts';
import { decodeResponse, responseHead } from '../../wire/client-codec.ts';
import { NOTICE_REQUEST } from '../../wire/client-messages.ts';
import { guardLogger } from '../callbacks.ts';
import { Exchange, type ExchangeOptions } from './exchange.ts';
import { LeaderSearch, PROBE_REQUEST, type SearchHost } from './leader-search.ts';
import type { LeaderTracker } from './leader-tracker.ts';
import { MemberDiscovery } from './member-discovery.ts';
import { RequestWindow, type WindowHost } from './request-window.ts';
import { NO_LEADER_REASONS } from './retry-policy.ts';

export interface ChannelOptions {
  readonly endpoint: Endpoint;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly tracker: LeaderTracker;
  readonly logger?: Logger;
  /** If true, the client discovers the cluster's members, so that it still works when all seed servers are gone. */
  readonly discoversMembers?: boolean;
}

export interface ChannelCounters {
  /** Responses that do not decode. */
  malformed: number;
  /** Responses that are late, duplicated or of the wrong type. */
  unmatched: number;
}

/** Holds requests back to send them together. They must leave before later ones, and with the earlier ones of their turn. */
export interface Gathering {
  /** Called before another request starts, and before the transport sends the datagrams of this turn. */
  flush(): void;
}

export class Channel implements SearchHost, WindowHost {
  readonly endpoint: Endpoint;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly tracker: LeaderTracker;
  readonly search = new LeaderSearch(this);
  readonly window: RequestWindow = new RequestWindow(this);
  /** Stale reads must not wait behind requests that find no leader. */
  readonly staleWindow: RequestWindow = new RequestWindow(this);
  readonly logger: Logger;
  readonly counters: ChannelCounters = { malformed: 0, unmatched: 0 };
  /**
   * The number of distinct clusters that have responded so far. It increases when a new cluster takes over the
   * addresses.
   */
  clusterEpoch = 1;
  gathering: Gathering | null = null;
  /** When the client last received a response other than a refusal or a status, which any server sends. */
  lastSuccessAt = Number.NEGATIVE_INFINITY;
  /** Why the latest request for the leader found none; null if it found one. */
  lastRefusal: Reason | null = null;
  /** When the client last received the result of a sequenced request. */
  lastResultAt = Number.NEGATIVE_INFINITY;
  /** Called with the server's address when a different cluster responds. */
  onOtherCluster: (address: Address) => void = () => {};
  /** Called when the leader has changed or restarted. */
  onLeaderChange: () => void = () => {};
  #leaderBootId: string | null = null;
  readonly #pending = new ChurnMap<number, Exchange>();
  #nextRequest = 1;
  #closed = false;
  readonly #discovery: MemberDiscovery | null;

  constructor(options: ChannelOptions) {
    this.endpoint = options.endpoint;
    this.clock = options.clock;
    this.entropy = options.entropy;
    this.tracker = options.tracker;
    this.logger = guardLogger(options.logger ?? SILENT_LOGGER);
    this.#discovery = options.discoversMembers === true ? new MemberDiscovery(this) : null;
    this.endpoint.onMessage((from, message) => this.#onMessage(from, message));
    this.endpoint.onFlush?.(() => this.gathering?.flush());
    this.endpoint.onFirstFragment((from, id, start) => {
      const head = responseHead(start);
      const exchange = head === null ? undefined : this.#pending.get(head.request);
      return exchange?.onFirstFragment(head?.attempt ?? 0, `${from.boot} ${id}`) ?? false;
    });
    this.endpoint.onFound((address, hasRestarted, isOtherCluster) => {
      if (isOtherCluster) {
        this.clusterEpoch++;
        const message =
          'a different cluster now responds; the sessions and locks of the previous cluster have ended';
        this.logger.log('warn', message, { address });
        this.onOtherCluster(address);
        this.followMembers();
        for (const exchange of [...this.#pending.values()]) exchange.onOtherCluster();
      }
      if (hasRestarted) this.tracker.budget.reset(address);
      for (const exchange of [...this.#pending.values()]) exchange.onHandshake(address, hasRestarted);
    });
  }

  get closed(): boolean {
    return this.#closed;
  }

  get waiting(): readonly Exchange[] {
    return [...this.#pending.values()].filter(({ awaitsLeader }) => awaitsLeader);
  }

  get heldReads(): readonly Exchange[] {
    return [...this.#pending.values()].filter(({ isHeldRead }) => isHeldRead);
  }

  moveTo(leader: Address, lostBefore = Number.NEGATIVE_INFINITY): void {
    this.tracker.follow(leader);
    for (const exchange of [...this.#pending.values()]) exchange.onLeaderFound(leader, lostBefore);
  }

  ping(pinned: Address): Promise<unknown> {
    return this.start({ body: { type: 'ping' }, pinned, timeoutMs: RESEND_CEILING_MS }).outcome;
  }

  start(options: ExchangeOptions): Exchange {
    this.gathering?.flush();
    const request = this.#nextRequest++;
    const exchange = new Exchange(request, this, options, () => {
      this.#pending.delete(request);
      if (this.#closed) this.search.stop();
      else if (this.#pending.size === 0) this.search.onIdle();
    });
    this.#pending.set(request, exchange);
    if (this.#closed) exchange.withdraw();
    return exchange;
  }

  /** Withdraws every exchange of a session that has ended. */
  withdrawAll(session: number): void {
    for (const exchange of [...this.#pending.values()]) if (exchange.session === session) exchange.withdraw();
  }

  /** Withdraws the blocking acquires of a session that has ended on the servers, because they can never be granted. */
  withdrawBlocking(session: number): void {
    for (const exchange of [...this.#pending.values()])
      if (exchange.session === session && exchange.isBlocking) exchange.withdraw();
  }

  /** Starts the periodic requests for the members. */
  followMembers(): void {
    this.#discovery?.start();
  }

  /** Withdraws all pending exchanges and closes the endpoint. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#discovery?.stop();
    for (const exchange of [...this.#pending.values()]) exchange.withdraw();
    this.search.stop();
    await this.endpoint.close();
  }

  #onMessage({ address, boot }: Remote, message: Uint8Array): void {
    const decoded = decodeResponse(message);
    if (!decoded.ok) {
      this.counters.malformed++;
      return;
    }
    const { body } = decoded.value;
    if (body.type === 'status' && decoded.value.request === NOTICE_REQUEST)
      return this.#discovery?.onNotice(address, body.status);
    if (body.type === 'refused' && NO_LEADER_REASONS.includes(body.reason)) this.tracker.onHint(body.leader);
    if (decoded.value.request === PROBE_REQUEST) return this.search.onResponse(decoded.value);
    const { type } = body;
    const now = this.clock.now();
    if (type !== 'refused' && type !== 'status') this.lastSuccessAt = now;
    if (type === 'answer') this.lastResultAt = this.lastSuccessAt;
    const exchange = this.#pending.get(decoded.value.request);
    if (type !== 'refused' && exchange?.isForLeader === true) this.tracker.onLeaderResponse(address);
    if (exchange?.isForLeader === true) {
      this.lastRefusal = type === 'refused' && NO_LEADER_REASONS.includes(body.reason) ? body.reason : null;
      if (type === 'refused' && NO_LEADER_REASONS.includes(body.reason))
        this.search.onRefused(now - (exchange.sentAt(decoded.value.attempt) ?? now));
      else this.search.onServed();
    }
    const isAccepted = exchange?.onResponse(decoded.value, now) ?? false;
    if (!isAccepted) this.counters.unmatched++;
    else if (type !== 'refused' && boot !== this.#leaderBootId && exchange?.isForLeader === true) {
      const isFirst = this.#leaderBootId === null;
      this.#leaderBootId = boot;
      // A late response of the previous leader must not move the requests back to it.
      if (address === this.tracker.current) this.moveTo(address);
      if (isFirst) this.#discovery?.onClusterFound();
      else this.onLeaderChange();
    }
  }
}
