/**
 * Makes a candidate give way to a node that has rescued the service (rescue.ts). That node can claim the lock only once
 * a majority responds, so a candidate that has just booted or lacked a majority leaves it a few seconds for that.
 *
 * Invariant: any other takeover only reads the claim, beside its other reads.
 */

import { ELECTIONS_PREFIX } from '../../core/client/recipes/layout.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import { readClaims } from './claim.ts';
import { tolerate } from './errors.ts';
import { pause } from './pause.ts';
import type { Participant, Site } from './resource.ts';
import type { Impediment } from './start-decision.ts';
import { pollOnTicks } from './ticks.ts';
import { CLAIM_WAIT_MS, IDLE_POLL_MS, RESCUE_GAP_MS_MAX } from './timeouts.ts';

const WAITING_POLL_MS = 250;

export class RescueClaims implements Participant {
  readonly #site: Site;
  #hasJustBooted: boolean;
  #isClaimed = false;
  #respondedAtMs = 0;
  #waitUntilMs = Number.NEGATIVE_INFINITY;

  constructor(site: Site, hasJustBooted: boolean) {
    this.#site = site;
    this.#hasJustBooted = hasJustBooted;
  }

  async standBy(signal: AbortSignal): Promise<void> {
    this.#respondedAtMs = this.#site.client.clock.now();
    void pollOnTicks(this.#site, IDLE_POLL_MS, signal, async () => {
      await this.#read();
      if (this.#isWaiting && (await this.#runsElsewhere()) && !signal.aborted)
        this.#waitUntilMs = Number.NEGATIVE_INFINITY;
    });
  }

  async check(): Promise<Impediment | null> {
    if (!this.#isClaimed) return null;
    return { kind: 'rescued-elsewhere', detail: 'another node has rescued the service, and goes first' };
  }

  /** Resolves to whether there is a claim, once a rescuing node has had its time to make one. */
  async awaitClaim(signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#site.client;
    for (; !signal.aborted; await pause(clock, WAITING_POLL_MS, signal)) {
      await outlastOutage(clock, () => this.#read(), { signal }).catch(tolerate(this.#site));
      if (this.#isClaimed || !this.#isWaiting) break;
    }
    return this.#isClaimed;
  }

  get #isWaiting(): boolean {
    return this.#site.client.clock.now() < this.#waitUntilMs;
  }

  async #read(): Promise<void> {
    const { client, name } = this.#site;
    this.#isClaimed = (await readClaims(client, name, 'rescue')).length > 0;
    const nowMs = client.clock.now();
    if (this.#hasJustBooted || nowMs - this.#respondedAtMs > RESCUE_GAP_MS_MAX)
      this.#waitUntilMs = nowMs + CLAIM_WAIT_MS;
    this.#hasJustBooted = false;
    this.#respondedAtMs = nowMs;
  }

  /** A holder writes the election's key once its own wait is over. Taking over from such a holder is an ordinary move. */
  async #runsElsewhere(): Promise<boolean> {
    const { client, name } = this.#site;
    if ((await client.kv.get(ELECTIONS_PREFIX + name)) === null) return false;
    const { grants = [] } = (await client.locks.list()).find(({ lock }) => lock === name) ?? {};
    return grants.some(({ address, remainingMs }) => address !== undefined && remainingMs > 0);
  }
}
