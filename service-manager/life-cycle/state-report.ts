/**
 * Publishes this node's state for `status`, in an ephemeral key. A holder binds it to the service's lock. A standby has
 * one only while something is wrong or it prepares a move, and holds the shared lock NAME.standbys for it, so an idle
 * standby costs nothing.
 */

import { isOutage } from '../../core/client/request/retry.ts';
import type { LockHandle } from '../../core/index.ts';
import { describeDiskFault } from '../records/disk-faults.ts';
import type { Condition, StateName } from '../records/life-cycles.ts';
import { type StateRecord, stateKey } from '../records/life-cycles.ts';
import { companionLock } from './claim.ts';
import { tolerate } from './errors.ts';
import { invariant } from './invariant.ts';
import { explain, type State } from './machine.ts';
import { onAbort, pause, scoped } from './pause.ts';
import type { Participant, Site, Term } from './resource.ts';
import { REPORT_DELAY_MS } from './timeouts.ts';

const REFUSED_RETRY_MS = 30_000;
const STANDBY_TTL_MS = 10_000;
/** A node's agent reports its failing check. */
const REPORTED_BY_STANDBY: readonly StateName[] = ['waiting', 'not-ready', 'backing-off', 'deferring'];

export class StateReport implements Participant {
  readonly #site: Site;
  readonly #preferred: { readonly isThisNode: boolean } | null;
  readonly #reportedStates: readonly StateName[];
  readonly #ended = new AbortController();
  #record: StateRecord;
  /** Why the service is in its condition. */
  #conditionReason: string | null = null;
  /** What the owner must know about that. A start that is merely slow has none. */
  #trouble: string | null = null;
  #serviceLock: LockHandle | null = null;
  #standbyLock: LockHandle | null = null;
  #published = '';
  #isDue = false;
  #endPause = (): void => {};
  #isPublishing = false;
  #retry: Promise<void> | null = null;

  /**
   * `isService`: a failing check is reported too, so that `status` can point to --probe, and `folder restore` knows that
   * this node wants to run the service.
   */
  constructor(
    site: Site,
    preferred: { readonly isThisNode: boolean } | null,
    alias: string | undefined,
    isService: boolean,
  ) {
    this.#reportedStates = [...REPORTED_BY_STANDBY, ...(isService ? (['unhealthy'] as const) : [])];
    this.#preferred = preferred;
    this.#site = site;
    this.#record = { node: site.node, alias, state: 'joining', reason: null, warning: null, newer: [] };
  }

  async prepare({ lock }: Term): Promise<void> {
    this.#serviceLock = lock;
  }

  onChange(state: State): void {
    if (state.name === 'released') this.#serviceLock = null;
    if (state.name === 'ended') this.#ended.abort();
    if (state.name === 'holding' || state.name === 'stopped')
      invariant(this.#site, this.#serviceLock !== null, 'a holder reports under the service’s lock');
    const awaitedNode = 'awaitedNode' in state ? state.awaitedNode : undefined;
    this.update({
      state: state.name,
      reason: explain(state),
      awaitedNode,
      isPreferred: this.#preferred?.isThisNode,
    });
  }

  setCondition(condition: Condition | null, reason: string | null, trouble: string | null): void {
    if (condition === (this.#record.condition ?? null) && reason === this.#conditionReason) return;
    this.#trouble = trouble;
    this.#record = { ...this.#record, condition: condition ?? undefined };
    this.#conditionReason = reason;
    void this.#publishSoon();
    // `status` must neither say `starting` of a service that works, nor `ok` of one that does not.
    if (condition !== null) this.#endPause();
  }

  /** Returns whether that has changed anything. */
  update(changes: Partial<StateRecord>): boolean {
    const record = { ...this.#record, ...changes };
    if (JSON.stringify(record) === JSON.stringify(this.#record)) return false;
    this.#record = record;
    void this.#publishSoon();
    return true;
  }

  setProgramWarning(warning: string | null): void {
    const { node, warn } = this.#site;
    const programWarning = warning === null ? undefined : `on ${node}, ${warning}`;
    if (this.update({ programWarning }) && warning !== null) warn(`Warning: ${warning}`);
  }

  /** `status` takes the reasons for the condition and the disk's fault from `reason` and `programWarning`. */
  #describe(): StateRecord {
    const { node, condition, diskFault } = this.#record;
    if (condition === undefined) return this.#record;
    const troubles = [diskFault && describeDiskFault(diskFault), this.#trouble].filter(Boolean);
    return {
      ...this.#record,
      ...(condition === 'starting' && { state: 'starting', reason: this.#conditionReason }),
      ...(troubles.length > 0 && { programWarning: `on ${node}, ${troubles.join(', and ')}` }),
    };
  }

  async #publishSoon(): Promise<void> {
    const { signal } = this.#ended;
    this.#isDue = true;
    if (this.#isPublishing) return;
    this.#isPublishing = true;
    while (this.#isDue) {
      await scoped(signal, (settling, cancel) => {
        this.#endPause = cancel;
        return pause(this.#site.client.clock, REPORT_DELAY_MS, settling);
      });
      if (signal.aborted) return;
      this.#isDue = false;
      await this.#publish().catch((error: unknown) => {
        tolerate(this.#site)(error);
        const delayMs = isOutage(error) ? 0 : REFUSED_RETRY_MS;
        this.#published = '';
        this.#retry ??= pause(this.#site.client.clock, delayMs, signal).then(() => {
          this.#retry = null;
          void this.#publishSoon();
        });
      });
    }
    this.#isPublishing = false;
  }

  async #publish(): Promise<void> {
    const { client, name } = this.#site;
    const { signal } = this.#ended;
    const { state, newer, programWarning, isEdited, preparation } = this.#record;
    const isWrong =
      this.#reportedStates.includes(state) || newer.length > 0 || programWarning !== undefined || isEdited;
    if (this.#serviceLock !== null || !(isWrong || preparation)) {
      this.#standbyLock?.release({ durable: true }).catch(tolerate(this.#site));
      this.#standbyLock = null;
    } else if (!this.#standbyLock?.held) {
      const options = { shared: true, ttlMs: STANDBY_TTL_MS, signal };
      this.#standbyLock = await client.lock(companionLock(name, 'standbys'), options);
      onAbort(this.#standbyLock.signal, signal, () => void this.#publishSoon());
    }
    const lock = this.#serviceLock ?? this.#standbyLock;
    if (!lock?.held) return;
    const key = stateKey(name, lock.token);
    const value = JSON.stringify(this.#describe());
    if (key + value !== this.#published) await client.kv.put(key, value, { lock, bound: true });
    this.#published = key + value;
  }
}
