/** The state shared by all users of one cluster: the history, and the values learned from responses. */

import { RECORD_BYTES_MAX, VALUE_BYTES_MAX } from '../../core/base/limits.ts';
import type { Fence } from '../../core/state-machine/commands.ts';
import type { Runner } from '../runner.ts';
import type { Step } from './history.ts';
import type { Incarnation } from './incarnation.ts';
import { type Feature, isFaultFree, type Plan } from './plan.ts';

export const KEYS = ['a', 'b', 'dir/a', 'dir/b', 'count'];
export const LOGS = ['events', 'ledger', 'queue'];
export const LOCKS = ['x', 'y'];

/**
 * The tokens, revisions, client ids and cursors that a cluster has issued. Clients may still use them after a restore.
 */
export interface IssuedValues {
  readonly tokens: Fence[];
  /** The highest revision that a write returned. */
  revision: number;
  readonly clientIds: {
    readonly clientId: string;
    readonly sender: string | undefined;
    /** The last sequence number used. */
    sequence: number;
    readonly workload: Workload;
  }[];
  /** Each cursor with the record before it and the workload that read it. */
  readonly cursors: {
    readonly log: string;
    readonly cursor: string;
    readonly offset: number;
    readonly uniqueText: string;
    readonly workload: Workload;
  }[];
}

export class Workload {
  readonly runner: Runner;
  readonly plan: Plan;
  readonly cluster: Incarnation;
  readonly issued: IssuedValues;
  readonly steps: Step[] = [];
  /** Checks that need the whole history. Each returns a problem, or null. */
  readonly checks: (() => string | null)[] = [];
  /** The last entry that a user saw of each key. Conditional writes use it, so that they succeed often. */
  readonly lastSeenEntries = new Map<string, { readonly value: string; readonly revision: number }>();
  /** The last offset that a user saw of each log. */
  readonly lastSeenOffsets = new Map<string, number>();
  /** How many calls had each kind of outcome. */
  readonly outcomes = { ok: 0, refused: 0, failed: 0, unknown: 0 };
  /** The records of the log `bulk`, which receives the bursts, as they were last read. The key is the offset. */
  readonly bulkRecords = new Map<number, string | null>();
  isFaultFree: boolean;
  readonly #singletons = new Map<unknown, unknown>();
  #counter = 0;
  #lastMs = 0;

  constructor(runner: Runner, plan: Plan, cluster: Incarnation, issued: IssuedValues) {
    this.runner = runner;
    this.plan = plan;
    this.cluster = cluster;
    this.issued = issued;
    this.isFaultFree = isFaultFree(plan);
  }

  has(feature: Feature): boolean {
    return this.plan.features.includes(feature);
  }

  /** Returns this workload's singleton of a class that holds the state of a group of operations. */
  singleton<T>(type: new (workload: Workload) => T): T {
    if (!this.#singletons.has(type)) this.#singletons.set(type, new type(this));
    return this.#singletons.get(type) as T;
  }

  /** Returns the simulated time, adjusted to increase strictly, so that consecutive calls never count as concurrent. */
  now(): number {
    this.#lastMs = Math.max(this.runner.events.now, this.#lastMs + 1e-7);
    return this.#lastMs;
  }

  /** A number that is unique in the run. */
  uniqueNumber(): number {
    return ++this.#counter + 1_000 * Math.floor(this.runner.events.now);
  }

  drawKey(): string {
    const { prng } = this.runner;
    // The longest allowed key, in four-byte characters.
    return this.plan.sizes.includes('limit') && prng.chance(0.1) ? '🫐'.repeat(128) : prng.pick(KEYS);
  }

  /** Returns a unique ASCII string, padded to at least `length` characters. */
  uniqueText(length: number): string {
    return `v${this.uniqueNumber().toString(36)}`.padEnd(length, '.');
  }

  drawValue(): string {
    const length = this.#drawLength(VALUE_BYTES_MAX);
    return length === 0 ? '' : this.uniqueText(length);
  }

  /** Draws a record. A record cannot be empty, so the size `empty` yields one byte. */
  drawRecord(): string {
    const length = this.#drawLength(RECORD_BYTES_MAX);
    return length === 0 ? '\n' : this.uniqueText(length);
  }

  #drawLength(limit: number): number {
    const { prng } = this.runner;
    switch (prng.chance(0.4) ? 'small' : prng.pick(this.plan.sizes)) {
      case 'empty':
        return 0;
      case 'small':
        return prng.between(8, 40);
      case 'datagram':
        // Including its headers, such a request is just below or just above the size of one datagram.
        return prng.between(1_080, 1_240);
      case 'fragments':
        return prng.between(1_300, Math.min(limit, 4_000));
      case 'limit':
        return limit - prng.between(0, 2);
    }
  }
}
