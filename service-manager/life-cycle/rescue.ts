/**
 * A rescue that the owner has ordered on this node, and its way back:
 *
 * 1. While no majority responds, the node runs the service under a local lease, in the state `rescuing`.
 * 2. Once one does, the node shares the lock NAME.rescue. The other candidates give way to that (rescue-claims.ts).
 * 3. When the service's lock is vacant, the node stops the service and campaigns. Its files win the takeover.
 * 4. As a resource, this starts after the folder, and ends the rescue.
 *
 * Invariant: if another client keeps the lock despite the claim, or keeps an earlier claim, the rescue ends for good.
 */

import type { LockHandle, LockInfo } from '../../core/index.ts';
import { untilAborted } from '../../host/process/stop-signal.ts';
import { companionLock } from './claim.ts';
import { tolerate } from './errors.ts';
import { invariant } from './invariant.ts';
import type { Stop } from './machine.ts';
import { pause, poll } from './pause.ts';
import type { Primary } from './primary.ts';
import type { Lease, Resource, Site, Term } from './resource.ts';
import { NO_MAJORITY_MS, RENEWAL_FRACTION_MIN, RESCUE_POLL_MS, VACANT_MS_MAX } from './timeouts.ts';
import { RENEWALS_OF_SURVIVOR } from './witness.ts';

/** If this node dies on its way back, the others give way for this long. */
const CLAIM_TTL_MS = 10_000;

/** What `failover rescue` has left on this node. It outlasts a reboot. */
export interface RescueOrder {
  /** Why the service must not start here, such as another machine that has its address. */
  findObstacle(): Promise<string | null>;
  remove(): void;
}

export class Rescue implements Resource {
  readonly #site: Site;
  readonly #order: RescueOrder;
  readonly #primary: Primary | null;
  readonly #ended = new AbortController();
  #isWatching = false;
  /** It counts polls, because a stall of this process is no silence of the cluster. */
  #silentMs = 0;
  #vacantMs = 0;
  #claim: LockHandle | null = null;
  /** The grants of other clients, by fencing token. */
  readonly #seen = new Map<number, { readonly expiresByMs: number; readonly renewals: number }>();
  #ownToken = 0;
  /** Null unless the service runs without the lock. */
  #term: Term<Lease> | null = null;

  constructor(site: Site, order: RescueOrder, primary: Primary | null) {
    this.#primary = primary;
    this.#site = site;
    this.#order = order;
  }

  get isActive(): boolean {
    return !this.#ended.signal.aborted;
  }

  async standBy(): Promise<void> {
    if (!this.#isWatching)
      void poll(this.#site, RESCUE_POLL_MS, this.#ended.signal, () => this.#watchCluster());
    this.#isWatching = true;
  }

  /** Resolves when the service must run without the lock, or when `signal` is aborted. */
  async untilDue(signal: AbortSignal): Promise<void> {
    const isDue = (): boolean => this.isActive && this.#silentMs >= NO_MAJORITY_MS;
    let reported: string | null = null;
    for (
      this.#silentMs = 0;
      this.isActive && !signal.aborted;
      await pause(this.#site.client.clock, RESCUE_POLL_MS, signal)
    ) {
      this.#silentMs += RESCUE_POLL_MS;
      if (!isDue()) continue;
      const obstacle = this.#primary?.impediment?.detail ?? (await this.#order.findObstacle());
      if (!isDue()) continue;
      if (obstacle === null) return;
      if (obstacle !== reported) this.#site.warn(`Warning: the rescue cannot continue yet: ${obstacle}`);
      reported = obstacle;
      this.#silentMs = 0;
    }
    await untilAborted(signal);
  }

  async rescue(term: Term<Lease>): Promise<void> {
    this.#term = term;
    if (!this.isActive) term.end({ reason: 'rival' });
  }

  async prepare({ lock }: Term): Promise<void> {
    this.#ownToken = lock.token;
  }

  async start(): Promise<void> {
    invariant(this.#site, this.#term === null, 'the run without the lock has ended before that with it');
    this.#end('The rescue has ended, and the service continues here under its lock.');
  }

  async stop(): Promise<void> {
    this.#term = null;
  }

  async finish(_term: Term, { reason }: Stop): Promise<void> {
    if (reason === 'error') this.#giveUp('this node cannot take the service over');
  }

  async leave(): Promise<void> {
    this.#ended.abort();
  }

  async #watchCluster(): Promise<void> {
    const { client, name } = this.#site;
    const { signal } = this.#ended;
    const sentAtMs = client.clock.now();
    const locks = await client.locks.list();
    this.#silentMs = 0;
    const { grants = [], waiters = [] } = locks.find(({ lock }) => lock === name) ?? {};
    const holder = grants.find(({ remainingMs }) => remainingMs > 0);
    const claims = locks.find(({ lock }) => lock === companionLock(name, 'rescue'))?.grants ?? [];
    for (const token of this.#seen.keys())
      if (![...grants, ...claims].some((grant) => grant.token === token)) this.#seen.delete(token);
    if (this.#isRival(holder, sentAtMs)) return this.#giveUp('another node holds the service’s lock');
    // Otherwise two rescues would both run until the dead nodes have left the lock.
    if (claims.some((claim) => claim.token < (this.#claim?.token ?? 0) && this.#isRival(claim, sentAtMs)))
      return this.#giveUp('another node has also rescued the service, and has claimed it first');
    if (!this.#claim?.held) {
      this.#claim = await client.lock(companionLock(name, 'rescue'), {
        shared: true,
        ttlMs: CLAIM_TTL_MS,
        signal,
      });
      // A holder that waits for the claim renews its lease too.
      this.#seen.clear();
      if (signal.aborted) await this.#claim.release({ durable: true });
      return;
    }
    const isVacant = holder === undefined && waiters.length === 0;
    this.#vacantMs = isVacant && this.#term === null ? this.#vacantMs + RESCUE_POLL_MS : 0;
    if (isVacant) this.#term?.end({ reason: 'majority' });
    if (this.#vacantMs > VACANT_MS_MAX) this.#giveUp('this node is not ready to take the lock');
  }

  /** Each new leader extends a dead holder's lease, but knows no address for it. */
  #isRival(grant: LockInfo['grants'][number] | undefined, sentAtMs: number): boolean {
    if (grant?.address === undefined || grant.token === this.#ownToken) return false;
    const { token, remainingMs, ttlMs } = grant;
    const before = this.#seen.get(token) ?? null;
    const hasRenewed =
      before !== null && sentAtMs + remainingMs - before.expiresByMs > ttlMs * RENEWAL_FRACTION_MIN;
    const renewals = (before?.renewals ?? 0) + Number(hasRenewed);
    // On a slow link, one renewal may not show between two responses, but several do.
    if (before === null || hasRenewed)
      this.#seen.set(token, { expiresByMs: this.#site.client.clock.now() + remainingMs, renewals });
    return renewals >= RENEWALS_OF_SURVIVOR;
  }

  #giveUp(cause: string): void {
    this.#end(
      `Warning: the rescue has ended, because ${cause}. This node keeps any files that it has changed.`,
    );
    this.#term?.end({ reason: 'rival' });
  }

  #end(message: string): void {
    if (!this.isActive) return;
    this.#ended.abort();
    this.#order.remove();
    this.#site.warn(message);
    if (this.#claim?.held) this.#claim.release({ durable: true }).catch(tolerate(this.#site));
  }
}
