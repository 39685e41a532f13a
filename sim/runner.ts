/**
 * Runs one seed of a workload in simulated time, until it ends or anything fails. The workloads are in faults/, api/,
 * liveness/ and load/. All randomness comes from the seed, and all time from one event queue.
 */

import { Prng } from '../core/base/prng.ts';
import { DamageError } from '../core/storage/interface.ts';
import type { Endpoint } from '../core/transport/interface.ts';
import type { ClusterOptions } from './world/cluster.ts';
import { Events } from './world/events.ts';
import type { Release } from './world/server-process.ts';

/**
 * A phase of a run that advances simulated time. With a `settle` callback it runs to completion synchronously. Without
 * one it yields after each event, so that the caller's engine can drain the microtask queue.
 */
export type Steps<T = void> = Generator<void, T, void>;

/** Hooks that let a test measure a run's coverage. An observer must not influence the run. */
export interface Observer {
  /** Called with each client and each coursework RPC connection before its first use. */
  readonly onApi?: (name: 'client' | 'rpc', api: object) => void;
  readonly onClientEndpoint?: (endpoint: Endpoint) => void;
}

export interface RunOptions {
  readonly seed: number;
  /**
   * Drains the microtask queue. The caller supplies it because the simulator cannot use Node's modules. If null, the
   * caller steps through the run event by event.
   */
  readonly settle: (() => void) | null;
  /** Receives the workload's steps, the faults, and what the servers log, for debugging a failed run. */
  readonly log?: (line: string) => void;
  readonly observer?: Observer;
  /** The scenarios that the run must have. The seed draws the rest. */
  readonly scenarios?: readonly string[];
  /** The releases that run beside today's code, in the scenarios that need them. */
  readonly releases?: readonly Release[];
}

/** What a workload covered and concluded. */
interface Results {
  leaders: number;
  entries: number;
  operations: number;
  unknown: number;
  /** The number of injected faults, by kind. */
  readonly faults: Record<string, number>;
  /** The verdict on the history; null if it was not checked. */
  verdict: string | null;
  /** What a load run measured, as phrases. */
  measured?: string[];
}

export interface Run extends Readonly<Results> {
  readonly seed: number;
  /** The first violation, or null. */
  readonly failure: string | null;
  readonly trace: string;
  readonly simulatedMs: number;
  readonly events: number;
}

/** Thrown to abort a run. Its message becomes the run's failure. */
export class RunAborted extends Error {}

export class Runner {
  readonly seed: number;
  readonly prng: Prng;
  readonly events: Events;
  readonly observer: Observer;
  /** Null unless the run is logged, so that callers can skip the formatting. */
  readonly log: ((line: string) => void) | null;
  readonly results: Results = {
    leaders: 0,
    entries: 0,
    operations: 0,
    unknown: 0,
    faults: {},
    verdict: null,
  };
  #failure: string | null = null;

  constructor({ seed, settle, log, observer = {} }: RunOptions) {
    this.seed = seed;
    this.prng = new Prng(seed);
    this.events = new Events(settle);
    this.observer = observer;
    this.log = log ? (line) => log(`${this.events.now.toFixed(3).padStart(10)} ${line}`) : null;
  }

  /** The options that make a cluster part of this run. */
  get clusterOptions(): Pick<ClusterOptions, 'events' | 'prng' | 'log' | 'onFailure'> {
    return {
      events: this.events,
      prng: this.prng,
      log: (who, message) => {
        this.log?.(`${who} ${message}`);
        // The client may never receive the response, so check the server's log.
        if (message.startsWith('internal error')) this.fail(`${who} reports an ${message}`);
      },
      onFailure: ({ node }, error) => {
        if (error instanceof DamageError) this.fail(`${node} reports a corrupt disk: ${error.message}`);
        else this.fail(`${node} failed: ${error.stack ?? String(error)}`);
      },
    };
  }

  get hasFailed(): boolean {
    return this.#failure !== null;
  }

  readonly fail = (problem: string): void => {
    this.#failure ??= `at ${this.events.now.toFixed(3)} ms: ${problem}`;
  };

  countFault(kind: string): void {
    this.results.faults[kind] = (this.results.faults[kind] ?? 0) + 1;
  }

  /**
   * Advances time until `done` returns true, for at most `forMs`. Returns the last result of `done`. A violation aborts
   * the run immediately.
   */
  *advance(forMs: number, done: () => boolean = () => false): Steps<boolean> {
    const { events } = this;
    const until = events.now + forMs;
    while (!done()) {
      if (!events.step(until)) {
        events.now = until;
        return done();
      }
      if (events.isUnsettled) {
        yield;
        events.finish();
      }
      if (this.#failure !== null) throw new RunAborted(this.#failure);
    }
    return true;
  }

  /** Turns an asynchronous function into a workload. */
  *script(withinMs: number, script: () => Promise<void>): Steps {
    let isDone = false;
    this.events.soon(null, () => {
      script().then(
        () => (isDone = true),
        (error: Error) => this.fail(error.constructor === Error ? error.message : `${error.stack}`),
      );
    });
    if (!(yield* this.advance(withinMs, () => isDone))) this.fail('a call never returns');
  }

  *run(workload: Steps): Steps<Run> {
    try {
      yield* workload;
    } catch (error) {
      this.fail(error instanceof RunAborted ? error.message : ((error as Error).stack ?? String(error)));
    }
    const { trace, now, count } = this.events;
    const simulatedMs = Math.round(now);
    return { seed: this.seed, failure: this.#failure, trace, simulatedMs, events: count, ...this.results };
  }
}
