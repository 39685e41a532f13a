/**
 * Releases that the leader acknowledges before it writes them. It keeps such a release in memory, and writes it together
 * with the next entry. So a lock cycle waits for one synced write instead of two. If the leader dies first, the client
 * repeats the release (client/deferred-releases.ts).
 *
 * Every command of the service goes into the log through `propose`.
 *
 * Invariants:
 * - A kept release is in the log before any command that is proposed after it.
 * - No client waits for the lock of a kept release, and no key is bound to its grant.
 */

import { ChurnMap, ChurnSet } from '../../base/churn.ts';
import type { Reason } from '../../base/codes.ts';
import { EARLY_RELEASE_KEPT_MS, EARLY_RELEASES_MAX, HOLDERS_MAX } from '../../base/limits.ts';
import type { Clock, Timer } from '../../base/ports.ts';
import type { Command, Operation } from '../../state-machine/commands.ts';
import { lockOf } from '../../wire/lock-of.ts';
import type { Replicated } from '../replica/offer.ts';
import type { Proposed } from '../replica/proposals.ts';

export type Release = Extract<Operation, { type: 'release' }>;
type Request = Extract<Command, { type: 'request' }>;

export interface EarlyReleasesOptions extends Pick<Replicated, 'machine' | 'appliedIndex' | 'propose'> {
  readonly clock: Clock;
  /** Whether a majority has just answered this leader. */
  readonly isFollowed: () => boolean;
}

/** If the log takes no entry when a release is due, the leader tries again after this time. */
const RETRY_MS = 100;

export class EarlyReleases {
  readonly #options: EarlyReleasesOptions;
  /** The releases that are not in the log yet, by token, the oldest first. */
  readonly #kept = new ChurnMap<number, Request>();
  #keptSince = 0;
  /** The tokens of all acknowledged releases that are not applied yet. */
  readonly #acknowledged = new ChurnSet<number>();
  /** The index of the last acknowledged release in the log. */
  #lastIndex = 0;
  /** The index of the last entry for each lock, until that entry is applied. */
  readonly #onWay = new ChurnMap<string, number>();
  /** Reads that wait until an entry is applied, in the order of the indexes. */
  #waiting: { readonly index: number; readonly run: () => void }[] = [];
  #timer: Timer | null = null;

  constructor(options: EarlyReleasesOptions) {
    this.#options = options;
  }

  /** Appends the kept releases to the log, and then the command. */
  propose(command: Command, growing: boolean): Proposed {
    const refused = this.write();
    if (refused !== null) return { refused };
    return this.#append(command, growing);
  }

  #append(command: Command, growing: boolean): Proposed {
    const proposed = this.#options.propose(command, growing);
    const lock = command.type === 'request' ? lockOf(command.operation) : null;
    if (lock !== null && 'index' in proposed) this.#onWay.set(lock, proposed.index);
    return proposed;
  }

  /** Whether this release will end its grant and change nothing else, so that its answer is certain. */
  mayKeep(session: number, { lock, owner, token }: Release): boolean {
    const machine = this.#options.machine();
    const grant = machine.grant(token);
    if (grant?.session !== session || grant.owner !== owner || grant.lock !== lock) return false;
    if (grant.depth > 1 || machine.kv.hasBound(token)) return false;
    if (this.#onWay.has(lock)) return false;
    const [waiter] = machine.waiters(lock);
    if (waiter !== undefined) return false;
    // A leader that wakes from a pause may not know that its successor has taken the lock from this holder.
    if (!this.#options.isFollowed()) return false;
    // At the limit of holders, the leader would refuse the next acquire for a grant that is released.
    const { grants, waiters } = machine.counts;
    return grants + waiters < HOLDERS_MAX && this.#kept.size < EARLY_RELEASES_MAX;
  }

  keep(token: number, command: Request): void {
    if (this.#kept.size === 0) this.#keptSince = this.#options.clock.now();
    this.#kept.set(token, command);
    this.#acknowledged.add(token);
    if (this.#timer === null) this.#lookAfter(EARLY_RELEASE_KEPT_MS);
  }

  /** Whether this very request is kept, and so not in the log yet. */
  isKept({ token }: Release, request: { readonly session: number; readonly sequence: number }): boolean {
    const kept = this.#kept.get(token);
    return kept?.session === request.session && kept.sequence === request.sequence;
  }

  /** Whether the holder of this grant has been told that it is released. */
  isAcknowledged(token: number): boolean {
    return this.#acknowledged.has(token);
  }

  /** Appends the kept releases to the log. Returns null, or the reason why the log takes no entry now. */
  write(): Reason | null {
    if (this.#kept.size === 0) return null;
    for (const [token, command] of [...this.#kept]) {
      const proposed = this.#append(command, false);
      if ('refused' in proposed) return proposed.refused;
      this.#kept.delete(token);
      this.#lastIndex = proposed.index;
    }
    return null;
  }

  /** Calls `run` once the state has every release that is acknowledged by now. Returns as `write` does. */
  whenApplied(run: () => void): Reason | null {
    const refused = this.write();
    if (refused !== null) return refused;
    if (this.#lastIndex <= this.#options.appliedIndex()) run();
    else this.#waiting.push({ index: this.#lastIndex, run });
    return null;
  }

  /** One timer serves all releases. A busy leader writes them long before it rings. */
  #lookAfter(delayMs: number): void {
    const { clock } = this.#options;
    this.#timer = clock.after(delayMs, () => {
      this.#timer = null;
      if (this.#kept.size === 0) return;
      const leftMs = this.#keptSince + EARLY_RELEASE_KEPT_MS - clock.now();
      if (leftMs >= 1) this.#lookAfter(leftMs);
      else if (this.write() !== null) this.#lookAfter(RETRY_MS);
    });
  }

  applied(index: number, command: Command): void {
    if (command.type !== 'request') return;
    const { operation } = command;
    const lock = lockOf(operation);
    if (lock !== null && this.#onWay.get(lock) === index) this.#onWay.delete(lock);
    if (operation.type !== 'release') return;
    this.#acknowledged.delete(operation.token);
    while (this.#waiting.length > 0 && (this.#waiting[0]?.index ?? 0) <= index) this.#waiting.shift()?.run();
  }

  /** This server no longer leads. The clients repeat their releases to the next leader. */
  stopServing(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#kept.clear();
    this.#acknowledged.clear();
    this.#onWay.clear();
    this.#waiting = [];
    this.#lastIndex = 0;
  }
}
