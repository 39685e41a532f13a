/**
 * Periodic maintenance: checks the disk, the timing and unresponsive members. It runs when a heartbeat or a request has
 * woken the server anyway, so that it costs no wake-up and its messages share their datagrams.
 */

import {
  HOUSEKEEPING_MS_MAX,
  HOUSEKEEPING_MS_MIN,
  IDLE_AFTER_MS,
  SLEEP_MS_MAX,
} from '../../base/timeouts.ts';
import { WriteStall } from '../../base/write-stall.ts';
import type { Raft } from '../../raft/raft.ts';
import type { Storage } from '../../storage/interface.ts';
import type { Peers } from './peers/peers.ts';
import { timingFor } from './timing.ts';

export interface HousekeepingOptions {
  readonly raft: Raft;
  readonly storage: Storage;
  readonly peers: Pick<Peers, 'linkMs'>;
  /** They run in this order. */
  readonly tasks: readonly { tick(isIdle: boolean): void }[];
}

export class Housekeeping {
  readonly writeStall = new WriteStall();
  readonly #options: HousekeepingOptions;
  #ranAt: number;
  #activeAt: number;
  #isIdle = false;

  constructor(options: HousekeepingOptions, now: number) {
    this.#options = options;
    this.#ranAt = now - HOUSEKEEPING_MS_MAX;
    this.#activeAt = now;
  }

  /** When the server must wake up for the next run. */
  get dueAt(): number {
    return this.#ranAt + (this.#isIdle ? SLEEP_MS_MAX : HOUSEKEEPING_MS_MAX);
  }

  /** Records a write or a read, which ends idleness at once. */
  recordRequest(now: number): void {
    this.#activeAt = now;
    if (this.#isIdle) this.#setTiming(now);
  }

  #setTiming(now: number): void {
    const { raft, peers } = this.#options;
    const { roundTripMs, health } = raft;
    const { worstSyncMs: syncP99Ms, syncMs } = health;
    const measurements = { roundTripMs, linkMs: peers.linkMs, lagMs: health.lagMs(now), syncP99Ms, syncMs };
    raft.setTiming(timingFor(measurements, now - this.#activeAt));
  }

  /** Runs unless it has just run. Returns whether it ran. */
  run(now: number): boolean {
    if (now - this.#ranAt < HOUSEKEEPING_MS_MIN) return false;
    const { raft, storage, tasks } = this.#options;
    this.#ranAt = now;
    if (!raft.hasServingLeader || raft.commitIndex < raft.log.lastIndex) this.#activeAt = now;
    this.#isIdle = now - this.#activeAt >= IDLE_AFTER_MS;
    this.writeStall.observe(raft.role === 'leader' ? raft.log.lastIndex : 0, raft.commitIndex, now);
    raft.health.recordSyncs(storage.counters);
    this.#setTiming(now);
    for (const task of tasks) task.tick(this.#isIdle);
    return true;
  }
}
