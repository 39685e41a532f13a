/**
 * Takes the root of a group to a node on which more of its dependents are ready, as `findBetterNode`
 * (start-decision.ts) says. It names that standby as its successor (move-request.ts).
 *
 * Invariants:
 * - The root gives the lock up only for a standby that is in the queue, so it never stays down for a dependent.
 * - It does not send the group to a node again on which it has failed since.
 */

import { dependentsOf, missingOn } from '../records/groups.ts';
import type { Condition } from '../records/life-cycles.ts';
import type { State, Stop } from './machine.ts';
import type { Membership } from './membership.ts';
import { requestSuccessor } from './move-request.ts';
import { briefly } from './pause.ts';
import type { Participant, Site, Term } from './resource.ts';
import { readRuns } from './runs.ts';
import { findBetterNode } from './start-decision.ts';
import { pollOnTicks } from './ticks.ts';
import { GROUP_MOVE_AFTER_MS, HANDOVER_RETRY_MS, IDLE_POLL_MS } from './timeouts.ts';

interface Target {
  readonly node: string;
  readonly session: number;
  readonly missing: readonly string[];
}

export interface PlacementOptions {
  readonly membership: Membership;
  readonly folder: { readonly mayMove: boolean } | null;
}

export class Placement implements Participant {
  readonly #site: Site;
  readonly #options: PlacementOptions;
  /** For each node to which this one has sent the group, the fencing token that it had then. */
  readonly #sent = new Map<string, number>();
  #term: Term | null = null;
  #holding = new AbortController();
  #condition: Condition | null = null;
  /** The standby for which this term ends, if it does. */
  #target: Target | undefined;
  #moveAfterMs = 0;
  #returnAfterMs = 0;

  constructor(site: Site, options: PlacementOptions) {
    this.#site = site;
    this.#options = options;
  }

  /** Whether the dependents on this node are likely to complete a hand-over. */
  get mayMove(): boolean {
    const { client, name, node } = this.#site;
    const { members, services } = this.#options.membership;
    const dependents = dependentsOf(services, name);
    const isPinned = members.some(
      (each) => each.node === node && each.isPinned && dependents.includes(each.name),
    );
    return !isPinned && client.clock.now() >= this.#returnAfterMs;
  }

  /**
   * Whether a return from the holder with this session would leave no dependent behind, and would last. After a failed
   * start here, it would otherwise be repeated whenever the cluster has forgotten that.
   */
  mayTakeFrom(session: number | undefined): boolean {
    const { name, node } = this.#site;
    const { members, services } = this.#options.membership;
    const holder = members.find((each) => each.name === name && each.session === session);
    const missingThere = missingOn(services, name, holder?.node);
    const proven = services.map((each) => (each.hasFailedStart ? { ...each, isReady: false } : each));
    const missing = missingOn(proven, name, node);
    const others = members
      .filter((each) => each.name === name)
      .map((each) => ({ missing: missingOn(proven, name, each.node) }));
    if (holder !== undefined && findBetterNode(missing, others) !== undefined) return false;
    return missing.every((dependent) => missingThere.includes(dependent));
  }

  async prepare(term: Term): Promise<void> {
    this.#term = term;
    this.#target = undefined;
  }

  /** For the admission. A failed start would cost more than a later move, so a node that has had one does not count. */
  async hasBetterStandby(signal: AbortSignal): Promise<boolean> {
    if (this.#site.client.clock.now() < this.#moveAfterMs) return false;
    await this.#options.membership.refresh();
    const target = await this.#findTarget(() => 0);
    if (!signal.aborted) this.#target = target;
    return target !== undefined;
  }

  onCondition(condition: Condition | null): void {
    this.#condition = condition;
  }

  onChange(state: State): void {
    if (state.name === 'stopping' && state.stop.reason === 'dependent-unsaved') {
      this.#site.warn('The service stays on this node, because the final save of a dependent has failed.');
      this.#returnAfterMs = this.#site.client.clock.now() + HANDOVER_RETRY_MS;
    }
    this.#holding.abort();
    if (state.name !== 'holding') return;
    this.#target = undefined;
    this.#holding = new AbortController();
    void this.#watch(this.#term as Term, this.#holding.signal);
  }

  async finish({ lock }: Term, { reason }: Stop): Promise<void> {
    const target = this.#target;
    if (target === undefined || !lock.held || (reason !== 'group' && reason !== 'better-node')) return;
    this.#sent.set(target.node, lock.token);
    this.#moveAfterMs = this.#site.client.clock.now() + HANDOVER_RETRY_MS;
    await briefly(this.#site, requestSuccessor(this.#site, lock, target.session));
  }

  /** The delay outlasts a restart of a dependent's unit. */
  #watch({ end }: Term, signal: AbortSignal): Promise<void> {
    const { clock } = this.#site.client;
    let betterSinceMs: number | null = null;
    return pollOnTicks(this.#site, IDLE_POLL_MS, signal, async () => {
      const mayMove =
        this.#condition === 'working' && this.#options.folder?.mayMove !== false && this.mayMove;
      const found = mayMove
        ? await this.#findTarget((node) => this.#sent.get(node) ?? Number.POSITIVE_INFINITY)
        : undefined;
      const target = found && (await this.#wouldGain(found)) ? found : undefined;
      betterSinceMs = target === undefined ? null : (betterSinceMs ?? clock.now());
      if (target === undefined || signal.aborted) return;
      if (clock.now() < Math.max((betterSinceMs as number) + GROUP_MOVE_AFTER_MS, this.#moveAfterMs)) return;
      this.#target = target;
      this.#site.notice(`Handing over to ${target.node}, because a dependent cannot run here.`);
      end({ reason: 'group' });
    });
  }

  /** A dependent cannot follow while a node without --with holds its lock, as while that setting is being added. */
  async #wouldGain(target: Target): Promise<boolean> {
    const { client, name, node } = this.#site;
    const { members, services } = this.#options.membership;
    const gained = missingOn(services, name, node).filter((dependent) => !target.missing.includes(dependent));
    const locks = await client.locks.findMany(gained);
    return gained.some((dependent) => {
      const holder = locks
        .find(({ lock }) => lock === dependent)
        ?.grants.find(({ remainingMs }) => remainingMs > 0);
      return holder === undefined || members.some(({ session }) => session === holder.session);
    });
  }

  /** `forgivenUpTo` returns the last fencing token whose failure on that node does not count. */
  async #findTarget(forgivenUpTo: (node: string) => number): Promise<Target | undefined> {
    const { client, name, node } = this.#site;
    const { members, services } = this.#options.membership;
    const missing = missingOn(services, name, node);
    const others = members
      .filter((each) => each.name === name)
      .map((each) => ({ ...each, missing: missingOn(services, name, each.node) }));
    if (findBetterNode(missing, others) === undefined) return undefined;
    const [locks, runs] = await Promise.all([client.locks.list(), readRuns(client, name)]);
    const waiters = locks.find(({ lock }) => lock === name)?.waiters ?? [];
    // The leader has no address of a waiter that died before its election.
    const standbys = waiters
      .flatMap(({ session, address }) => (address && others.find((each) => each.session === session)) || [])
      .filter(
        (each) => !runs.some((run) => run.node === each.node && run.failedToken > forgivenUpTo(run.node)),
      );
    return findBetterNode(missing, standbys);
  }
}
