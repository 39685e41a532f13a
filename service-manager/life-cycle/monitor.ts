/**
 * Decides whether the holder's service works, from what its daemon and its probe say, and stops one that does not.
 * It acts only in the state `holding`, so any other state pauses the probe. Within that state, the service is:
 *
 *   starting    until the daemon has started it and the probe has passed, also after a restart
 *   working     from then on
 *   faltering   after a failed probe, until one passes or too many have failed
 *   unproven    if the probe has not passed in time, and no other node is left to try; also after a restart in
 *               place, which is all that a failing probe causes while the saves fail
 *
 * Invariant: a service whose probe has never passed is stopped only for a standby that has yet to try, and only once the
 * cluster has recorded this node's attempt. A wrong probe therefore moves a service a limited number of times.
 */

import { formatDuration } from '../../host/parsing/durations.ts';
import { type CheckFailure, describeWithOutput } from '../health/check-failure.ts';
import type { Condition } from '../records/life-cycles.ts';
import { recordCrash } from './crashes.ts';
import { tolerate } from './errors.ts';
import { type Failures, hasFailed } from './failures.ts';
import type { FolderResource } from './folder-resource.ts';
import { invariant } from './invariant.ts';
import { explainStop, isHandOver, type State, type Stop } from './machine.ts';
import { briefly, pause, poll, scoped } from './pause.ts';
import type { Probe } from './probe.ts';
import type { Daemon, DaemonListener } from './program-resource.ts';
import type { Participant, Site, Term } from './resource.ts';
import type { Runs } from './runs.ts';
import type { StateReport } from './state-report.ts';
import { CRASH_AFTER_MS_MIN, START_MS_MAX } from './timeouts.ts';

const STARTING_INTERVAL_MS_MAX = 1_000;
const NOT_STARTED = 'its unit or container has not started';
/** The shell's exit codes for a command that it cannot execute or find. Waiting longer rarely helps then. */
const CANNOT_RUN_EXITS: readonly (number | undefined)[] = [126, 127];
const HANGS: readonly Stop['reason'][] = ['unresponsive', 'unresponsive-unsaved'];
const FAILURES: readonly Stop['reason'][] = [...HANGS, 'unproven', 'disk', 'error'];

export interface MonitorOptions {
  readonly probe: Probe | null;
  readonly daemon: Daemon | null;
  readonly folder: Pick<FolderResource, 'mayMove' | 'hasDiskFault'> | null;
  readonly failures: Failures | null;
  readonly report: StateReport;
  readonly runs: Runs;
  /** Whether a dependent on this node waits for the service. */
  hasDependents(): boolean;
  readonly listeners: readonly { onCondition(condition: Condition | null): void }[];
}

export class Monitor implements Participant, DaemonListener {
  readonly #site: Site;
  readonly #options: MonitorOptions;
  #term: Term | null = null;
  #holding = new AbortController();
  /** Null outside the state `holding`. */
  #condition: Condition | null = null;
  /** As in `onInstance`. A command has started as soon as it runs. */
  #instance: string | null = null;
  /** When the service last began to start, or to work. */
  #sinceMs = 0;
  /** When it first worked after this node had launched it. */
  #workedAtMs: number | null = null;
  /** For how long it worked before it last went down, unless that has been counted as a crash. */
  #lastRunMs = 0;
  #failedProbes = 0;
  #hasReportedCannotRun = false;
  /** The stop that is in progress, or from which the service is being restarted within its term. */
  #stop: Stop | null = null;

  constructor(site: Site, options: MonitorOptions) {
    this.#site = site;
    this.#options = options;
    options.daemon?.listen(this);
  }

  async prepare(term: Term): Promise<void> {
    this.#term = term;
    this.#stop = null;
  }

  onChange(state: State): void {
    const { probe, daemon, runs } = this.#options;
    if (state.name === 'starting' || state.name === 'rescuing') {
      this.#instance = daemon === null ? '' : null;
      this.#workedAtMs = null;
      this.#lastRunMs = 0;
    }
    if (state.name === 'stopping' && isHandOver(state.stop) && this.#isUp) runs.recordHandOver();
    this.#holding.abort();
    if ('stop' in state) this.#stop = state.stop;
    if (state.name !== 'holding') this.#enter(null);
    if (state.name !== 'holding' && state.name !== 'rescuing') return;
    this.#holding = new AbortController();
    if (state.name === 'rescuing') return void this.#announceRescuedStart(this.#holding.signal);
    if (this.#stop?.reason === 'unresponsive-unsaved') this.#onRestartInPlace(this.#stop);
    else this.#awaitStart();
    if (probe !== null) void this.#probeRegularly(probe, this.#holding.signal);
  }

  onInstance(instance: string | null): void {
    if (instance === this.#instance) return;
    this.#instance = instance;
    if (this.#condition !== null && this.#condition !== 'unproven') this.#awaitStart();
  }

  onAutomaticRestart(wasClean: () => Promise<boolean>): void {
    const record = async (): Promise<void> => {
      if (!(await wasClean())) await recordCrash(this.#site, 'the service exited, and systemd restarted it');
    };
    if (this.#lastRunMs >= CRASH_AFTER_MS_MIN) record().catch(tolerate(this.#site));
    this.#lastRunMs = 0;
  }

  async finish({ lock }: Term, stop: Stop): Promise<void> {
    if (!lock.held) return;
    const site = this.#site;
    const { runs, probe } = this.#options;
    const { reason } = stop;
    const workedMs = this.#workedAtMs === null ? null : site.client.clock.now() - this.#workedAtMs;
    const isFailedExit = reason === 'exited' && (hasFailed(stop) || (workedMs === null && probe !== null));
    const cause = explainStop(stop);
    // Otherwise --prefer would undo the owner's move at once.
    if (reason === 'forced' && stop.isAbandoned)
      return briefly(site, runs.recordFailure('its saves failed', workedMs, true));
    if (stop.signal !== null || !(isFailedExit || FAILURES.includes(reason)))
      return workedMs === null ? undefined : briefly(site, runs.recordCleanStop());
    const isCrash = HANGS.includes(reason) || (isFailedExit && this.#lastRunMs >= CRASH_AFTER_MS_MIN);
    // A probe that has passed proves the start, unless the service exits at once.
    const startMsMax = probe === null ? START_MS_MAX : CRASH_AFTER_MS_MIN;
    // An error with an exit code is a failed restore. One without, such as an address conflict, is not this node's fault.
    const isFailedRestore = reason === 'error' && stop.exitCode !== undefined;
    const isFailedStart = (isFailedExit || isFailedRestore) && (workedMs ?? 0) <= startMsMax;
    const writes = [
      runs.recordFailure(cause, workedMs),
      isFailedStart && runs.recordFailedStart(),
      runs.nameSuccessor(reason === 'unproven'),
      isCrash && recordCrash(site, cause),
    ];
    await briefly(site, Promise.all(writes));
  }

  get #isUp(): boolean {
    return this.#condition === 'working' || this.#condition === 'faltering';
  }

  #enter(condition: Condition | null, reason: string | null = null, trouble: string | null = reason): void {
    const nowMs = this.#site.client.clock.now();
    const before = this.#condition;
    const wasUp = this.#isUp;
    if (condition !== null)
      invariant(this.#site, !this.#holding.signal.aborted, 'only a holder’s service has a condition');
    this.#condition = condition;
    if (wasUp && !this.#isUp) this.#lastRunMs = nowMs - this.#sinceMs;
    if (before === null || wasUp !== this.#isUp) this.#sinceMs = nowMs;
    const cannotProbe = (condition === 'starting' && this.#hasReportedCannotRun) || undefined;
    this.#options.report.update({ cannotProbe });
    this.#options.report.setCondition(condition, reason, trouble);
    for (const listener of this.#options.listeners) listener.onCondition(condition);
  }

  #awaitStart(): void {
    this.#hasReportedCannotRun = false;
    this.#enter('starting', this.#instance === null ? NOT_STARTED : 'the probe has not passed yet', null);
    if (this.#instance !== null && this.#options.probe === null) this.#onWorking();
  }

  #onRestartInPlace(stop: Stop): void {
    recordCrash(this.#site, explainStop(stop)).catch(tolerate(this.#site));
    this.#enter('unproven', 'the probe kept failing, and has not passed since the service was restarted');
  }

  #onWorking(): void {
    this.#failedProbes = 0;
    this.#enter('working');
    if (this.#workedAtMs !== null) return;
    this.#workedAtMs = this.#sinceMs;
    this.#options.failures?.onStarted();
    this.#options.runs.recordStart();
  }

  /** A rescued service has nowhere to go, so its start only matters to its dependents. */
  #announceRescuedStart(signal: AbortSignal): Promise<void> {
    const { probe, listeners, hasDependents } = this.#options;
    const { clock } = this.#site.client;
    let probeUntilMs: number | undefined;
    return scoped(signal, (starting, cancel) =>
      poll(this.#site, STARTING_INTERVAL_MS_MAX, starting, async () => {
        if (this.#instance === null || !hasDependents()) return;
        probeUntilMs ??= clock.now() + (probe?.options.startTimeoutMs ?? 0);
        const problem = clock.now() < probeUntilMs ? await probe?.options.run(starting) : null;
        if (problem || starting.aborted) return;
        for (const listener of listeners) listener.onCondition('working');
        cancel();
      }),
    );
  }

  async #probeRegularly(probe: Probe, signal: AbortSignal): Promise<void> {
    const { intervalMs } = probe.options;
    while (!signal.aborted) {
      await this.#probeOnce(probe, signal).catch(tolerate(this.#site));
      const delayMs =
        this.#condition === 'starting' ? Math.min(intervalMs, STARTING_INTERVAL_MS_MAX) : intervalMs;
      await pause(this.#site.client.clock, delayMs, signal);
    }
  }

  async #probeOnce(probe: Probe, signal: AbortSignal): Promise<void> {
    const instance = this.#instance;
    if (instance === null) return this.#onStillStarting(probe, { cause: NOT_STARTED }, signal);
    const problem = await probe.runBetweenPauses(signal);
    // In an owner's restart, the service stops responding before its process ends.
    if (problem !== null && this.#isUp && !signal.aborted) await this.#options.daemon?.refresh();
    if (signal.aborted) return;
    if (instance !== this.#instance) return this.#onStillStarting(probe, { cause: NOT_STARTED }, signal);
    if (problem === null) {
      if (this.#condition !== 'working') this.#site.notice('The probe has passed.');
      return this.#onWorking();
    }
    if (this.#condition === 'starting') this.#reportWhetherProbeRuns(problem);
    if (!this.#isUp)
      return this.#onStillStarting(probe, { ...problem, cause: `the probe ${problem.cause}` }, signal);
    if (++this.#failedProbes <= probe.options.failures)
      this.#site.warn(`Warning: the probe ${describeWithOutput(problem)}`);
    this.#enter('faltering', `the probe ${problem.cause}`);
    if (this.#failedProbes >= probe.options.failures) this.#stopUnresponsive();
  }

  /** A misspelt probe would otherwise look like a slow start until the start timeout. */
  #reportWhetherProbeRuns(problem: CheckFailure): void {
    if (CANNOT_RUN_EXITS.includes(problem.exitCode) === this.#hasReportedCannotRun) return;
    if (this.#hasReportedCannotRun) return this.#awaitStart();
    this.#hasReportedCannotRun = true;
    this.#site.warn(`Warning: the probe ${describeWithOutput(problem)}`);
    const reason = `the probe’s command is missing or not executable (${problem.cause})`;
    this.#enter('starting', reason, 'the probe cannot run');
  }

  /** On a failing disk, the service could not start again, and disk-watch.ts waits for a standby. */
  #stopUnresponsive(): void {
    if (this.#options.folder?.hasDiskFault !== true) this.#term?.end({ reason: 'unresponsive' });
  }

  async #onStillStarting({ options }: Probe, problem: CheckFailure, signal: AbortSignal): Promise<void> {
    const { runs, folder } = this.#options;
    if (this.#site.client.clock.now() - this.#sinceMs < options.startTimeoutMs) return;
    if (this.#workedAtMs !== null) return this.#stopUnresponsive();
    const cause = `the probe did not pass within ${formatDuration(options.startTimeoutMs)}`;
    const isFirst = this.#condition === 'starting';
    if (isFirst) this.#site.warn(`Warning: ${cause}. At the last attempt, ${describeWithOutput(problem)}`);
    const hasUntriedStandby = await runs
      .recordFailure(cause, null, true)
      .then(() => runs.hasUntriedStandby())
      .catch(tolerate(this.#site));
    if (signal.aborted) return;
    if (hasUntriedStandby && folder?.mayMove !== false) return this.#term?.end({ reason: 'unproven' });
    if (!isFirst) return;
    this.#site.warn('The service stays running, because the probe may be wrong.');
    this.#enter('unproven', `${cause}, and may be wrong, so the service stays running (${problem.cause})`);
  }
}
