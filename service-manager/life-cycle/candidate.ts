/**
 * Runs the state machine of machine.ts: does the work of each state, and turns whatever happens into events.
 *
 * Invariant: the work of one phase has ended before that of the next begins, so nothing starts during a stop.
 */

import { LockLostError } from '../../core/base/errors.ts';
import type { LockHandle } from '../../core/index.ts';
import { untilAborted } from '../../host/process/stop-signal.ts';
import { Admission, choiceOf } from './admission.ts';
import { Campaign, type CampaignOptions, type Grant } from './campaign.ts';
import { tolerateFolder } from './errors.ts';
import { invariant } from './invariant.ts';
import { watchForRelief } from './last-resort.ts';
import { LocalLease } from './local-lease.ts';
import {
  type Event,
  INITIAL,
  isPassOn,
  keepsLock,
  type State,
  type Stop,
  step,
  type Traits,
} from './machine.ts';
import { onAbort, pause, poll, unlessAborted } from './pause.ts';
import type { Lease, Participant, Resource, Term } from './resource.ts';

const SAVE_RETRY_MS = 1_000;

export interface CandidateOptions extends Omit<CampaignOptions, 'participants'> {
  readonly traits: Traits;
  readonly resources: readonly Resource[];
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

function endIfLost({ lock, end }: Term<Lease>): void {
  if (lock.signal.aborted) end({ reason: 'lease', error: lock.signal.reason });
}

function fail({ end }: Term<Lease>, signal: AbortSignal, error: unknown): void {
  if (!signal.aborted) end({ reason: error instanceof LockLostError ? 'lease' : 'error', error });
}

export class Candidate {
  readonly #options: CandidateOptions;
  readonly #participants: readonly Participant[];
  #state = INITIAL;
  #phase = new AbortController();
  readonly #started = new Set<Resource>();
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
      const granted = campaign.run(signal);
      const rescueDue = this.#options.sources.rescue?.untilDue(signal).then(() => 'rescue-due' as const);
      const outcome = await unlessAborted(
        rescueDue ? Promise.race([granted, rescueDue]) : granted,
        signal,
      ).catch((error: unknown) => this.#send({ type: 'stop', cause: { reason: 'error', error } }));
      if (!outcome || signal.aborted) continue;
      if (outcome === 'rescue-due') await this.#rescue(granted);
      else await this.#serve(outcome);
    }
    return this.#state.stop;
  }

  #send(event: Event): void {
    const before = this.#state;
    const phase = this.#phase;
    const state = step(before, event, this.#options.traits);
    if (state === before) return;
    this.#state = state;
    // The folder is the owner's from now on, so no later stop saves it.
    if (state.name === 'stopped')
      for (const each of this.#started) if (each.savesOnStop) this.#started.delete(each);
    if (state.name !== before.name) this.#checkResources(state);
    if (phaseOf(state) !== phaseOf(before)) {
      this.#phase = new AbortController();
      phase.abort();
    }
    for (const participant of this.#participants) participant.beforeChange?.(state);
    for (const participant of this.#participants) participant.onChange?.(state);
  }

  /** What must run, and what must have stopped, when a state begins. */
  #checkResources(state: State): void {
    const { site, resources } = this.#options;
    const started = [...this.#started];
    if (state.name === 'holding') {
      const isComplete = resources.every(
        (each) => this.#started.has(each) === (each.whileStopped !== 'only'),
      );
      invariant(site, isComplete, 'a holder has started each resource of its service, and no other');
    } else if (state.name === 'stopped') {
      const isQuiet = started.every(({ whileStopped }) => whileStopped === 'too');
      invariant(site, isQuiet, 'a stop ends each resource that does not outlast it');
    } else if (state.name === 'saving') {
      const hasFolder = started.some(({ savesOnStop }) => savesOnStop);
      invariant(site, hasFolder, 'only a folder that was taken over has a final save');
    } else if (state.name === 'ended' || phaseOf(state) === 'campaigning') {
      invariant(site, started.length === 0, 'no resource outlasts its term');
    }
  }

  #beginTerm<Lock extends Lease>(type: 'granted' | 'rescue-due', lock: Lock, over: AbortSignal): Term<Lock> {
    const term: Term<Lock> = {
      lock,
      end: (cause) => {
        if (!over.aborted) this.#send({ type: 'stop', cause });
      },
    };
    this.#send({ type });
    onAbort(lock.signal, over, () => endIfLost(term));
    return term;
  }

  async #serve({ lock, isUnfit }: Grant): Promise<void> {
    const over = new AbortController();
    const term = this.#beginTerm('granted', lock, over.signal);
    if (!isUnfit) this.#watchForResignation(term, over.signal);
    if (this.#state.name === 'starting') await this.#admit(term, isUnfit, this.#phase.signal);
    for (let state = this.#state; state.name !== 'released'; state = this.#state) {
      const { signal } = this.#phase;
      if (state.name === 'starting') await this.#start(term, signal);
      else if (state.name === 'stopped') await this.#stayStopped(term, signal);
      else if (!('stop' in state)) await this.#hold(term, signal);
      else if (state.name === 'stopping') await this.#stopUntilSave(signal);
      else await this.#save(term, signal);
    }
    over.abort();
    await this.#release(term);
  }

  /** Runs the service without the lock. That cancels the campaign, whose grant may coincide with it. */
  async #rescue(granted: Promise<Grant>): Promise<void> {
    const { site, resources } = this.#options;
    granted.then(({ lock }) => lock.release({ durable: true })).catch(tolerateFolder(site));
    const over = new AbortController();
    const term = this.#beginTerm('rescue-due', new LocalLease(site, over.signal), over.signal);
    const { signal } = this.#phase;
    const wanted = resources.filter(({ rescue }) => rescue !== undefined);
    await this.#startEach(wanted, term, signal, (resource) => resource.rescue?.(term, signal));
    await untilAborted(signal);
    await this.#stopWithoutSave();
    this.#send({ type: 'stopped', mustSave: false });
    over.abort();
    for (const participant of this.#participants.toReversed())
      await participant.finishRescue?.(term, this.#stop);
    this.#send({ type: 'released' });
  }

  get #stop(): Stop {
    return (this.#state as Extract<State, { stop: Stop }>).stop;
  }

  get #inStopOrder(): Resource[] {
    return this.#options.resources.filter((resource) => this.#started.has(resource)).reverse();
  }

  #watchForResignation(term: Term, over: AbortSignal): void {
    const { site, health, isLastResort, claims, sources } = this.#options;
    const unlessChosen = (act: () => void) => (): void => {
      if (choiceOf(sources) === undefined) act();
    };
    const onUnhealthy = unlessChosen(() => term.end({ reason: 'unhealthy' }));
    const onLastResort = unlessChosen(() => this.#options.onLastResort?.());
    if (isLastResort) void watchForRelief(site, health, over, { onRelief: onUnhealthy, onLastResort });
    else onAbort(health.failed, over, onUnhealthy);
    // A service that ignores the user's signal still has to give way.
    const mayYield = (): boolean =>
      this.#state.name === 'holding' ||
      (this.#state.name === 'stopping' && this.#stop.reason === 'signal' && !this.#stop.isUrged);
    for (const claim of claims) void claim.watchAsHolder(term, over, mayYield);
  }

  /** The state is still `starting` afterwards only if the service must start. */
  async #admit(term: Term, isUnfit: boolean, signal: AbortSignal): Promise<void> {
    const { site, sources, resources, observers } = this.#options;
    const admitted = new Admission(site, sources, term, signal).run(isUnfit);
    const prepared = (isUnfit ? observers : this.#participants).map((each) => each.prepare?.(term, signal));
    const results = await unlessAborted(Promise.all([admitted, ...prepared]), signal).catch(
      (error: unknown) => fail(term, signal, error),
    );
    if (!results || signal.aborted) return;
    const [decision] = results;
    const isDecided = decision.type !== 'undecided' && decision.type !== 'pass-on';
    invariant(site, isDecided, 'an admission allows the term, or has ended it');
    if (decision.type === 'stay-stopped') this.#send({ type: 'found-stopped' });
    if (decision.type !== 'save-only') return;
    // The folder's stop is the save.
    const folders = resources.filter(({ savesOnStop }) => savesOnStop);
    await this.#startEach(folders, term, signal, (folder) => folder.start(term, signal));
    if (!signal.aborted) term.end({ reason: 'deferred' });
  }

  async #start(term: Term, signal: AbortSignal): Promise<void> {
    const wanted = this.#options.resources.filter(({ whileStopped }) => whileStopped !== 'only');
    await this.#startEach(wanted, term, signal, (resource) => resource.start(term, signal));
    if (!signal.aborted) this.#send({ type: 'started' });
  }

  async #hold(term: Term, signal: AbortSignal): Promise<void> {
    const { health, isLastResort } = this.#options;
    // The check may have failed earlier in this term, when a stop or a rescue overruled it.
    if (!isLastResort)
      onAbort(health.failed, signal, () => signal.aborted || term.end({ reason: 'unhealthy' }));
    await untilAborted(signal);
  }

  async #stayStopped(term: Term, signal: AbortSignal): Promise<void> {
    const wanted = this.#options.resources.filter(({ whileStopped }) => whileStopped !== undefined);
    await this.#startEach(wanted, term, signal, (resource) => resource.start(term, signal));
    await untilAborted(signal);
  }

  /** Skips those that have never stopped, such as the folder after a failed hand-over. */
  async #startEach(
    wanted: readonly Resource[],
    term: Term<Lease>,
    signal: AbortSignal,
    start: (resource: Resource) => Promise<void> | undefined,
  ): Promise<void> {
    // The state `stopping` takes no notice of a lost lock.
    endIfLost(term);
    try {
      for (const resource of wanted) {
        if (signal.aborted || this.#started.has(resource)) continue;
        const isAllowed = (term.lock.token === null) === (this.#state.name === 'rescuing');
        invariant(this.#options.site, isAllowed, 'only a rescue starts a resource without the lock');
        await start(resource);
        this.#started.add(resource);
      }
    } catch (error) {
      fail(term, signal, error);
    }
  }

  async #stopUntilSave(signal: AbortSignal): Promise<void> {
    for (const resource of this.#inStopOrder) {
      if (resource.savesOnStop) return this.#send({ type: 'stopped', mustSave: true });
      if (resource.whileStopped === 'too' && keepsLock(this.#stop)) continue;
      this.#started.delete(resource);
      await resource.stop(this.#stop, signal);
    }
    this.#send({ type: 'stopped', mustSave: false });
  }

  async #stopWithoutSave(): Promise<void> {
    for (const resource of this.#inStopOrder)
      if (resource.savesOnStop !== true) await resource.stop(this.#stop, this.#phase.signal);
    this.#started.clear();
  }

  async #save({ lock, end }: Term, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options.site.client;
    const folder = this.#inStopOrder.find(({ savesOnStop }) => savesOnStop) as Resource;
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
    await this.#stopWithoutSave();
    for (const participant of this.#participants.toReversed()) await participant.finish?.(term, this.#stop);
    await this.#options.release(term.lock, this.#stop, this.#nextSignal.promise);
    if (!isPassOn(this.#stop)) this.#waitingSinceMs = this.#options.site.client.clock.now();
    this.#send({ type: 'released' });
  }
}
