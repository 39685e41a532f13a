/**
 * One wait for the lock. The node queues for it while nothing impedes it, as `decideRequest` (start-decision.ts) says.
 *
 * Invariant: an impeded node is not in the queue. Every waiter can therefore take over, and a lock without a holder or
 * a waiter means that no node is fit, or that a dependent waits for its primary.
 */

import type { LockHandle } from '../../core/index.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import type { Health } from '../health/health.ts';
import { choiceOf, type Sources } from './admission.ts';
import type { Claim } from './claim.ts';
import { acquireWhenVacant } from './last-resort.ts';
import type { Campaigning } from './machine.ts';
import { onAbort, pause, scoped, unlessAborted } from './pause.ts';
import type { Participant, Site } from './resource.ts';
import { decideRequest, IMPEDIMENTS, type Impediment, type RequestDecision } from './start-decision.ts';
import { msUntilTick } from './ticks.ts';
import { READY_POLL_MS } from './timeouts.ts';

/** How often an impeded node checks whether it can return. */
const IMPEDED_POLL_MS = 1_000;
/** Even the shortest --wait leaves time to read whether a folder is saved. */
const FOLDER_WAIT_MS_MIN = 2_000;

/** Why --wait has ended in vain, by the node's state. In the others, the impediment's detail says that. */
const TIMEOUT_CAUSES: Partial<Record<Campaigning['name'], string>> = {
  waiting: 'found no first files for its folder',
  unhealthy: 'this node is unhealthy',
};

export interface LockRequest {
  /** What is left of --wait. */
  readonly waitMs: number | null;
  readonly signal: AbortSignal;
  onQueued(): void;
}

export interface CampaignOptions {
  readonly site: Site;
  readonly participants: readonly Participant[];
  /** They are also among the participants. */
  readonly sources: Sources;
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
  readonly isUnfit: boolean;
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
    const { participants, sources } = this.#options;
    const begun = Promise.all(participants.map((participant) => participant.standBy?.(signal)));
    const isInTime = await this.#withinWait(begun, signal, FOLDER_WAIT_MS_MIN);
    if (!isInTime && sources.folder !== null) throw this.#timedOut({ kind: 'no-first-files' });
    await this.#withinWait(this.#health.whenChecked(signal), signal);
    for (;;) {
      const primaryChanged = sources.primary?.changed;
      const { type, impediment } = await this.#decide();
      signal.throwIfAborted();
      const name = impediment === null ? 'joining' : IMPEDIMENTS[impediment.kind].state;
      this.#report({ name, detail: impediment?.detail, awaitedNode: impediment?.awaitedNode });
      const lock = await scoped(signal, (attempt, cancel) => {
        if (primaryChanged) void unlessAborted(primaryChanged, attempt).then(cancel);
        const changed = this.#untilChange(impediment, attempt, cancel);
        const acquired =
          type === 'queue'
            ? this.#queue(attempt)
            : type === 'stay-out'
              ? changed
              : acquireWhenVacant(this.#options.site, attempt, this.#options.isFatal);
        // A grant that coincides with a change still counts, because nothing else would release it.
        return Promise.race([acquired, changed.then(() => acquired)]);
      });
      if (lock !== null) return { lock, isUnfit: type === 'try-save' };
    }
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

  #timedOut({ kind, detail }: Impediment): CommandError {
    const cause = TIMEOUT_CAUSES[IMPEDIMENTS[kind].state] ?? detail;
    return new CommandError(`Cannot acquire lock "${this.#options.site.name}": ${cause}`, EXIT.no);
  }

  /** Throws instead of returning `give-up`. */
  async #decide(): Promise<RequestDecision> {
    const { participants, sources, isLastResort } = this.#options;
    const results = await Promise.all(participants.map((participant) => participant.check?.()));
    const impediments = results.flatMap((result) => result ?? []);
    if (this.#health.failed.aborted) impediments.push({ kind: isLastResort ? 'last-resort' : 'unhealthy' });
    if (sources.primary?.impediment) impediments.push(sources.primary.impediment);
    sources.membership?.assess(impediments);
    const decision = decideRequest({
      impediments,
      choice: choiceOf(sources),
      owesSave: sources.folder?.owesSave === true,
      isWaitOver: this.#leftMs() === 0,
      isFolderWaitOver: this.#leftMs(FOLDER_WAIT_MS_MIN) === 0,
    });
    if (decision.type === 'give-up') throw this.#timedOut(decision.impediment);
    return decision;
  }

  /** Cancels the attempt when the impediment is no longer `current`. */
  async #untilChange(current: Impediment | null, attempt: AbortSignal, cancel: () => void): Promise<null> {
    const isChosen = choiceOf(this.#options.sources) !== undefined;
    if ((current === null || current.kind === 'primary') && !isChosen)
      onAbort(this.#health.failed, attempt, cancel);
    else if (current !== null && IMPEDIMENTS[current.kind].state === 'unhealthy')
      void this.#health.whenHealthy(attempt).then(cancel);
    for (;;) {
      const { clock } = this.#options.site.client;
      const isReady = current === null || current.kind === 'primary';
      const delayMs = isReady ? msUntilTick(clock, READY_POLL_MS) : IMPEDED_POLL_MS;
      await pause(clock, Math.min(delayMs, this.#leftMs() || delayMs), attempt);
      if (attempt.aborted) return null;
      const { impediment } = await this.#decide();
      if (impediment?.kind !== current?.kind || impediment?.detail !== current?.detail) cancel();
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
