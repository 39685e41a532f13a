/** The options that a simulated run takes, and the result that it returns. */

import type { Verdict } from '../checker/index.ts';
import type { Client } from '../core/client/client.ts';
import type { Fault, FaultKind } from './faults/schedule.ts';
import type { ClientProcess } from './world/client-process.ts';
import type { Events } from './world/events.ts';
import type { Network } from './world/network.ts';
import type { ServerProcess } from './world/server-process.ts';

/**
 * A phase of a run that advances simulated time. With a `settle` callback it runs to completion synchronously. Without
 * one it yields after each event, so that the caller's engine can drain the microtask queue.
 */
export type Steps<T = void> = Generator<void, T, void>;

/** Seeds at or above this value run elections, consumers and periodic jobs instead of the usual workload. */
export const RECIPE_SEEDS_FROM = 1e13;

export interface RunOptions {
  readonly seed: number;
  /**
   * Drains the microtask queue. The caller supplies it because the simulator cannot use Node's modules. If null, the
   * caller steps through the run event by event (`Simulation.run`).
   */
  readonly settle: (() => void) | null;
  /** The indexes of the scheduled faults to inject; null injects all. */
  readonly faults?: readonly number[] | null;
  /** The fault kinds to draw the schedule from; null lets the seed choose. */
  readonly kinds?: readonly Fault['kind'][] | null;
  /** Run only the scenario in lost-release.ts, which is many times faster than a full run. */
  readonly releasesOnly?: boolean;
  /** Receives server logs and injected faults, for debugging a failed run. */
  readonly log?: (line: string) => void;
}

/** The context for scenarios that run after all faults have healed. */
export interface ScenarioContext {
  readonly events: Events;
  readonly network: Network;
  readonly servers: readonly ServerProcess[];
  readonly snapshotAfterEntries: number;
  /** The client process through which a scenario connects its own clients. */
  readonly clientProcess: ClientProcess;
  /** Runs `work` with a dedicated admin client. A failure of `work` does not fail the run. */
  readonly administer: (work: (client: Client) => Promise<void>, done?: () => void) => void;
  /** Null while there is no leader. */
  readonly leader: () => ServerProcess | null;
  /** Advances time until `done` returns true, for at most `forMs`. Returns the last result of `done`. */
  readonly advance: (forMs: number, done: () => boolean) => Steps<boolean>;
  readonly fail: (problem: string) => void;
}

export interface Run {
  readonly seed: number;
  /** The first violation, or null. */
  readonly failure: string | null;
  readonly verdict: Verdict | null;
  readonly trace: string;
  readonly simulatedMs: number;
  readonly events: number;
  readonly leaders: number;
  readonly entries: number;
  readonly operations: number;
  readonly unknown: number;
  /** The number of injected faults, by kind. */
  readonly faults: ReadonlyMap<FaultKind, number>;
  readonly schedule: readonly Fault[];
  readonly history: readonly string[];
}
