/**
 * Lets a standby tell a dead holder from one that the same outage has cut off. The servers cannot: to them, both stop
 * renewing. So the standby polls the lock, and remembers which holders it has seen alive since its own last outage.
 */

import type { LockInfo } from '../../core/index.ts';
import type { Site } from './resource.ts';
import { pollOnTicks, readLock } from './ticks.ts';
import { IDLE_POLL_MS, RENEWAL_FRACTION_MIN, WITNESS_OUTAGE_MS_MIN } from './timeouts.ts';

const POLLS_PER_TTL = 10;
const POLL_MS_MIN = 250;
/** A holder survives an outage of this part of its TTL. */
const OUTAGE_FRACTION = 1 / 4;
/** One extension of a lease proves nothing: a new leader may grant it, or the renewal may have waited in a buffer. */
export const RENEWALS_OF_SURVIVOR = 2;

type Grant = LockInfo['grants'][number];

export class Witness {
  readonly #site: Site;
  readonly #pollMs: number;
  #respondedAtMs: number;
  /** The previous response; null before the first. */
  #seen: { readonly token: number | undefined; readonly expiresByMs: number } | null = null;
  #renewals = 0;
  /** The holders from this fencing token on were alive after the last outage. */
  #aliveFrom = Number.POSITIVE_INFINITY;

  constructor(site: Site) {
    this.#site = site;
    this.#pollMs = Math.max(POLL_MS_MIN, Math.min(IDLE_POLL_MS, site.ttlMs / POLLS_PER_TTL));
    this.#respondedAtMs = site.client.clock.now();
  }

  /** Resolves after the first poll, which must precede this node's request, because that ends an expired lease. */
  observe(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      void pollOnTicks(this.#site, this.#pollMs, signal, () => this.#poll().finally(resolve));
    });
  }

  /** Whether this holder fell silent while this node could reach the cluster. */
  sawEndOf(token: number): boolean {
    return token >= this.#aliveFrom && !this.#isCutOff();
  }

  #isCutOff(): boolean {
    const { client, ttlMs } = this.#site;
    const silenceMs = client.clock.now() - this.#respondedAtMs - this.#pollMs;
    return silenceMs > Math.max(WITNESS_OUTAGE_MS_MIN, ttlMs * OUTAGE_FRACTION);
  }

  async #poll(): Promise<void> {
    const { client, name } = this.#site;
    const sentAtMs = client.clock.now();
    const grant = (await readLock(client, name))?.grants[0];
    const before = this.#seen;
    const wasCutOff = this.#isCutOff();
    this.#respondedAtMs = client.clock.now();
    this.#seen = { token: grant?.token, expiresByMs: this.#respondedAtMs + (grant?.remainingMs ?? 0) };
    if (wasCutOff) {
      this.#aliveFrom = Number.POSITIVE_INFINITY;
      this.#renewals = 0;
    }
    if (grant === undefined || grant.token >= this.#aliveFrom) return;
    if (grant.token === before?.token) {
      const gainMs = sentAtMs + grant.remainingMs - before.expiresByMs;
      if (!wasCutOff && gainMs > grant.ttlMs * RENEWAL_FRACTION_MIN) this.#renewals++;
      if (this.#renewals >= RENEWALS_OF_SURVIVOR) this.#aliveFrom = grant.token;
    } else if (!wasCutOff && (before !== null || (await this.#hasReachedLeader(grant)))) {
      this.#aliveFrom = grant.token;
    }
  }

  /** A process that has just started knows of no outage. But after one, the leader has not heard from the holder. */
  async #hasReachedLeader({ token }: Grant): Promise<boolean> {
    const { client, name } = this.#site;
    const grants = (await client.locks.list()).find(({ lock }) => lock === name)?.grants ?? [];
    return grants.some((grant) => grant.token === token && grant.address !== undefined);
  }
}
