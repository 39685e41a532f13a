/**
 * Counts the failed starts of a service, for `status` and for the backoff of units. Each failure ends the process, and
 * the next start is on another node, so the count is in the cluster.
 */

import type { LockHandle } from '../../core/index.ts';
import { EXIT } from '../../host/process/exit.ts';
import { type Failure, parseFailures, recordKey } from '../records/life-cycles.ts';
import { tolerate } from './errors.ts';
import { invariant } from './invariant.ts';
import type { Cause, State, Stop } from './machine.ts';
import { briefly, pause, poll, scoped } from './pause.ts';
import type { Participant, Site, Term } from './resource.ts';
import type { Impediment } from './start-decision.ts';
import { BACKOFF_MS_MAX, FAILURES_TTL_MS, RECOVERY_MS_MIN, START_MS_MAX } from './timeouts.ts';

const POLL_MS = 1_000;
const NODES_MAX = 16;
/** systemd and Ctrl-C also signal the service, which may exit before this process has noticed its own signal. */
const STOPPED_EXITS: readonly number[] = [EXIT.fine, EXIT.signalBase + 2, EXIT.signalBase + 15];

export const hasFailed = ({ exitCode }: Cause): boolean => !STOPPED_EXITS.includes(exitCode ?? EXIT.fine);

export interface FailureOptions {
  /** Identifies the command line, so that a corrected one starts at once. */
  readonly settingsId: string;
  readonly backsOff: boolean;
  /** Whether an immediate exit with 0 is a failure too, as that of a daemon which goes into the background. */
  readonly mustKeepRunning: boolean;
}

export class Failures implements Participant {
  readonly #site: Site;
  readonly #options: FailureOptions;
  #backoff: Impediment | null = null;
  #lock: LockHandle | null = null;
  /** The record at the grant. Only the holder changes it. */
  #failures: Promise<Failure[]> = Promise.resolve([]);
  /** Null unless the service has started, and has not been stopped. */
  #running: AbortController | null = null;
  #startedAtMs = 0;
  #ranMs = 0;

  constructor(site: Site, options: FailureOptions) {
    this.#site = site;
    this.#options = options;
  }

  async standBy(signal: AbortSignal): Promise<void> {
    const { clock } = this.#site.client;
    this.#backoff = null;
    // Only a new process can follow a failure.
    if (!this.#options.backsOff || this.#lock !== null) return;
    const firstRead = Promise.withResolvers<void>();
    const startedAtMs = clock.now();
    void scoped(signal, (backingOff, cancel) =>
      poll(this.#site, POLL_MS, backingOff, async () => {
        const failures = await this.#read();
        const own = failures.find((failure) => this.#isOwn(failure));
        const total = failures.reduce((sum, { count }) => sum + count, 0);
        const delayMs = own === undefined || total < 2 ? 0 : Math.min(BACKOFF_MS_MAX, 1_000 * 2 ** total);
        const detail = `the service failed at its start, with exit code ${own?.exitCode}`;
        const isOver = clock.now() - startedAtMs >= delayMs;
        this.#backoff = isOver ? null : { kind: 'backoff', detail };
        firstRead.resolve();
        if (isOver) cancel();
      }),
    );
    await briefly(this.#site, firstRead.promise);
  }

  async check(): Promise<Impediment | null> {
    return this.#backoff;
  }

  async prepare({ lock }: Term): Promise<void> {
    this.#lock = lock;
    this.#ranMs = 0;
    this.#failures = this.#read();
  }

  /** Called when the daemon and the probe say that the service has started. */
  onStarted(): void {
    invariant(this.#site, this.#running === null, 'a start succeeds once');
    this.#startedAtMs = this.#site.client.clock.now();
    this.#running = new AbortController();
    this.#forgetOnceRecovered(this.#running.signal).catch(tolerate(this.#site));
  }

  onChange({ name }: State): void {
    if (name !== 'stopping' || this.#running === null) return;
    this.#ranMs = Math.round(this.#site.client.clock.now() - this.#startedAtMs);
    this.#running.abort();
    this.#running = null;
  }

  async finish({ lock }: Term, stop: Stop): Promise<void> {
    if (!lock.held || stop.signal !== null || stop.exitCode === undefined) return;
    const isFailedStart = hasFailed(stop)
      ? this.#ranMs <= START_MS_MAX
      : this.#options.mustKeepRunning && this.#ranMs < RECOVERY_MS_MIN;
    await briefly(this.#site, isFailedStart ? this.#record(lock, stop.exitCode) : this.#forget());
  }

  #isOwn({ node, settingsId }: Failure): boolean {
    return node === this.#site.node && settingsId === this.#options.settingsId;
  }

  async #read(): Promise<Failure[]> {
    const { client, name } = this.#site;
    return parseFailures(
      (await client.kv.get(recordKey(name, 'failures')).catch(tolerate(this.#site))) ?? null,
    );
  }

  async #record(lock: LockHandle, exitCode: number): Promise<void> {
    const { client, name, node } = this.#site;
    const failures = await this.#failures;
    const count = (failures.find((failure) => this.#isOwn(failure))?.count ?? 0) + 1;
    const own = { node, settingsId: this.#options.settingsId, count, exitCode, ranMs: this.#ranMs };
    const value = JSON.stringify(
      [...failures.filter((failure) => !this.#isOwn(failure)), own].slice(-NODES_MAX),
    );
    await client.kv.put(recordKey(name, 'failures'), value, { lock, ttlMs: FAILURES_TTL_MS });
  }

  async #forgetOnceRecovered(signal: AbortSignal): Promise<void> {
    const longestMs = Math.max(0, ...(await this.#failures).map(({ ranMs }) => ranMs));
    await pause(this.#site.client.clock, Math.min(START_MS_MAX, 2 * longestMs + RECOVERY_MS_MIN), signal);
    if (!signal.aborted) await this.#forget();
  }

  /** If the service never failed here, the cause may lie with the other nodes, so their record stays until it expires. */
  async #forget(): Promise<void> {
    const { client, name, node } = this.#site;
    if (!(await this.#failures).some((failure) => failure.node === node)) return;
    this.#failures = Promise.resolve([]);
    await client.kv.delete(recordKey(name, 'failures'), { lock: this.#lock as LockHandle });
  }
}
