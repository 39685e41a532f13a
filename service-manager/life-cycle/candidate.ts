/**
 * Runs the state machine of machine.ts: does the work of each state, and turns whatever happens into events.
 *
 * Invariant: the work of one phase has ended before that of the next begins, so nothing starts during a stop.
 */

import { LockLostError } from '../../core/base/errors.ts';
import type { LockHandle } from '../../core/index.ts';
import { untilAborted } from '../../host/process/stop-signal.ts';
import { Campaign, type CampaignOptions } from './campaign.ts';
import { tolerateFolder } from './errors.ts';
import { watchForRelief } from './last-resort.ts';
import { type Event, INITIAL, type State, type Stop, step, type Traits } from './machine.ts';
import { onAbort, pause, poll, unlessAborted } from './pause.ts';
import type { Participant, Resource, Term } from './resource.ts';

const SAVE_RETRY_MS = 1_000;

export interface CandidateOptions extends Omit<CampaignOptions, 'participants'> {
  readonly traits: Traits;
  /** The participants that have nothing to start. */
  readonly observers: readonly Participant[];
  /** Called when this node keeps the lock as a last resort. */
  onLastResort?(): void;
  /** `nextSignal` resolves with a signal that arrives meanwhile. A rejection ends the process. */
  release(lock: LockHandle, stop: Stop, nextSignal: Promise<NodeJS.Signals>): Promise<void>;
}

/** The states of one phase share their work. */
const phaseOf = (state: State): string =>
  state.name === 'unsaved' ? 'saving' : 'stop' in state || 'hasRun' in state ? state.name : 'campaigning';

export class Candidate {
  readonly #options: CandidateOptions;
  readonly #participants: readonly Participant[];
  #state = INITIAL;
  #phase = new AbortController();
  /** The resources that have started, in order. */
  #started: Resource[] = [];
  #waitingSinceMs: number;
  #nextSignal = Promise.withResolvers<NodeJS.Signals>();

  constructor(options: CandidateOptions) {
    this.#options = options;
    this.#waitingSinceMs = options.site.client.clock.now();
    this.#participants = [...options.resources, ...options.observers];
  }

  get state(): State {
    return this.#state;
  }

  signal(signal: NodeJS.Signals): void {
    this.#nextSignal.resolve(signal);
    this.#send({ type: 'signal', signal });
  }

  /** Campaigns and serves until the process must end. Resolves to the last stop. */
  async run(): Promise<Stop> {
    try {
      return await this.#campaignAndServe();
    } finally {
      for (const participant of this.#participants) if (participant.leave) await participant.leave();
    }
  }

  async #campaignAndServe(): Promise<Stop> {
    while (!('stop' in this.#state)) {
      const { signal } = this.#phase;
      const campaign = new Campaign(
        { ...this.#options, participants: this.#participants },
        this.#waitingSinceMs,
        (state) => {
          if (!signal.aborted) this.#send({ type: 'campaigning', state });
        },
      );
      const grant = await unlessAborted(campaign.run(signal), signal).catch((error: unknown) =>
        this.#send({ type: 'stop', cause: { reason: 'error', error } }),
      );
      if (grant && !signal.aborted) await this.#serve(grant.lock, grant.isOnlyToSave);
    }
    return this.#state.stop;
  }

  #send(event: Event): void {
    const [before, phase] = [this.#state, this.#phase];
    const state = step(before, event, this.#options.traits);
    if (state === before) return;
    this.#state = state;
    if (phaseOf(state) !== phaseOf(before)) {
      this.#phase = new AbortController();
      phase.abort();
    }
    for (const participant of this.#participants) participant.onChange?.(state);
  }

  async #serve(lock: LockHandle, isOnlyToSave: boolean): Promise<void> {
    const over = new AbortController();
    const term: Term = {
      lock,
      end: (cause) => {
        if (!over.signal.aborted) this.#send({ type: 'stop', cause });
      },
    };
    this.#send({ type: 'granted' });
    onAbort(lock.signal, over.signal, () => term.end({ reason: 'lease', error: lock.signal.reason }));
    if (!isOnlyToSave) this.#watchForResignation(term, over.signal);
    for (let state = this.#state; state.name !== 'released'; state = this.#state) {
      const { signal } = this.#phase;
      if (state.name === 'starting') await this.#start(term, isOnlyToSave, signal);
      else if (!('stop' in state)) await untilAborted(signal);
      else if (state.name === 'stopping') await this.#stopUntilSave(signal);
      else await this.#save(term, signal);
    }
    over.abort();
    await this.#release(term);
  }

  get #stop(): Stop {
    return (this.#state as Extract<State, { stop: Stop }>).stop;
  }

  #watchForResignation(term: Term, over: AbortSignal): void {
    const { site, health, isLastResort, claims } = this.#options;
    const onUnhealthy = (): void => term.end({ reason: 'unhealthy' });
    const onLastResort = (): void => this.#options.onLastResort?.();
    if (isLastResort) void watchForRelief(site, health, over, { onRelief: onUnhealthy, onLastResort });
    else onAbort(health.failed, over, onUnhealthy);
    // A service that ignores the user's signal still has to give way.
    const mayYield = (): boolean =>
      this.#state.name === 'holding' ||
      (this.#state.name === 'stopping' && this.#stop.reason === 'signal' && !this.#stop.isUrged);
    for (const claim of claims) void claim.watchAsHolder(term, over, mayYield);
  }

  async #start(term: Term, isOnlyToSave: boolean, signal: AbortSignal): Promise<void> {
    const { resources, observers } = this.#options;
    const wanted = resources.filter(({ savesOnStop }) => savesOnStop || !isOnlyToSave);
    try {
      // After a failed hand-over, the folder has never stopped.
      if (this.#started.length === 0) {
        const prepared = [...wanted, ...observers].map((each) => each.prepare?.(term, signal));
        await unlessAborted(Promise.all(prepared), signal);
      }
      for (const resource of wanted.slice(this.#started.length)) {
        if (signal.aborted || (isOnlyToSave && !resource.owesSave)) break;
        await resource.start(term, signal);
        this.#started.push(resource);
      }
      if (signal.aborted) return;
      if (isOnlyToSave) term.end({ reason: 'deferred' });
      else this.#send({ type: 'started' });
    } catch (error) {
      if (!signal.aborted) term.end({ reason: error instanceof LockLostError ? 'lease' : 'error', error });
    }
  }

  async #stopUntilSave(signal: AbortSignal): Promise<void> {
    while (this.#started.length > 0 && this.#started.at(-1)?.savesOnStop !== true)
      await this.#started.pop()?.stop(this.#stop, signal);
    this.#send({ type: 'stopped', mustSave: this.#started.length > 0 });
  }

  async #save({ lock, end }: Term, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options.site.client;
    const folder = this.#started.at(-1) as Resource;
    if (lock.signal.aborted) end({ reason: 'lease' });
    void pause(clock, lock.ttlMs, signal).then(() =>
      poll(this.#options.site, SAVE_RETRY_MS, signal, async () => this.#send({ type: 'save-overdue' })),
    );
    const attempts = poll(this.#options.site, SAVE_RETRY_MS, signal, async () => {
      const type = await folder.stop(this.#stop, signal).then(
        () => 'saved' as const,
        (error: unknown) => tolerateFolder(this.#options.site)(error) ?? ('save-failed' as const),
      );
      if (!signal.aborted) this.#send({ type });
    });
    await unlessAborted(attempts, signal);
  }

  async #release(term: Term): Promise<void> {
    this.#nextSignal = Promise.withResolvers();
    for (const resource of this.#started.splice(0).reverse())
      if (resource.savesOnStop !== true) await resource.stop(this.#stop, this.#phase.signal);
    for (const participant of this.#participants.toReversed()) await participant.finish?.(term, this.#stop);
    await this.#options.release(term.lock, this.#stop, this.#nextSignal.promise);
    if (this.#stop.reason !== 'deferred') this.#waitingSinceMs = this.#options.site.client.clock.now();
    this.#send({ type: 'released' });
  }
}
