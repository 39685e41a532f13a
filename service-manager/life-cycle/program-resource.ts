/**
 * A command or a container as a resource. It has the one stop procedure: the service's own signal, its timeout, and
 * then a reported kill. A lease that ends earlier overrides the timeout, by timers that do not depend on this code.
 */

import { serviceOfLock } from '../records/names.ts';
import { hasFailed } from './failures.ts';
import { invariant } from './invariant.ts';
import type { Cause, State, Stop } from './machine.ts';
import { type Lease, notReady, type Resource, type Site, type Term } from './resource.ts';
import type { Impediment } from './start-decision.ts';
import { RELEASE_RESERVE_MS, SAVE_RESERVE_MS, UNIT_STOP_MS_DEFAULT } from './timeouts.ts';

export const STOP_TIMEOUT_MS_MAX = 3_600_000;
/** A large folder gets this many times the duration of its takeover in addition. */
const SAVE_RESERVE_FACTOR = 3;

export interface StopRequest {
  /** Whether the service has already received the user's signal. */
  readonly isSignalled: boolean;
  /** The time until the kill; null for the grace period. An earlier kill that is already due stays. */
  readonly timeoutMs: number | null;
}

export interface DaemonListener {
  /** `instance` changes with each start, and is null while the service is starting, stopping or down. */
  onInstance(instance: string | null): void;
  /**
   * The daemon has restarted the service. It follows the `onInstance` that ends the former run. `wasClean` finds out
   * whether that run has exited without an error, as a service may in order to be restarted.
   */
  onAutomaticRestart(wasClean: () => Promise<boolean>): void;
}

/** systemd or a container engine, which may take a while to start the service, and may restart it. */
export interface Daemon {
  listen(listener: DaemonListener): void;
  /** Resolves when the listener knows the present state. */
  refresh(): Promise<void>;
}

export interface Program {
  readonly name: string;
  /** A command has none. */
  readonly daemon?: Daemon | undefined;
  /** The stop timeout that a container has by itself, or 0. Null for a command, which receives the user's signals. */
  readonly ownStopTimeoutMs: number | null;
  /** Why it could not start now. */
  findProblem(): Promise<string | null>;
  /** Reports a problem that does not keep it from running, or null once that is gone. */
  watchWarning?(listener: (warning: string | null) => void): void;
  /** Resolves when none of its processes is left. */
  run(lock: Lease): Promise<{ readonly cause: Cause; readonly wasKilled: boolean }>;
  /** Like `run`, but leaves every start to the owner, who may begin once `onRunning` is called. It needs a daemon. */
  permit?(lock: Lease, onRunning: (isRunning: boolean) => void): Promise<void>;
  /** For the rest of this run, a command receives the user's stop signal only after `stopped` has resolved. */
  deferStopSignals?(dependents: { readonly stopped: Promise<void> }): void;
  stop(request: StopRequest): void;
}

export interface ProgramOptions {
  readonly graceMs: number | null;
  readonly stopTimeoutMs: number | null;
  readonly folder: { readonly takeoverMs: number } | null;
  readonly dependents: { readonly areAwaited: boolean } | null;
  /** Null outside bramble's units. The timeout is null if systemd does not say. */
  readonly unit: { readStopTimeoutMs(): Promise<number | null> } | null;
}

export class ProgramResource implements Resource {
  readonly #site: Site;
  readonly #program: Program;
  readonly #options: ProgramOptions;
  /** Null unless the program runs. */
  #ended: Promise<void> | null = null;
  #unitStopMs: number | null = null;
  #isHolding = false;
  /** When a signal arrived, if the program's stop then had to wait for the dependents. */
  #deferredAtMs: number | null = null;

  constructor(site: Site, program: Program, options: ProgramOptions) {
    this.#site = site;
    this.#program = program;
    this.#options = options;
  }

  async check(): Promise<Impediment | null> {
    return notReady(await this.#program.findProblem());
  }

  rescue(term: Term<Lease>): Promise<void> {
    return this.start(term);
  }

  /** Resolves when the permission has ended, which `stop` also does. */
  async permit(lock: Lease, onRunning: (isRunning: boolean) => void): Promise<void> {
    if (this.#program.daemon === undefined) return;
    invariant(this.#site, this.#ended === null, 'the owner may start only a program that has stopped');
    this.#ended = Promise.resolve(this.#program.permit?.(lock, onRunning)).then(() => {
      this.#ended = null;
    });
    await this.#ended;
  }

  async start({ lock, end }: Term<Lease>): Promise<void> {
    const { name } = this.#program;
    invariant(this.#site, this.#ended === null, 'a program starts only after its last run has ended');
    this.#ended = this.#program.run(lock).then(({ cause, wasKilled }) => {
      this.#ended = null;
      if (wasKilled)
        this.#site.warn(
          `Warning: ${name} did not stop in time, so it was killed. --stop-signal and --stop-timeout set how it is stopped, and --grace its time when the lease ends.`,
        );
      if (cause.reason === 'exited' && !hasFailed(cause)) this.#pointToStop();
      end(cause);
    });
    // D-Bus may be gone when the machine shuts down.
    if (this.#timeoutAfterSignalMs() !== null) void this.#readUnitTimeout();
  }

  async stop(stop: Stop): Promise<void> {
    const { reason } = stop;
    if (this.#deferredAtMs !== null) this.#stopAfterSignal(stop);
    // `onChange` has acted on a signal, and the program's own timers act on the end of the lease.
    if (this.#ended !== null && reason !== 'signal' && reason !== 'lease')
      this.#program.stop({ isSignalled: false, timeoutMs: this.#timeoutMs() });
    await this.#ended;
  }

  onChange(state: State): void {
    this.#isHolding = state.name === 'holding';
    if (state.name === 'saving' || state.name === 'released')
      invariant(this.#site, this.#ended === null, 'a program ends before the final save and the release');
    if (state.name !== 'stopping' || state.stop.signal === null) return;
    if (this.#options.dependents?.areAwaited) this.#deferredAtMs ??= this.#site.client.clock.now();
    else this.#stopAfterSignal(state.stop);
  }

  #stopAfterSignal({ isUrged }: Stop): void {
    if (this.#ended === null) return;
    const timeoutMs = this.#timeoutAfterSignalMs();
    if (timeoutMs !== null) this.#program.stop({ isSignalled: true, timeoutMs });
    else if (isUrged) this.#program.stop({ isSignalled: false, timeoutMs });
  }

  /** An owner who has used `systemctl stop` or `docker stop` probably did not want a failover. */
  #pointToStop(): void {
    if (!this.#isHolding || this.#program.daemon === undefined || this.#options.unit === null) return;
    this.#site.warn(
      `The service fails over, because ${this.#program.name} has stopped. To stop it without a failover, as for an edit or an update, run: bramble failover stop ${serviceOfLock(this.#site.name).name}`,
    );
  }

  async #readUnitTimeout(): Promise<void> {
    this.#unitStopMs = (await this.#options.unit?.readStopTimeoutMs()) ?? this.#unitStopMs;
  }

  #timeoutMs(): number | null {
    const { stopTimeoutMs, graceMs } = this.#options;
    const { ownStopTimeoutMs } = this.#program;
    return stopTimeoutMs ?? (ownStopTimeoutMs === null ? null : Math.max(ownStopTimeoutMs, graceMs ?? 0));
  }

  /** Null if the service may take any time. In a unit, the stop must end before systemd kills this process. */
  #timeoutAfterSignalMs(): number | null {
    const { unit, folder } = this.#options;
    const timeoutMs = this.#timeoutMs();
    if (unit === null || (timeoutMs === null && folder === null)) return timeoutMs;
    if (timeoutMs !== null && this.#unitStopMs === null) return timeoutMs;
    const unitMs = this.#unitStopMs ?? UNIT_STOP_MS_DEFAULT;
    const extraMs = timeoutMs === null ? SAVE_RESERVE_FACTOR * (folder?.takeoverMs ?? 0) : 0;
    const reserveMs = folder === null ? RELEASE_RESERVE_MS : SAVE_RESERVE_MS + extraMs;
    const spentMs = this.#deferredAtMs === null ? 0 : this.#site.client.clock.now() - this.#deferredAtMs;
    return Math.min(timeoutMs ?? unitMs, unitMs - Math.min(reserveMs, unitMs / 2) - spentMs);
  }
}
