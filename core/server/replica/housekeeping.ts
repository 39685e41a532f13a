/**
 * Periodic maintenance: checks the disk, the timing and unresponsive members. It runs when a heartbeat or a request has
 * woken the server anyway, so that it costs no wake-up and its messages share their datagrams.
 */

import {
  ELECTION_TIMEOUT_FLOOR_MS,
  HOUSEKEEPING_MS_MAX,
  HOUSEKEEPING_MS_MIN,
  IDLE_AFTER_MS,
  IDLE_NOTICE_MS,
  SLEEP_MS_MAX,
} from '../../base/timeouts.ts';
import { WriteStall } from '../../base/write-stall.ts';
import { votersOf } from '../../raft/configuration.ts';
import type { Raft } from '../../raft/raft.ts';
import type { Storage } from '../../storage/interface.ts';
import { Idleness, keepsLocksWhenIdle } from './idleness.ts';
import type { Peers } from './peers/peers.ts';
import { timingFor } from './timing.ts';

export interface HousekeepingOptions {
  readonly raft: Raft;
  readonly storage: Storage;
  readonly peers: Pick<Peers, 'linkMs' | 'worstLink'>;
  /** They run in this order. `isUnused` is true if not even a trickle of requests has arrived for IDLE_AFTER_MS. */
  readonly tasks: readonly { tick(isUnused: boolean): void }[];
}

export class Housekeeping {
  readonly writeStall = new WriteStall();
  readonly #options: HousekeepingOptions;
  readonly #idleness: Idleness;
  #ranAt: number;
  #isIdle = false;

  constructor(options: HousekeepingOptions, now: number) {
    this.#options = options;
    this.#ranAt = now - HOUSEKEEPING_MS_MAX;
    this.#idleness = new Idleness(now);
  }

  /** When the server must wake up for the next run. */
  get dueAt(): number {
    return this.#ranAt + (this.#isIdle ? SLEEP_MS_MAX : HOUSEKEEPING_MS_MAX);
  }

  /** Records a read or a batch of writes. One that exceeds a trickle ends idleness at once. */
  recordRequest(now: number): void {
    this.#idleness.recordRequest(now);
    if (this.#isIdle && this.#idleness.idleForMs(now) < IDLE_AFTER_MS + IDLE_NOTICE_MS) this.#setTiming(now);
  }

  #setTiming(now: number): void {
    const { raft, peers } = this.#options;
    const { roundTripMs, health } = raft;
    const { worstSyncMs: syncP99Ms, syncMs } = health;
    const measurements = { roundTripMs, linkMs: peers.linkMs, lagMs: health.lagMs(now), syncP99Ms, syncMs };
    raft.setTiming(timingFor(measurements, this.#idleness.idleForMs(now)));
  }

  /** Runs unless it has just run. Returns whether it ran. */
  run(now: number): boolean {
    if (now - this.#ranAt < HOUSEKEEPING_MS_MIN) return false;
    const { raft, storage, tasks } = this.#options;
    const idleness = this.#idleness;
    this.writeStall.observe(raft.role === 'leader' ? raft.log.lastIndex : 0, raft.commitIndex, now);
    raft.health.recordSyncs(storage.counters);
    if (this.#needsShortTimeout(now)) idleness.recordBusy(now);
    this.#ranAt = now;
    this.#isIdle = idleness.idleForMs(now) >= IDLE_AFTER_MS;
    this.#setTiming(now);
    for (const task of tasks) task.tick(now - idleness.usedAt >= IDLE_AFTER_MS);
    return true;
  }

  /** Whether the cluster counts as busy however few its requests are. */
  #needsShortTimeout(now: number): boolean {
    const { raft, peers } = this.#options;
    if (!raft.hasServingLeader || this.writeStall.lengthMs(now) > ELECTION_TIMEOUT_FLOOR_MS) return true;
    if (this.#idleness.requestedAt < this.#ranAt) return false;
    const syncsMs = votersOf(raft.configuration).map(({ node }) => raft.progress(node)?.syncMs ?? 0);
    return !keepsLocksWhenIdle({ ...peers.worstLink, syncMs: Math.max(raft.health.syncMs, ...syncsMs) });
  }
}
