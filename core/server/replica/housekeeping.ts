/**
 * Periodic maintenance, ten times a second regardless of load: checks the disk, the timing and unresponsive members.
 */

import type { Clock, Timer } from '../../base/ports.ts';
import type { Raft } from '../../raft/raft.ts';
import type { Storage } from '../../storage/interface.ts';
import type { DiskAdmission } from './disk-admission.ts';
import type { ReadyProcessor } from './interface.ts';
import type { Membership } from './peers/membership.ts';
import type { PeerService } from './peers/peer-service.ts';
import type { Peers } from './peers/peers.ts';
import type { Policy } from './policy.ts';
import type { Snapshots } from './snapshots/snapshots.ts';
import { SyncLatency } from './sync-latency.ts';
import type { Ticker } from './ticker.ts';
import type { Activity } from './time/activity.ts';
import { timingFor } from './timing.ts';

const INTERVAL_MS = 100;

export interface HousekeepingOptions {
  readonly raft: Raft;
  readonly storage: Storage;
  readonly ticker: Ticker;
  readonly peers: Peers;
  readonly policy: Policy;
  readonly diskAdmission: DiskAdmission;
  readonly snapshots: Snapshots;
  readonly membership: Membership;
  readonly peerService: PeerService;
  readonly activity: Activity;
  readonly clock: Clock;
  readonly replica: ReadyProcessor;
}

export class Housekeeping {
  readonly syncLatency = new SyncLatency();
  readonly #options: HousekeepingOptions;
  #timer: Timer | null = null;

  constructor(options: HousekeepingOptions) {
    this.#options = options;
  }

  /** Runs now, and again every INTERVAL_MS until `stop` is called. */
  run(): void {
    const { raft, storage, ticker, peers, policy, snapshots, membership, peerService, clock, replica } =
      this.#options;
    this.syncLatency.sample(storage.counters);
    const syncP99Ms = this.syncLatency.worstMs;
    const { roundTripMs } = raft;
    raft.setTiming(timingFor({ roundTripMs, linkMs: peers.linkMs, loopLagMs: ticker.lagMs, syncP99Ms }));
    policy.reportDisk(syncP99Ms, !snapshots.installing);
    policy.tick();
    this.#options.diskAdmission.tick();
    snapshots.tick();
    membership.tick();
    this.#options.activity.tick();
    peers.probe();
    peers.suspectRestarts();
    peerService.requestJoin();
    peerService.updateMovedAddresses();
    replica.processReady();
    const dueAt = clock.now() + INTERVAL_MS;
    this.#timer = clock.after(INTERVAL_MS, () => {
      raft.recordPause(clock.now() - dueAt, clock.now());
      this.run();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }
}
