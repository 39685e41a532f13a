/**
 * A dependent's view of its primary, the service that --with names (group-link.ts). As a resource, this starts after
 * the folder and before the address and the program, so a node without the primary can save, but not serve.
 *
 * Invariants:
 * - The address and the program start only while the primary is up, and are stopped once it no longer is.
 * - The primary's request to stop gets its response only after the final save, or once that has failed.
 */

import { type Dismissal, type Link, type LinkMessage, type LocalLinks, linkAddress } from './group-link.ts';
import type { State } from './machine.ts';
import { pause, unlessAborted } from './pause.ts';
import type { Lease, Resource, Site, Term } from './resource.ts';
import type { Impediment } from './start-decision.ts';
import { pollOnTicks } from './ticks.ts';
import { LINK_POLL_MS } from './timeouts.ts';

export class Primary implements Resource {
  /** As the owner has written it. */
  readonly name: string;
  readonly #site: Site;
  readonly #links: LocalLinks;
  readonly #left = new AbortController();
  #isWatching = false;
  #link: Link | null = null;
  #upUntilMs = Number.NEGATIVE_INFINITY;
  #expiry = new AbortController();
  #changed = Promise.withResolvers<void>();
  /** Null unless this node may run the service, or has yet to save it. */
  #term: Term<Lease> | null = null;
  #owesResponse = false;
  #isRestarting = false;

  constructor(site: Site, name: string, links: LocalLinks) {
    this.#site = site;
    this.name = name;
    this.#links = links;
  }

  /** It reads the clock, because a timer may not have fired yet after a stall. */
  get isUp(): boolean {
    return this.#site.client.clock.now() < this.#upUntilMs;
  }

  /** Resolves when `isUp` may have changed. */
  get changed(): Promise<void> {
    return this.#changed.promise;
  }

  async standBy(): Promise<void> {
    if (!this.#isWatching)
      void pollOnTicks(this.#site, LINK_POLL_MS, this.#left.signal, () => this.#connect());
    this.#isWatching = true;
  }

  get impediment(): Impediment | null {
    return this.isUp ? null : { kind: 'primary', detail: `it waits for ${this.name} to run on this node` };
  }

  rescue(term: Term<Lease>, signal: AbortSignal): Promise<void> {
    return this.start(term, signal);
  }

  async start(term: Term<Lease>, signal: AbortSignal): Promise<void> {
    // After a failed hand-over, the primary restarts here, or else closes the link.
    while (this.#isRestarting && !this.isUp && this.#link !== null && !signal.aborted)
      await unlessAborted(this.changed, signal);
    this.#term = term;
    if (!this.isUp) term.end({ reason: 'primary' });
  }

  async stop(): Promise<void> {}

  onChange(state: State): void {
    this.#isRestarting = state.name === 'starting' && state.hasRun;
    if (!['starting', 'stopped', 'unsaved', 'released'].includes(state.name)) return;
    this.#term = null;
    this.#respond(this.#isRestarting ? 'unsaved' : 'stopped');
  }

  async leave(): Promise<void> {
    this.#left.abort();
    this.#expiry.abort();
    this.#link?.close();
  }

  async #connect(): Promise<void> {
    for (const isRescued of [false, true]) {
      if (this.#link !== null) return;
      const link = await this.#links.connect(linkAddress(this.#site, this.name, isRescued));
      if (this.#left.signal.aborted) return link?.close();
      this.#link = link;
      link?.listen(
        (message) => this.#receive(message),
        () => {
          this.#link = null;
          this.#owesResponse = false;
          this.#onDown('primary');
        },
      );
    }
  }

  #receive(message: LinkMessage): void {
    if (message.type === 'up') this.#onUp(message.remainingMs);
    if (message.type !== 'stop') return;
    this.#owesResponse = true;
    this.#onDown(message.reason);
    if (this.#term === null) this.#respond('stopped');
  }

  /** A primary that is frozen keeps its link open, but its service ends with its lease. */
  #onUp(remainingMs: number): void {
    const { clock } = this.#site.client;
    const wasUp = this.isUp;
    this.#upUntilMs = clock.now() + remainingMs;
    this.#expiry.abort();
    this.#expiry = new AbortController();
    const { signal } = this.#expiry;
    void pause(clock, remainingMs, signal).then(() => signal.aborted || this.#onDown('primary'));
    if (!wasUp) this.#notify();
  }

  #onDown(reason: Dismissal): void {
    this.#upUntilMs = Number.NEGATIVE_INFINITY;
    this.#expiry.abort();
    this.#term?.end({ reason });
    this.#notify();
  }

  #notify(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }

  #respond(type: 'stopped' | 'unsaved'): void {
    if (this.#owesResponse) this.#link?.send({ type });
    this.#owesResponse = false;
  }
}
