/**
 * Keeps a client's list of members current, so that it still works when all seed servers are gone.
 *
 * The client requests the list shortly after its start, whether or not it has sent anything else, and then at a long
 * interval. Each request also subscribes it to that server's notices of membership changes, so it learns of a new
 * member before an operator can retire the old ones. The next request makes up for a lost notice.
 *
 * Invariants:
 *
 * - A client sends at most one request in MEMBER_DISCOVERY_DELAY_MS. A change of leader alone causes none.
 * - Only the response of a server that has a leader replaces the list. Notices may be reordered, and a server without a
 *   leader may have been removed long ago, so their lists only add members.
 */

import type { Clock, Timer } from '../../base/ports.ts';
import { MEMBER_DISCOVERY_DELAY_MS, MEMBER_LIST_EVERY_MS } from '../../base/timeouts.ts';
import type { Address } from '../../transport/interface.ts';
import type { ServerStatus } from '../../wire/client-messages.ts';
import type { Exchange, ExchangeOptions } from './exchange.ts';
import type { LeaderTracker } from './leader-tracker.ts';

/** The timeout of a request, in addition to two round trips. */
const TIMEOUT_MS = 1_000;

export interface DiscoveryHost {
  readonly clock: Clock;
  readonly tracker: LeaderTracker;
  start(options: ExchangeOptions): Exchange;
}

export class MemberDiscovery {
  readonly #host: DiscoveryHost;
  #timer: Timer | null = null;
  #requestedAt = Number.NEGATIVE_INFINITY;
  /** The consecutive requests without a response. */
  #failures = 0;
  /** The target of an idle client's next request. Such a client has no other requests that would find a live server. */
  #source: Address = '';
  /**
   * The first response is a full status of several datagrams. With it the transport measures the path, which saves a
   * distant client two round trips on its first large response.
   */
  #wanted: 'brief' | 'full' = 'full';
  #isStopped = false;

  constructor(host: DiscoveryHost) {
    this.#host = host;
    host.tracker.onUnknownServer = (address) => {
      if (host.clock.now() - this.#requestedAt >= MEMBER_DISCOVERY_DELAY_MS) void this.#request(address);
    };
  }

  /** Call it again when a different cluster responds, which has its own members. */
  start(): void {
    this.#schedule(MEMBER_DISCOVERY_DELAY_MS);
  }

  /** A cluster has served this client for the first time. */
  onClusterFound(): void {
    if (this.#failures > 0) this.start();
  }

  onNotice(from: Address, status: ServerStatus): void {
    this.#host.tracker.addMembers(addressesIn(status, from));
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #schedule(delayMs: number): void {
    const { clock, tracker } = this.#host;
    this.#timer?.cancel();
    if (this.#isStopped) return;
    this.#timer = clock.after(delayMs, () => {
      const isIdle = !tracker.isAlive(tracker.current, clock.now());
      void this.#request(
        isIdle && tracker.candidates.includes(this.#source) ? this.#source : tracker.current,
      );
    });
  }

  async #request(pinned: Address): Promise<void> {
    const { clock, tracker } = this.#host;
    this.#timer?.cancel();
    this.#requestedAt = clock.now();
    const timeoutMs = TIMEOUT_MS + 2 * (tracker.estimate(pinned).smoothedMs ?? tracker.timeoutMs(pinned));
    const body = { type: 'status', followsMembers: this.#wanted } as const;
    const outcome = await this.#host.start({ body, pinned, timeoutMs }).outcome;
    if (this.#isStopped) return;
    if (outcome.type !== 'response' || outcome.body.type !== 'status') return this.#onFailure(pinned);
    const { status } = outcome.body;
    const hasLeader = status.leader !== null;
    if (hasLeader) tracker.setMembers(addressesIn(status, pinned));
    else tracker.addMembers(addressesIn(status, pinned));
    this.#source = hasLeader ? pinned : this.#serverAfter(pinned);
    this.#failures = 0;
    this.#wanted = 'brief';
    this.#schedule(MEMBER_LIST_EVERY_MS);
  }

  /** Tries the next server. The delay doubles each time that all have failed. */
  #onFailure(address: Address): void {
    const { tracker } = this.#host;
    const failedRounds = Math.floor(++this.#failures / tracker.candidates.length);
    if (failedRounds > 0) tracker.onAllTimedOut();
    this.#source = this.#serverAfter(address);
    this.#schedule(Math.min(MEMBER_DISCOVERY_DELAY_MS * 2 ** failedRounds, MEMBER_LIST_EVERY_MS));
  }

  #serverAfter(address: Address): Address {
    const { candidates } = this.#host.tracker;
    return candidates[(candidates.indexOf(address) + 1) % candidates.length] as Address;
  }
}

/** The client may reach the sender through a relay. It keeps that address, so that it does not bypass the relay. */
function addressesIn({ node, members }: ServerStatus, sender: Address): Address[] {
  return members.map(({ id, address }) => (id === node ? sender : address));
}
