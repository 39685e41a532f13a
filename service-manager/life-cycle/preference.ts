/** Returns a lock to its preferred node, which claims it after a period without trouble. */

import type { LockHandle } from '../../core/index.ts';
import type { Health } from '../health/health.ts';
import { Claim, type ClaimKind, companionLock } from './claim.ts';
import { tolerate } from './errors.ts';
import { poll, scoped } from './pause.ts';
import type { Placement } from './placement.ts';
import type { Preparation } from './preparation.ts';
import type { Site, Term } from './resource.ts';
import type { Runs } from './runs.ts';
import { readLock } from './ticks.ts';
import { IDLE_POLL_MS, PREFERRED_GAP_MS_MAX, PREFERRED_POLL_MS } from './timeouts.ts';

const PREFERRED: ClaimKind = {
  reason: 'preferred',
  pollMs: PREFERRED_POLL_MS,
  notice: 'Handing over to the preferred node.',
};
/** How often a standby looks for a claim while it expects one. */
const EXPECTANT_POLL_MS = 1_000;

export interface PreferredNode {
  readonly name: string;
  /** May become true later, since a unit can start before DHCP has given the machine its address or name. */
  readonly isThisNode: boolean;
  readonly afterMs: number;
}

/** `Pi1.local` and `pi1` are one machine. An IP address stays whole. */
export const shortName = (host: string): string => host.toLowerCase().replace(/\.[a-z].*/, '');

export interface PreferenceOptions {
  readonly node: PreferredNode;
  readonly health: Health;
  /** The preferred node waits if the service keeps failing there. */
  readonly runs: Runs;
  /** The preferred node claims the lock only while its address's interface is connected. */
  readonly address: { readonly isConnected: boolean } | null;
  /** The holder resigns only while its saves succeed. */
  readonly folder: { readonly mayMove: boolean } | null;
  /** The preferred node downloads the folder before it claims the lock. */
  readonly preparation: Preparation | null;
  /** The root of a group returns only with its dependents. */
  readonly placement: Placement | null;
}

export class Preference extends Claim {
  readonly #site: Site;
  readonly #options: PreferenceOptions;
  /** The waiters' sessions at the last poll. */
  #queue = '';
  #claimExpectedByMs = 0;

  constructor(site: Site, options: PreferenceOptions) {
    super(site, PREFERRED);
    this.#site = site;
    this.#options = options;
  }

  override async watchAsWaiter(signal: AbortSignal, stepBack: () => void): Promise<void> {
    await scoped(signal, (asOther, cancel) =>
      super.watchAsWaiter(
        asOther,
        stepBack,
        () => {
          if (this.#options.node.isThisNode) cancel();
          else this.#observeQueue().catch(tolerate(this.#site));
        },
        () => (this.#site.client.clock.now() < this.#claimExpectedByMs ? EXPECTANT_POLL_MS : IDLE_POLL_MS),
      ),
    );
    await this.#claim(signal);
  }

  override async watchAsHolder(term: Term, signal: AbortSignal, mayYield: () => boolean): Promise<void> {
    const { node, folder, placement } = this.#options;
    if (node.isThisNode) return;
    await super.watchAsHolder(
      term,
      signal,
      () => !node.isThisNode && folder?.mayMove !== false && placement?.mayMove !== false && mayYield(),
    );
  }

  /** Any node that joins the queue may be the preferred one, whose claim then follows. */
  async #observeQueue(): Promise<void> {
    const { client, name } = this.#site;
    const queue = (await readLock(client, name))?.waiters.map(({ session }) => session).join() ?? '';
    if (queue !== this.#queue)
      this.#claimExpectedByMs = client.clock.now() + this.#options.node.afterMs + PREFERRED_GAP_MS_MAX;
    this.#queue = queue;
  }

  async #claim(signal: AbortSignal): Promise<void> {
    const { client, name } = this.#site;
    const { node, health, address, runs, preparation, placement } = this.#options;
    let claim = null as LockHandle | null;
    const withdraw = async (): Promise<void> => {
      if (claim?.held) await claim.release().catch(tolerate(this.#site));
    };
    let isPrepared: (() => boolean) | null = null;
    let steadySince = client.clock.now();
    let respondedAt = steadySince;
    let { failedChecks } = health;
    await poll(this.#site, PREFERRED.pollMs, signal, async () => {
      const holder = (await client.locks.find(name))?.grants[0];
      const now = client.clock.now();
      const isSteady =
        now - respondedAt <= PREFERRED_GAP_MS_MAX &&
        failedChecks === health.failedChecks &&
        address?.isConnected !== false &&
        placement?.mayTakeFrom(holder?.session) !== false;
      respondedAt = now;
      failedChecks = health.failedChecks;
      if (!isSteady) {
        steadySince = now;
        isPrepared = null;
        await withdraw();
      } else if (now - steadySince >= node.afterMs && !claim?.held && (await runs.admitReturn())) {
        isPrepared ??= preparation === null ? () => true : await preparation.beginForClaim();
        if (!isPrepared?.()) return;
        claim = await client.lock(companionLock(name, PREFERRED.reason), { shared: true, signal });
      }
    });
    await withdraw();
  }
}
