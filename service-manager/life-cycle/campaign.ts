/**
 * One wait for the lock. The node queues for it while nothing impedes it.
 *
 * Invariant: an impeded node is not in the queue. Every waiter can therefore take over, whatever its release, and a
 * lock without a holder or a waiter means that no node is fit.
 */

import type { LockHandle } from '../../core/index.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import type { Health } from '../health/health.ts';
import type { Claim } from './claim.ts';
import { acquireWhenVacant } from './last-resort.ts';
import type { Campaigning } from './machine.ts';
import { onAbort, pause, scoped, unlessAborted } from './pause.ts';
import type { Impediment, Participant, Resource, Site } from './resource.ts';
import { msUntilTick } from './ticks.ts';

/** How often a standby checks that it is still ready, and an impeded node whether it can return. */
export const READY_POLL_MS = 5_000;
const IMPEDED_POLL_MS = 1_000;
/** Even the shortest --wait leaves time to read whether a folder is saved. */
const FOLDER_WAIT_MS_MIN = 2_000;

export interface LockRequest {
  /** What is left of --wait. */
  readonly waitMs: number | null;
  readonly signal: AbortSignal;
  onQueued(): void;
}

export interface CampaignOptions {
  readonly site: Site;
  readonly resources: readonly Resource[];
  readonly participants: readonly Participant[];
  readonly health: Health;
  readonly isLastResort: boolean;
  readonly claims: readonly Claim[];
  readonly waitMs: number | null;
  /** Whether an error ends the campaign of an impeded node, as it would end `request`. */
  readonly isFatal: (error: unknown) => boolean;
  /** Waits in the lock's queue. */
  request(request: LockRequest): Promise<LockHandle>;
}

export interface Grant {
  readonly lock: LockHandle;
  /** The node cannot run the service, and only makes the final save that the others are waiting for. */
  readonly isOnlyToSave: boolean;
}

export class Campaign {
  readonly #options: CampaignOptions;
  readonly #report: (state: Campaigning) => void;
  readonly #health: Health;
  readonly #startedAtMs: number;

  /** --wait counts from `startedAtMs`. */
  constructor(options: CampaignOptions, startedAtMs: number, report: (state: Campaigning) => void) {
    this.#options = options;
    this.#report = report;
    this.#health = options.isLastResort ? options.health.strict : options.health;
    this.#startedAtMs = startedAtMs;
  }

  async run(signal: AbortSignal): Promise<Grant> {
    const { participants, resources } = this.#options;
    const begun = Promise.all(participants.map((participant) => participant.standBy?.(signal)));
    const isInTime = await this.#withinWait(begun, signal, FOLDER_WAIT_MS_MIN);
    if (!isInTime && resources.some(({ savesOnStop }) => savesOnStop)) throw this.#timedOut('waiting');
    await this.#withinWait(this.#health.whenChecked(signal), signal);
    for (;;) {
      const impediment = await this.#findImpediment();
      signal.throwIfAborted();
      const isOnlyToSave =
        impediment?.mayTry === false &&
        !impediment.binds &&
        !this.#insists &&
        resources.some(({ owesSave }) => owesSave);
      this.#report({ name: impediment?.name ?? 'joining', detail: impediment?.detail });
      const lock = await scoped(signal, (attempt, cancel) => {
        const changed = this.#untilChange(impediment, attempt, cancel);
        const acquired =
          impediment === null
            ? this.#queue(attempt)
            : impediment.mayTry || isOnlyToSave
              ? acquireWhenVacant(this.#options.site, attempt, this.#options.isFatal)
              : changed;
        // A grant that coincides with a change still counts, because nothing else would release it.
        return Promise.race([acquired, changed.then(() => acquired)]);
      });
      if (lock !== null) return { lock, isOnlyToSave };
    }
  }

  get #insists(): boolean {
    return this.#options.participants.some(({ insists }) => insists);
  }

  /** What is left of --wait, if that is at least `waitMsMin`. */
  #leftMs(waitMsMin = 0): number {
    const { waitMs, site } = this.#options;
    const elapsedMs = site.client.clock.now() - this.#startedAtMs;
    return Math.max(0, Math.max(waitMs ?? Number.POSITIVE_INFINITY, waitMsMin) - elapsedMs);
  }

  /** Resolves to whether `work` has ended before --wait did. */
  #withinWait(work: Promise<unknown>, signal: AbortSignal, waitMsMin = 0): Promise<boolean> {
    const { waitMs, site } = this.#options;
    return scoped(signal, async (waiting, cancel) => {
      if (waitMs !== null) void pause(site.client.clock, this.#leftMs(waitMsMin), waiting).then(cancel);
      await unlessAborted(work, waiting);
      return !waiting.aborted;
    });
  }

  #timedOut(state: 'waiting' | 'unhealthy'): CommandError {
    const cause = state === 'waiting' ? 'found no first files for its folder' : 'this node is unhealthy';
    return new CommandError(`Cannot acquire lock "${this.#options.site.name}": ${cause}`, EXIT.no);
  }

  /** The impediment that allows the least. Throws if it outlasts --wait. */
  async #findImpediment(): Promise<Impediment | null> {
    const { participants, isLastResort } = this.#options;
    const results = await Promise.all(participants.map((participant) => participant.check?.()));
    const found = results.flatMap((result) => result ?? []);
    const binding = found.find(({ binds }) => binds);
    if (binding !== undefined && this.#leftMs() === 0)
      throw new CommandError(`Cannot acquire lock "${this.#options.site.name}": ${binding.detail}`, EXIT.no);
    if (binding !== undefined) return binding;
    if (this.#insists) return found.find(({ name, mayTry }) => name === 'not-ready' && !mayTry) ?? null;
    const waiting = found.find(({ name }) => name === 'waiting');
    if (waiting !== undefined && this.#leftMs(FOLDER_WAIT_MS_MIN) === 0) throw this.#timedOut('waiting');
    if (waiting !== undefined) return waiting;
    const isUnhealthy = this.#health.failed.aborted;
    if (isUnhealthy && this.#leftMs() === 0) throw this.#timedOut('unhealthy');
    if (isUnhealthy) found.unshift({ name: 'unhealthy', mayTry: isLastResort });
    // At the end of --wait, a node that is merely not ready makes one attempt.
    return this.#leftMs() === 0 ? null : (found.find(({ mayTry }) => !mayTry) ?? found[0] ?? null);
  }

  /** Cancels the attempt when the impediment is no longer `current`. */
  async #untilChange(current: Impediment | null, attempt: AbortSignal, cancel: () => void): Promise<null> {
    if (current === null && !this.#insists) onAbort(this.#health.failed, attempt, cancel);
    else if (current?.name === 'unhealthy') void this.#health.whenHealthy(attempt).then(cancel);
    for (;;) {
      const { clock } = this.#options.site.client;
      const delayMs = current === null ? msUntilTick(clock, READY_POLL_MS) : IMPEDED_POLL_MS;
      await pause(clock, Math.min(delayMs, this.#leftMs() || delayMs), attempt);
      if (attempt.aborted) return null;
      const found = await this.#findImpediment();
      if (JSON.stringify(found) !== JSON.stringify(current)) cancel();
    }
  }

  /** Resolves to null if the attempt is cancelled. */
  async #queue(attempt: AbortSignal): Promise<LockHandle | null> {
    const { claims, waitMs, participants } = this.#options;
    const onQueued = (): void => {
      if (attempt.aborted) return;
      this.#report({ name: 'standby' });
      for (const participant of participants) participant.onQueued?.(attempt);
    };
    while (!attempt.aborted) {
      const lock = await scoped(attempt, (signal, stepBack) => {
        for (const claim of claims) void claim.watchAsWaiter(signal, stepBack);
        return this.#options
          .request({ waitMs: waitMs && Math.ceil(this.#leftMs()), signal, onQueued })
          .catch((error: unknown) => (signal.aborted ? null : Promise.reject(error)));
      });
      if (lock !== null) return lock;
    }
    return null;
  }
}
