/**
 * One client process of the API simulation. It calls the library, classifies each outcome, and fails the run on an
 * error that the plan does not justify. The model checks whether a response is consistent with the state.
 */

import { CODES, type Reason } from '../../core/base/codes.ts';
import { BrambleError, LockLostError, RefusedError, UsageError } from '../../core/base/errors.ts';
import type { Prng } from '../../core/base/prng.ts';
import { Client } from '../../core/client/client.ts';
import type { LockHandle } from '../../core/client/lock/lock.ts';
import type { Address } from '../../core/transport/interface.ts';
import type { ClientRole } from '../../core/wire/keys.ts';
import { DriftingClock } from '../world/clock.ts';
import type { Life } from '../world/events.ts';
import { abbreviate, type Step } from './history.ts';
import type { Model } from './model.ts';
import type { Workload } from './workload.ts';

type Outcome<T> =
  | { readonly type: 'ok'; readonly value: T }
  /** The server rejected the call because of the replicated state, such as a missing key. */
  | { readonly type: 'refused'; readonly reason: Reason }
  /** The call had no effect, for a reason that does not depend on the model's state. */
  | { readonly type: 'failed'; readonly reason: Reason }
  | { readonly type: 'unknown'; readonly reason: Reason };

export type Call<T> = Outcome<T> & { readonly label: string; readonly fromMs: number; readonly toMs: number };

export interface CallOptions {
  /** The cluster version that the call needs, if it is above the lowest that serves. */
  readonly minVersion?: number;
  /** The reasons with which the state machine may reject the call. */
  readonly refusals?: readonly Reason[];
  /** True for a write that is fenced by a lock handle and has an idempotency key or a sequence number. */
  readonly isFencedRetry?: boolean;
}

/** The abort reason of every signal from `abortAfter`. */
const ABORTED = new Error('aborted by the user');

export class User {
  readonly workload: Workload;
  readonly prng: Prng;
  readonly life: Life;
  readonly clock: DriftingClock;
  client: Client;
  /** The locks that this user has acquired and not released. */
  handles: LockHandle[] = [];
  /** Called when a call starts, so that a fault can be injected while it is in flight. */
  onCall: (isFencedRetry: boolean) => void = () => {};

  /** With `seed`, the first client is given only that server. */
  constructor(workload: Workload, name: string, seed?: Address) {
    this.workload = workload;
    this.prng = workload.runner.prng;
    this.life = workload.cluster.newLife(name);
    this.clock = new DriftingClock(workload.runner.events, this.life);
    this.client = this.connect('client', seed);
  }

  connect(role: ClientRole = 'client', seed?: Address): Client {
    const { cluster, plan, runner } = this.workload;
    const ports = cluster.ports(this.life, { role });
    const servers = seed === undefined ? ports.servers : [seed];
    const client = new Client({ ...ports, servers, timeoutMs: plan.timeoutMs, name: this.life.name });
    runner.observer.onApi?.('client', client);
    return client;
  }

  /** Returns `options` with the given probability, or else no options. */
  maybe<T extends object>(probability: number, options: T): Partial<T> {
    return this.prng.chance(probability) ? options : {};
  }

  abortAfter(ms: number): AbortSignal {
    const controller = new AbortController();
    this.clock.after(ms, () => controller.abort(ABORTED));
    return controller.signal;
  }

  /** Runs a library call and classifies its outcome. `description` is the call's name and arguments, for messages. */
  async call<T>(
    description: readonly unknown[],
    run: () => Promise<T>,
    options: CallOptions = {},
  ): Promise<Call<T>> {
    const { workload } = this;
    const { log, fail } = workload.runner;
    const { minVersion = 0, refusals = [], isFencedRetry = false } = options;
    const label = `${this.life.name} ${description[0]}(${description.slice(1).map(abbreviate).join(', ')})`;
    const version = workload.cluster.version;
    const fromMs = workload.now();
    log?.(label);
    this.onCall(isFencedRetry);
    let outcome: Outcome<T>;
    try {
      outcome = { type: 'ok', value: await run() };
      log?.(`${label} = ${abbreviate(outcome.value)}`);
      if (workload.cluster.version < minVersion)
        fail(`${label} succeeded below cluster version ${minVersion}`);
    } catch (error) {
      log?.(`${label} threw ${String(error)}`);
      const classified = this.#classify(error, { minVersion, refusals, version });
      if (classified === null)
        fail(`${label} must not throw ${error instanceof BrambleError ? error : (error as Error).stack}`);
      outcome = classified ?? { type: 'unknown', reason: 'none' };
    }
    workload.outcomes[outcome.type] += 1;
    return { ...outcome, label, fromMs, toMs: workload.now() };
  }

  /** Returns null for an error that the plan does not justify. `version` is the cluster version when the call began. */
  #classify(
    error: unknown,
    call: { minVersion: number; refusals: readonly Reason[]; version: number },
  ): Outcome<never> | null {
    const { workload } = this;
    if (error === ABORTED) return { type: 'failed', reason: 'none' };
    if (!(error instanceof BrambleError)) return null;
    const { reason, code, definite } = error;
    const failedIf = (isJustified: boolean): Outcome<never> | null =>
      isJustified ? { type: 'failed', reason } : null;
    if (reason === 'internal-error' || reason === 'damaged') return null;
    if (!definite) return workload.isFaultFree ? null : { type: 'unknown', reason };
    if (call.refusals.includes(reason)) return { type: 'refused', reason };
    if (error instanceof UsageError) return null;
    switch (reason) {
      // The previous release cannot decode a request of the next version.
      case 'malformed':
      case 'version-too-low':
        return failedIf(call.version < call.minVersion);
      case 'disk-full':
        return failedIf(workload.plan.disks !== 'ample' || workload.has('injected-faults'));
      case 'too-many-sessions':
        return failedIf(workload.has('many-clients'));
      case 'too-many-idempotency-keys':
        return failedIf(workload.has('idempotency'));
    }
    if (error instanceof RefusedError && code !== CODES.unavailable && code !== CODES.sessionEnded)
      return null;
    return failedIf(error instanceof LockLostError || !workload.isFaultFree);
  }

  /**
   * Records that `check` must hold at some instant during the call. A stale read may also reflect any earlier instant.
   */
  observe(call: Call<unknown>, check: (model: Model) => string | null, isStale = false): void {
    const { label, fromMs, toMs } = call;
    this.workload.steps.push({ label, fromMs: isStale ? 0 : fromMs, toMs, isRead: true, apply: check });
  }

  /** Records a step that changes the model. */
  change(step: Omit<Step, 'isRead'>): Step {
    const { label, fromMs, toMs, group, token, apply } = step;
    const recorded = { label, fromMs, toMs, group, token, apply, isRead: false };
    this.workload.steps.push(recorded);
    return recorded;
  }

  /** Fails the run unless `problem` is null. */
  check(call: Call<unknown>, problem: string | null): void {
    if (problem !== null) this.workload.runner.fail(`${call.label}: ${problem}`);
  }
}

/** Collects what an iteration yields into `items`, until that has `limit` of them. */
export async function collect<T>(
  from: AsyncIterable<T>,
  items: T[] = [],
  limit = Number.POSITIVE_INFINITY,
): Promise<T[]> {
  for await (const item of from) if (items.push(item) >= limit) break;
  return items;
}
