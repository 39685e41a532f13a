/**
 * Deferred releases: the leader acknowledges a release at once, buffers it in memory, and writes it with the next
 * entry. A lock cycle then waits for one fsync instead of two. If the leader fails first, the client resends the
 * release to the next leader.
 *
 * Invariants:
 * - A buffered release enters the log before any command that is proposed after it (service-proposer.ts).
 * - The lock of a buffered release has no waiters, and its grant has no ephemeral keys.
 */

import { ChurnMap, ChurnSet } from '../../../base/churn.ts';
import type { Reason } from '../../../base/codes.ts';
import { DEFERRED_RELEASE_DELAY_MS_MAX, DEFERRED_RELEASES_MAX, HOLDERS_MAX } from '../../../base/limits.ts';
import type { Timer } from '../../../base/ports.ts';
import { RECHECK_MS } from '../../../base/timeouts.ts';
import type { Command, Operation } from '../../../state-machine/commands.ts';
import { lockOf } from '../../../wire/traits.ts';
import type { PauseAwareTime } from '../../pause-aware-clock.ts';
import type { ReplicatedState } from '../../replica/interface.ts';
import type { Proposals } from '../../replica/proposals.ts';

export type Release = Extract<Operation, { type: 'release' }>;
type Request = Extract<Command, { type: 'request' }>;

export interface DeferredReleasesOptions {
  readonly replica: ReplicatedState;
  readonly proposals: Proposals;
  readonly clock: PauseAwareTime;
}

export class DeferredReleases {
  readonly #options: DeferredReleasesOptions;
  /** The releases that are not in the log yet, by token, the oldest first. */
  readonly #buffered = new ChurnMap<number, Request>();
  #bufferedSince = 0;
  /** The tokens of all acknowledged releases that are not applied yet. */
  readonly #acknowledged = new ChurnSet<number>();
  /** The index of the last acknowledged release in the log. */
  #lastIndex = 0;
  /** The index of the last entry for each lock, until that entry is applied. */
  readonly #pendingLockIndexes = new ChurnMap<string, number>();
  /** Reads that wait until an entry is applied, in the order of the indexes. */
  #waitingReads: { readonly index: number; readonly run: () => void }[] = [];
  #timer: Timer | null = null;

  constructor(options: DeferredReleasesOptions) {
    this.#options = options;
  }

  /** Records a new entry. Until it is applied, no release of the lock that it concerns is deferred. */
  proposed(index: number, command: Command): void {
    const lock = command.type === 'request' ? lockOf(command.operation) : null;
    if (lock !== null) this.#pendingLockIndexes.set(lock, index);
  }

  /**
   * Whether a release may be deferred: it must do nothing but end its grant, so that its result is known in advance.
   */
  mayDefer(session: number, { lock, owner, token }: Release): boolean {
    const machine = this.#options.replica.machine;
    const grant = machine.grant(token);
    if (grant?.session !== session || grant.owner !== owner || grant.lock !== lock) return false;
    if (grant.depth > 1 || machine.kv.hasEphemeralKeys(token)) return false;
    if (this.#pendingLockIndexes.has(lock)) return false;
    const [waiter] = machine.waiters(lock);
    if (waiter !== undefined) return false;
    // After a pause, this leader may not know that a successor has already revoked the grant.
    if (!this.#options.replica.hasRecentQuorum) return false;
    // At HOLDERS_MAX, the released grant would still count and cause the next acquire to be refused.
    const { grants, waiters } = machine.counts;
    return grants + waiters < HOLDERS_MAX && this.#buffered.size < DEFERRED_RELEASES_MAX;
  }

  defer(token: number, command: Request): void {
    if (this.#buffered.size === 0) this.#bufferedSince = this.#options.clock.now();
    this.#buffered.set(token, command);
    this.#acknowledged.add(token);
    if (this.#timer === null) this.#scheduleFlush(DEFERRED_RELEASE_DELAY_MS_MAX);
  }

  /** Whether this exact request is buffered and not yet in the log. */
  isBuffered({ token }: Release, request: { readonly session: number; readonly sequence: number }): boolean {
    const buffered = this.#buffered.get(token);
    return buffered?.session === request.session && buffered.sequence === request.sequence;
  }

  /** Whether the release of this grant has been acknowledged to its holder. */
  isAcknowledged(token: number): boolean {
    return this.#acknowledged.has(token);
  }

  /** Proposes the buffered releases. Returns the reason for a refusal, or null. */
  flush(): Reason | null {
    if (this.#buffered.size === 0) return null;
    for (const [token, command] of [...this.#buffered]) {
      const proposed = this.#options.proposals.propose(command);
      if ('refused' in proposed) return proposed.refused;
      this.proposed(proposed.index, command);
      this.#buffered.delete(token);
      this.#lastIndex = proposed.index;
    }
    return null;
  }

  /** Calls `run` once all releases acknowledged so far are applied. Returns the reason for a refusal, or null. */
  whenApplied(run: () => void): Reason | null {
    const refused = this.flush();
    if (refused !== null) return refused;
    if (this.#lastIndex <= this.#options.replica.appliedIndex) run();
    else this.#waitingReads.push({ index: this.#lastIndex, run });
    return null;
  }

  /** One timer serves all releases. A busy leader flushes them long before it fires. */
  #scheduleFlush(delayMs: number): void {
    const { clock } = this.#options;
    this.#timer = clock.after(delayMs, () => {
      this.#timer = null;
      if (this.#buffered.size === 0) return;
      const remainingMs = this.#bufferedSince + DEFERRED_RELEASE_DELAY_MS_MAX - clock.now();
      if (remainingMs >= 1) this.#scheduleFlush(remainingMs);
      else if (this.flush() !== null) this.#scheduleFlush(RECHECK_MS);
    });
  }

  applied(index: number, command: Command): void {
    if (command.type !== 'request') return;
    const { operation } = command;
    const lock = lockOf(operation);
    if (lock !== null && this.#pendingLockIndexes.get(lock) === index) this.#pendingLockIndexes.delete(lock);
    if (operation.type !== 'release') return;
    this.#acknowledged.delete(operation.token);
    while (this.#waitingReads.length > 0 && (this.#waitingReads[0]?.index ?? 0) <= index)
      this.#waitingReads.shift()?.run();
  }

  /** Called on loss of leadership. Clients resend their releases to the next leader. */
  stopServing(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#buffered.clear();
    this.#acknowledged.clear();
    this.#pendingLockIndexes.clear();
    this.#waitingReads = [];
    this.#lastIndex = 0;
  }
}
