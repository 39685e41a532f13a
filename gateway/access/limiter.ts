/**
 * Enforces the limits of API tokens at one gateway.
 *
 * The gateway counts a token's usage in the cluster, and then adds everything that a request may have created. When that
 * estimate reaches the limit or becomes old, it counts again.
 *
 * Invariants:
 * - A request is refused only after a count that began after it arrived, and never if it creates nothing.
 * - Between two counts a gateway admits at most the room that it found. So N gateways admit at most N times the limit.
 */

import type { Client, Clock } from 'bramble';
import { sleep } from '../../core/base/ports.ts';
import { parseDuration } from '../../host/parsing/durations.ts';
import { problem } from '../http/problem.ts';
import type { Limits, Table } from './limits-file.ts';
import type { Principal } from './tokens.ts';
import { countNew, countUsage } from './usage.ts';

const COUNT_VALID_MS = 2_000;
/** After a count, the next one waits for this many times its duration, so that a refused client cannot load the leader. */
const PAUSE_FACTOR = 3;
const PAUSE_MS_MAX = 1_000;
/** An acquire may wait for long, but after this time it is in the lock's queue, where a count finds it. */
const ACQUIRE_MS_MAX = 500;

/** One token's use of one table. */
class Usage {
  readonly #clock: Clock;
  /** The admitted requests that a count might miss. */
  readonly #inFlight = new Set<Promise<unknown>>();
  #running: Promise<unknown> = Promise.resolve();
  #next: Promise<void> | null = null;
  #pauseEndsAt = 0;
  #validUntil = Number.NEGATIVE_INFINITY;
  #limit = 0;
  estimate = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A count stops at its limit, so it says nothing about a higher one. */
  isCurrentFor(limit: number): boolean {
    return this.#limit === limit && this.#clock.now() < this.#validUntil;
  }

  add(count: number, request: Promise<unknown>): void {
    this.estimate += count;
    const settled = request.catch(() => {}).then(() => void this.#inFlight.delete(settled));
    this.#inFlight.add(settled);
  }

  /** Resolves after a count that begins after this call. Callers that wait at the same time share it. */
  recount(limit: number, count: () => Promise<number>): Promise<void> {
    const clock = this.#clock;
    this.#next ??= this.#running.then(async () => {
      // Meanwhile, those that waited for the previous count are admitted.
      await sleep(clock, Math.max(0, this.#pauseEndsAt - clock.now()));
      this.#next = null;
      this.#validUntil = Number.NEGATIVE_INFINITY;
      await Promise.all(this.#inFlight);
      const startedAt = clock.now();
      this.estimate = await count();
      this.#limit = limit;
      this.#validUntil = clock.now() + COUNT_VALID_MS;
      this.#pauseEndsAt = clock.now() + Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * (clock.now() - startedAt));
    });
    this.#running = this.#next.catch(() => {});
    return this.#next;
  }
}

interface TokenState extends Readonly<Record<Table, Usage>> {
  /** When the requests so far would have ended at the permitted rate. */
  busyUntil: number;
}

export class Limiter {
  readonly #file: { readonly content: ReadonlyMap<string, Limits> } | null;
  readonly #client: Client;
  readonly #clock: Clock;
  /** A reload of the token file creates new principals, whose prefixes may differ. */
  readonly #states = new WeakMap<Principal, TokenState>();

  constructor(file: { readonly content: ReadonlyMap<string, Limits> } | null, client: Client, clock: Clock) {
    this.#file = file;
    this.#client = client;
    this.#clock = clock;
  }

  /** Throws if the token has exceeded its rate. It may send one second's requests at once. */
  admit(principal: Principal): void {
    const rate = this.#limitsOf(principal)?.requestsPerSecond;
    if (rate === undefined) return;
    const state = this.#stateOf(principal);
    const now = this.#clock.now();
    if (state.busyUntil - now > 1_000 - 1_000 / rate + 1e-6)
      throw problem(
        'too-many-requests',
        `The token "${principal.name}" is limited to ${rate} requests per second`,
        { 'retry-after': '1' },
      );
    state.busyUntil = Math.max(state.busyUntil, now) + 1_000 / rate;
  }

  hasLimit(principal: Principal, table: Table): boolean {
    return this.#limitsOf(principal)?.[table] !== undefined;
  }

  checkTtl(principal: Principal, ttlMs: number | undefined): void {
    const limit = this.#limitsOf(principal)?.ttl;
    if (limit !== undefined && (ttlMs ?? 0) > (parseDuration(limit) as number))
      throw problem(
        'over-limit',
        `The token "${principal.name}" is limited to a TTL of ${limit}; ask for a shorter one`,
      );
  }

  /** Runs `create` unless those of `names` that are new exceed the token's limit. Null stands for a lock without a lease. */
  within<T>(
    principal: Principal,
    table: Table,
    names: readonly string[] | null,
    create: () => Promise<T>,
  ): Promise<T> {
    const limit = this.#limitsOf(principal)?.[table];
    if (limit === undefined || names?.length === 0) return create();
    const usage = this.#stateOf(principal)[table];
    const admit = (count: number): Promise<T> => {
      const result = create();
      usage.add(
        count,
        table === 'leases' ? Promise.race([result, sleep(this.#clock, ACQUIRE_MS_MAX)]) : result,
      );
      return result;
    };
    const countAndAdmit = async (): Promise<T> => {
      const count = names === null ? 1 : await countNew(this.#client, table, [...new Set(names)]);
      if (count === 0) return create();
      await usage.recount(limit, () => countUsage(this.#client, principal, table, limit));
      if (usage.estimate + count <= limit) return admit(count);
      const detail = `The token "${principal.name}" is limited to ${limit} ${table}, and this request would exceed that`;
      throw problem('over-limit', detail);
    };
    const most = names?.length ?? 1;
    return usage.isCurrentFor(limit) && usage.estimate + most <= limit ? admit(most) : countAndAdmit();
  }

  #limitsOf({ isAuthenticated, name }: Principal): Limits | undefined {
    return isAuthenticated ? this.#file?.content.get(name) : undefined;
  }

  #stateOf(principal: Principal): TokenState {
    const clock = this.#clock;
    const state = this.#states.get(principal) ?? {
      busyUntil: 0,
      keys: new Usage(clock),
      logs: new Usage(clock),
      leases: new Usage(clock),
    };
    this.#states.set(principal, state);
    return state;
  }
}
