/**
 * A primary's side of the links to its dependents (group-link.ts). Any holder accepts them, because only a dependent has
 * the setting. As a resource, this starts last, so the dependents stop before the program does.
 *
 * Invariants:
 * - Only a planned stop waits for the dependents, and only for a limited time.
 * - A planned hand-over releases the lock only if no dependent has reported a failed final save.
 */

import type { Condition } from '../records/life-cycles.ts';
import { type Dismissal, type Link, type LocalLinks, linkAddress } from './group-link.ts';
import type { State, Stop } from './machine.ts';
import { onAbort, pause, poll, scoped, unlessAborted } from './pause.ts';
import type { Lease, Resource, Site, Term } from './resource.ts';
import {
  DEPENDENTS_STOP_FRACTION,
  DEPENDENTS_STOP_MS_MAX,
  LINK_POLL_MS,
  UNIT_STOP_MS_DEFAULT,
} from './timeouts.ts';

const LINKS_MAX = 64;

/** The stops that wait for the dependents. After any other, the service has failed, and must not stay down for them. */
const PLANNED: Partial<Record<Stop['reason'], Dismissal>> = {
  preferred: 'primary-moves',
  moved: 'primary-moves',
  group: 'primary-moves',
  'primary-moves': 'primary-moves',
  forced: 'forced',
  signal: 'primary',
  maintenance: 'primary',
  owner: 'primary',
  majority: 'primary',
  rival: 'primary',
  primary: 'primary',
};

export interface DependentsOptions {
  readonly links: LocalLinks;
  readonly alias: string | undefined;
  readonly unit: { readStopTimeoutMs(): Promise<number | null> } | null;
  readonly program: { deferStopSignals?(dependents: { readonly stopped: Promise<void> }): void } | null;
}

export class Dependents implements Resource {
  /** Resolves when the present stop no longer waits for a dependent. */
  stopped: Promise<void> = Promise.resolve();
  readonly #site: Site;
  readonly #options: DependentsOptions;
  readonly #links = new Set<Link>();
  /** Those that may run, or have yet to save. */
  readonly #active = new Set<Link>();
  #term: Term<Lease> | null = null;
  #listening = new AbortController();
  /** Null unless a stop waits for the dependents. */
  #wait: AbortController | null = null;
  #isUp = false;
  #isStopping = false;
  #isRefused = false;
  #unitStopMs: number | null = null;

  constructor(site: Site, options: DependentsOptions) {
    this.#site = site;
    this.#options = options;
  }

  get areLinked(): boolean {
    return this.#links.size > 0;
  }

  get areAwaited(): boolean {
    return this.#wait?.signal.aborted === false;
  }

  async prepare(term: Term): Promise<void> {
    this.#listen(term);
  }

  async rescue(term: Term<Lease>): Promise<void> {
    this.#listen(term);
  }

  async start(): Promise<void> {}

  async stop(): Promise<void> {
    await this.stopped;
    if (this.#isRefused) this.#term?.end({ reason: 'dependent-unsaved' });
    this.#isRefused = false;
  }

  /** A service that its daemon restarts is not up until its start has succeeded again. */
  onCondition(condition: Condition | null): void {
    const isUp = condition !== null && condition !== 'starting';
    if (!isUp) return this.#dismiss('primary');
    if (this.#isUp) return;
    this.#isUp = true;
    this.#isRefused = false;
    for (const link of this.#links) this.#admit(link);
  }

  beforeChange(state: State): void {
    const wasStopping = this.#isStopping;
    this.#isStopping = state.name === 'stopping';
    if (state.name === 'released') this.#listening.abort();
    if (state.name !== 'stopping') return;
    const dismissal = PLANNED[state.stop.reason];
    if (!wasStopping) this.#beginStop(dismissal);
    if (dismissal === undefined) this.#wait?.abort();
    // systemd kills this process at the end of the unit's stop timeout, and the service needs most of that.
    if (state.stop.signal !== null)
      this.#limitWait((this.#unitStopMs ?? UNIT_STOP_MS_DEFAULT) * DEPENDENTS_STOP_FRACTION);
  }

  #beginStop(dismissal: Dismissal | undefined): void {
    this.#dismiss(dismissal ?? 'primary');
    if (this.#active.size === 0) return;
    const wait = new AbortController();
    this.#wait = wait;
    this.stopped = unlessAborted(new Promise<void>(() => {}), wait.signal);
    this.#limitWait(DEPENDENTS_STOP_MS_MAX);
  }

  #limitWait(waitMs: number): void {
    const wait = this.#wait;
    if (wait === null || wait.signal.aborted) return;
    void pause(this.#site.client.clock, waitMs, wait.signal).then(() => {
      if (!wait.signal.aborted) this.#site.warn('Warning: a dependent has not stopped in time.');
      wait.abort();
    });
  }

  #listen(term: Term<Lease>): void {
    const { links, alias } = this.#options;
    this.#term = term;
    this.#listening = new AbortController();
    const { signal } = this.#listening;
    const names = alias === undefined ? [this.#site.name] : [this.#site.name, alias];
    for (const address of new Set(
      names.map((name) => linkAddress(this.#site, name, term.lock.token === null)),
    ))
      void scoped(signal, (retrying, cancel) =>
        poll(this.#site, LINK_POLL_MS, retrying, async () => {
          if (await links.listen(address, signal, (link) => this.#accept(link, signal))) cancel();
        }),
      );
    const unsubscribe = term.lock.onRenewed(() => {
      if (this.#isUp) for (const link of this.#links) this.#admit(link);
    });
    signal.addEventListener('abort', () => {
      unsubscribe();
      for (const link of this.#links) link.close();
    });
    onAbort(term.lock.signal, signal, () => this.#dismiss('primary'));
  }

  #accept(link: Link, signal: AbortSignal): void {
    if (signal.aborted || this.#links.size >= LINKS_MAX) return link.close();
    // D-Bus may be gone when the machine shuts down.
    if (this.#links.size === 0)
      void this.#options.unit?.readStopTimeoutMs().then((timeoutMs) => {
        this.#unitStopMs = timeoutMs ?? this.#unitStopMs;
      });
    this.#links.add(link);
    link.listen(
      ({ type }) => {
        if (this.#isUp) return;
        this.#isRefused ||= type === 'unsaved';
        this.#onInactive(link);
      },
      () => {
        this.#links.delete(link);
        this.#onInactive(link);
      },
    );
    if (this.#isUp) this.#admit(link);
  }

  #admit(link: Link): void {
    if (!this.#active.has(link)) this.#options.program?.deferStopSignals?.(this);
    this.#active.add(link);
    link.send({ type: 'up', remainingMs: (this.#term as Term<Lease>).lock.remainingMs });
  }

  #dismiss(reason: Dismissal): void {
    if (this.#isUp) for (const link of this.#active) link.send({ type: 'stop', reason });
    this.#isUp = false;
  }

  #onInactive(link: Link): void {
    this.#active.delete(link);
    if (this.#active.size === 0) this.#wait?.abort();
  }
}
