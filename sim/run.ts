/** The options that a simulated run takes, and the result that it returns. */

import type { Verdict } from '../checker/index.ts';
import type { Client } from '../core/client/client.ts';
import type { Fault, FaultKind } from './faults/schedule.ts';
import type { ClientProcess } from './world/client-process.ts';
import type { Events } from './world/events.ts';
import type { Network } from './world/network.ts';
import type { ServerProcess } from './world/server-process.ts';

/**
 * A part of a run that lets time pass. If the caller gave a `settle`, it runs to its end at once. If not, it stops after
 * each event, so that the caller's engine can run all microtasks.
 */
export type Steps<T = void> = Generator<void, T, void>;

export interface RunOptions {
  readonly seed: number;
  /**
   * Runs all waiting microtasks. The caller supplies it, since the simulator may not use Node's modules; null: the
   * caller takes the run event by event (`Simulation.run`).
   */
  readonly settle: (() => void) | null;
  /** The indices of the faults in the seed's schedule that strike; null: all strike. */
  readonly faults?: readonly number[] | null;
  /** The kinds of faults that the schedule is drawn from; null: the seed chooses them. */
  readonly kinds?: readonly Fault['kind'][] | null;
  /** True: the run has no other work and no other faults than those of lost-release.ts, and is many times as quick. */
  readonly releasesOnly?: boolean;
  /** Receives what the servers log and which faults strike. It helps to find out why a run failed. */
  readonly log?: (line: string) => void;
}

/** What the scenarios may use that run after the faults are over. */
export interface QuietTime {
  readonly events: Events;
  readonly network: Network;
  readonly servers: readonly ServerProcess[];
  readonly snapshotAfterEntries: number;
  /** The client process through which a scenario connects clients of its own. */
  readonly people: ClientProcess;
  /** Runs `work` as an administrator, with a client of its own. If `work` fails, the run goes on. */
  readonly administer: (work: (client: Client) => Promise<void>) => void;
  /** Null while there is no leader. */
  readonly leader: () => ServerProcess | null;
  /** Lets time pass until `done` returns true, for at most `forMs`. Returns what `done` returned last. */
  readonly pass: (forMs: number, done: () => boolean) => Steps<boolean>;
  readonly fail: (problem: string) => void;
}

export interface Run {
  readonly seed: number;
  /** The first thing that was wrong; null: nothing was. */
  readonly failure: string | null;
  readonly verdict: Verdict | null;
  readonly trace: string;
  readonly simulatedMs: number;
  readonly events: number;
  readonly leaders: number;
  readonly entries: number;
  readonly operations: number;
  readonly unknown: number;
  /** How often each kind of fault struck. */
  readonly faults: ReadonlyMap<FaultKind, number>;
  readonly schedule: readonly Fault[];
  readonly history: readonly string[];
}
