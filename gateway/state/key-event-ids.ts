/**
 * Decides whether the positions of keys that this gateway hands out are cursors or plain revisions. A client may resume
 * at any gateway, and one that supports only an earlier cluster version refuses anything but digits. So cursors begin
 * with the raise, after which no such gateway is left.
 */

import type { Client, Clock } from 'bramble';
import { KEY_CURSORS_VERSION } from '../../core/base/cluster-version.ts';

/** Before the raise, a request waits this long for the current version. A server that is down delays the status more. */
const PATIENCE_MS = 250;
/** Before the raise, the events of open streams refresh the version at this interval. */
const REFRESH_EVERY_MS = 10_000;

export class KeyEventIds {
  readonly #client: Pick<Client, 'status'>;
  readonly #clock: Clock;
  /** The highest cluster version that a server has reported; null before the first status. */
  #version: number | null = null;
  #requestedAt = Number.NEGATIVE_INFINITY;
  /** Concurrent requests share one status. */
  #pending: Promise<void> | null = null;

  constructor(client: Pick<Client, 'status'>, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  get #isRaised(): boolean {
    return (this.#version ?? 0) >= KEY_CURSORS_VERSION;
  }

  /** Await this between a response of the cluster and the request's first id. Never rejects. */
  async update(): Promise<void> {
    if (this.#isRaised) return;
    if (this.#version === null) return this.#refresh();
    const { promise: patience, resolve } = Promise.withResolvers<void>();
    const timer = this.#clock.after(PATIENCE_MS, resolve);
    await Promise.race([this.#refresh(), patience]);
    timer.cancel();
  }

  of({ revision, cursor }: { readonly revision: number; readonly cursor: string }): string {
    if (this.#isRaised) return cursor;
    if (this.#clock.now() - this.#requestedAt >= REFRESH_EVERY_MS) void this.#refresh();
    return String(revision);
  }

  #refresh(): Promise<void> {
    this.#requestedAt = this.#clock.now();
    this.#pending ??= this.#client
      .status()
      .then(({ servers }) => {
        const metrics = servers.flatMap(({ status }) => status?.metrics ?? []);
        const versions = metrics.flatMap(({ name, value }) => (name === 'cluster_version' ? value : []));
        this.#version = Math.max(this.#version ?? 0, ...versions);
      })
      // The next request or event tries again.
      .catch(() => {})
      .finally(() => {
        this.#pending = null;
      });
    return this.#pending;
  }
}
