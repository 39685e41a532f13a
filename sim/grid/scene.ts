/** The cluster of one run of the grid or the search, and what its clients experience. */

import { KILL_GRACE_FRACTION, RENEW_FRACTION, TTL_DEFAULT_MS } from '../../core/base/timeouts.ts';
import type { Client } from '../../core/client/client.ts';
import { CLIENT_HOST } from '../liveness/stage.ts';
import { LoadStage } from '../load/stage.ts';

/** A sequence of calls. A call that is still pending counts with the time that it has waited so far. */
export class Calls {
  completed = 0;
  failed = 0;
  readonly #scene: Scene;
  readonly #pending = new Set<{ readonly startedAt: number }>();
  #longestMs = 0;

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  get isIdle(): boolean {
    return this.#pending.size === 0;
  }

  get longestMs(): number {
    const [oldest] = this.#pending;
    return Math.max(this.#longestMs, oldest === undefined ? 0 : this.#scene.now - oldest.startedAt);
  }

  /** Times a call, and returns whether it succeeded. A refusal ends the wait, but adds nothing to the throughput. */
  async time(call: Promise<unknown>): Promise<boolean> {
    const entry = { startedAt: this.#scene.now };
    this.#pending.add(entry);
    try {
      await call;
      if (this.#scene.isRunning) this.completed += 1;
      return true;
    } catch (error) {
      // Each release has its own error classes.
      if (!(error instanceof Error && 'definite' in error)) throw error;
      this.failed += 1;
      return false;
    } finally {
      this.#pending.delete(entry);
      this.#longestMs = Math.max(this.#longestMs, this.#scene.now - entry.startedAt);
    }
  }

  /** Makes one call after the other until the run ends. */
  async repeat(call: () => Promise<unknown>, pauseMs = 0): Promise<void> {
    while (this.#scene.isRunning) await this.#scene.pause((await this.time(call())) ? pauseMs : 500);
  }
}

export class Scene extends LoadStage {
  isRunning = true;
  /** The calls of the load, and those of a client that only writes now and then. */
  readonly calls = new Calls(this);
  readonly writes = new Calls(this);
  /** For each holder, the least time that its lease had left; 0 if it lost the lock. */
  readonly leftMs: number[] = [];

  get lostLocks(): number {
    return this.leftMs.filter((ms) => ms <= 0).length;
  }

  /** `bramble lock` stops its job before the lease ends. */
  get stoppedJobs(): number {
    return this.leftMs.filter((ms) => ms < KILL_GRACE_FRACTION * TTL_DEFAULT_MS).length;
  }

  /** Connects clients that share one host, and thus its link. */
  async clients(count: number, timeoutMs?: number): Promise<Client[]> {
    const clients = Array.from({ length: count }, () => this.newClient(CLIENT_HOST, timeoutMs));
    await Promise.all(clients.map((client) => client.kv.put('key', 'value')));
    return clients;
  }

  /** Starts holders whose renewals are evenly spread. */
  async startHolders(count: number): Promise<void> {
    for (const [at, client] of (await this.clients(count)).entries()) {
      const turn = this.pause((RENEW_FRACTION * TTL_DEFAULT_MS) / count);
      const lock = await client.lock(`held-${at}`);
      let { deadline } = lock;
      this.leftMs[at] = TTL_DEFAULT_MS;
      lock.signal.addEventListener('abort', () => (this.leftMs[at] = 0));
      lock.onRenewed((next) => {
        this.leftMs[at] = Math.min(this.leftMs[at]!, deadline - this.now);
        deadline = next;
      });
      await turn;
    }
  }
}
