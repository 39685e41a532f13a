/**
 * Runs CMD for every command that takes one. This code runs in the watcher process, which holds the lock and tells the
 * wrapper process (job/wrapper.ts) to start CMD. A container or a unit takes the place of both CMD and the wrapper.
 *
 * Invariant: under a lock, CMD runs only between the grant and the end of the lease.
 */

import { once } from 'node:events';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { convertProcessSignalToExitCode } from 'node:util';
import { assert } from '../../core/base/assert.ts';
import { quoteExcerpt } from '../../core/base/excerpt.ts';
import type { Client } from '../../core/index.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { withClient } from '../../host/connection/client.ts';
import { holderName } from '../../host/connection/holder-name.ts';
import { notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { formatDuration } from '../../host/parsing/durations.ts';
import { isUtf8Argument } from '../../host/parsing/raw-arguments.ts';
import { CommandError, EXIT, wrongUsage } from '../../host/process/exit.ts';
import { isUnderNohup } from '../../host/process/nohup.ts';
import { Signals, STOP_SIGNALS } from '../../host/process/signals.ts';
import { needsWsl } from '../../host/process/windows.ts';
import { readContainer } from '../container/container-flags.ts';
import {
  daemonClientWarning,
  describeTermination,
  findDaemonClient,
  warnsInAdvance,
} from '../job/daemon-clients.ts';
import { Job, type JobEnd, type JobListeners, type SupervisedJob } from '../job/job.ts';
import { connectionVariables, jobVariables } from '../job/job-environment.ts';
import { JobReporter } from '../job/job-report.ts';
import { warnIfProcessOne } from '../job/process-one.ts';
import { readUnit } from '../job/unit-flag.ts';
import type { CaptureRequest } from '../job/watch-protocol.ts';
import { WrapperConnection } from '../job/wrapper-connection.ts';
import type { Lease } from '../life-cycle/resource.ts';

/** How long requests may still take after a signal that arrives while CMD is not running. It outlasts a failover. */
const INTERRUPT_GRACE_MS = 2_000;

/**
 * bramble's units set BRAMBLE_UNIT, and report these codes as faults of bramble's settings. They do not restart after 2.
 * From CMD they may mean anything, such as a file that is not mounted yet.
 */
const FINAL_EXITS: readonly number[] = [EXIT.usage, EXIT.configuration];

export interface RunOptions {
  readonly graceMs?: number | null | undefined;
  /** CMD is terminated when this signal is aborted. */
  readonly signal?: AbortSignal | undefined;
  /** CMD is terminated after this time. */
  readonly timeLimitMs?: number | null;
  /** Environment variables for CMD, in addition to those for the lock and the connection settings. */
  readonly variables?: Readonly<Record<string, string>>;
  /** A service outlives the job that has started it, so it inherits none of that job's fencing tokens. */
  readonly beginsChain?: boolean;
  /** CMD's stdin, instead of the wrapper's. */
  readonly input?: Uint8Array;
  readonly capture?: CaptureRequest;
  /** watch-protocol.ts describes these. */
  readonly stopSignal?: NodeJS.Signals | undefined;
  readonly unwatchedFile?: string | undefined;
}

export interface RunResult {
  readonly end: JobEnd;
  /** Whether CMD was terminated or not started, because of the lock or the wrapper's death. */
  readonly isStopped: boolean;
  /** Returns the exit code. If it is not CMD's own, this also reports why. */
  exitCode(isLost?: boolean): number;
}

interface SuperviseOptions {
  /** Limits the wait to connect. */
  readonly waitMs?: number | undefined;
  /** The client's name. */
  readonly name?: string;
  /** The lock that the guard of a --unit names. */
  readonly lock?: string;
}

/** Calls `use` with a client and a supervisor for the command line's CMD. */
export async function supervise(
  context: Context,
  { waitMs, name = holderName(context), lock = '' }: SuperviseOptions,
  use: (client: Client, supervisor: Supervisor) => Promise<number>,
): Promise<number> {
  const command = `bramble ${context.command.words.join(' ')}`;
  if (process.platform === 'win32') throw needsWsl(`${command} NAME -- CMD`);
  const invalidArgument = context.child?.find((argument) => !isUtf8Argument(argument, process.ppid));
  if (invalidArgument !== undefined) {
    throw wrongUsage(
      `${command}: ${quoteExcerpt(invalidArgument)} is not UTF-8 and cannot be passed to CMD intact; put the call in a script and run that`,
    );
  }
  context.outliveStdout();
  const prepared = await prepareJob(context, lock);
  // Ignore signals in this process. A service manager signals every process, so the wrapper also receives and handles
  // them.
  const stopListening = new Signals().listen();
  const supervisor = new Supervisor(context, prepared);
  try {
    const startWait = { waitMs, signal: supervisor.interrupted };
    const options = { endless: true, handlesSignals: true, name, startWait };
    const exit = await withClient(context, (client) => use(client, supervisor), options);
    if (context.environment.BRAMBLE_UNIT === undefined || !FINAL_EXITS.includes(exit)) return exit;
    context.output.message(`${supervisor.program} exited with ${exit}`);
    return EXIT.no;
  } finally {
    await supervisor.job.close();
    stopListening();
  }
}

interface PreparedJob {
  /** The job's name in messages. */
  readonly program: string;
  create(listeners: JobListeners, slot: number): SupervisedJob;
}

async function prepareJob(context: Context, lock: string): Promise<PreparedJob> {
  const unit = readUnit(context);
  if (unit !== null) {
    const { prepareUnitJob } = await import('../systemd/unit-job.ts');
    return { program: `unit ${unit}`, create: await prepareUnitJob(context, unit, lock) };
  }
  const container = readContainer(context);
  if (container !== null) {
    const { prepareContainerJob } = await import('../container/container-job.ts');
    return { program: `container ${container}`, create: await prepareContainerJob(context, container) };
  }
  const { wrapper: link, child: command } = context;
  assert(link !== undefined && command !== null, 'a supervisor needs a CMD and a wrapper process to run it');
  warnIfProcessOne(context.output, process.ppid);
  warnOfDaemonClient(context);
  const connection = new WrapperConnection(link.descriptor);
  return {
    program: command[0] as string,
    create: (listeners, slot) => new Job({ ...listeners, link, command, connection, slot }),
  };
}

function warnOfDaemonClient(context: Context): void {
  const client = findDaemonClient(context.child ?? []);
  const { flags } = context.command;
  if (client === null || !warnsInAdvance(context)) return;
  const takesContainer = flags.some(({ name }) => name === 'container');
  notice(context, daemonClientWarning(client, takesContainer));
}

export class Supervisor {
  readonly job: SupervisedJob;
  readonly program: string;
  /** Receives the signals that reach the wrapper while CMD is not running. */
  readonly signals = new Signals();
  /** Receives every signal that reaches the wrapper, and SIGTERM if the wrapper dies. */
  readonly allSignals = new Signals();
  /** Whether a signal that ends a service has arrived. */
  isStopping = false;
  readonly #context: Context;
  readonly #prepared: PreparedJob;
  readonly #interrupt = new AbortController();
  readonly #abandoned = new AbortController();
  #isCommandRunning = false;
  #onStopSignal: () => void = () => {};
  /** Null until CMD runs under a lock. */
  #reporter: JobReporter | null = null;

  constructor(context: Context, prepared: PreparedJob, slot = 0) {
    this.#context = context;
    this.#prepared = prepared;
    this.program = prepared.program;
    const listeners: JobListeners = {
      signals: this.signals,
      onSignal: (signal) => this.#onSignal(signal),
      onStuck: (processes) => this.#reporter?.reportStuck(processes),
      onOtherUser: (other) => this.#reporter?.warnOtherUser(other),
    };
    this.job = prepared.create(listeners, slot);
  }

  /** A supervisor for further runs of CMD beside this one's. The caller must close its job. */
  forSlot(slot: number): Supervisor {
    return new Supervisor(this.#context, this.#prepared, slot);
  }

  /** Aborted with a CommandError when the wrapper receives a termination signal or dies, even while CMD runs. */
  get interrupted(): AbortSignal {
    return this.#interrupt.signal;
  }

  /**
   * Settles like `work`, unless an outage holds it up after a termination signal. It then rejects with the reason of
   * `interrupted`: --timeout after the end of a CMD that received the signal, or else after a short grace period.
   */
  unlessAbandoned<T>(work: Promise<T>): Promise<T> {
    const abandoned = once(this.#abandoned.signal, 'abort');
    return Promise.race([work, abandoned.then(() => Promise.reject(this.interrupted.reason))]);
  }

  /** Runs CMD once, and terminates it if `lock` is lost. */
  async run(client: Client, lock: Lease, options: RunOptions = {}): Promise<RunResult> {
    const { job, program } = this;
    const { graceMs = null, timeLimitMs = null, variables, input, capture } = options;
    const reporter = new JobReporter({ output: this.#context.output, name: lock.name, program });
    reporter.lock = lock;
    this.#reporter = reporter;
    this.signals.setHandler((signal) => job.signal(signal));
    const own = { lock: lock.name, token: lock.token, clusterId: client.outerTokens.clusterId };
    const ended = job.run({
      variables: {
        ...jobVariables(this.#context, own, options.beginsChain === true),
        BRAMBLE_UNIT: null,
        ...variables,
      },
      ...(input === undefined ? {} : { input: Buffer.from(input).toString('base64') }),
      capture,
      stopSignal: options.stopSignal,
      unwatchedFile: options.unwatchedFile,
      ttlMs: lock.ttlMs,
      graceMs,
      deadlineMs: lock.deadline,
    });
    const onLost = (): void => job.terminate();
    const lost = options.signal === undefined ? lock.signal : AbortSignal.any([lock.signal, options.signal]);
    if (lost.aborted) onLost();
    lost.addEventListener('abort', onLost);
    let isRunning = true;
    this.#isCommandRunning = true;
    const needsWaiter = !this.#context.settings.switch('end-if-suspended');
    const shouldYield = createYieldCheck({ client, lock, needsWaiter, isSuspended: () => job.isSuspended });
    const unsubscribe = lock.onRenewed((deadlineMs) => {
      job.setDeadline(deadlineMs);
      void shouldYield().then((mustYield) => {
        if (!mustYield || !isRunning) return;
        reporter.reportYielded(needsWaiter);
        job.terminate();
      });
    });
    let isOverLimit = false;
    const onLimit = (): void => {
      isOverLimit = true;
      job.terminate();
    };
    const limit = timeLimitMs === null ? null : nodeClock.after(timeLimitMs, onLimit);
    const end = await ended;
    limit?.cancel();
    isRunning = false;
    this.#isCommandRunning = false;
    if (this.interrupted.aborted) this.#abandonAfter(this.#context.settings.number('timeout') as number);
    unsubscribe();
    lost.removeEventListener('abort', onLost);
    const result = runResult(end, reporter);
    if (!isOverLimit || !result.isStopped || !lock.held) return result;
    const daemonClient = end.type === 'ended' ? end.daemonClient : null;
    const outcome =
      daemonClient === null ? 'was stopped' : describeTermination(program, daemonClient, 'stopped');
    this.#context.output.message(
      `${program} exceeded its time limit of ${formatDuration(timeLimitMs as number)}, and ${outcome}`,
    );
    return { end, isStopped: false, exitCode: () => EXIT.timeLimit };
  }

  /** For the rest of this run, passes a signal that ends a service on to CMD only after `beforeStop`. */
  deferStopSignals(beforeStop: () => Promise<void>): void {
    const { job } = this;
    if (job.relaySignals === undefined) return;
    job.relaySignals();
    this.signals.setHandler((signal) => {
      if (STOP_SIGNALS.includes(signal)) void beforeStop().then(() => job.signal(signal));
      else job.signal(signal);
    });
  }

  /**
   * Whether CMD exited with 0 after a termination signal. It may have handled the signal by stopping early, so its work
   * must not be recorded as done.
   */
  isCutShort(exitCode: number): boolean {
    return exitCode === EXIT.fine && this.interrupted.aborted;
  }

  /**
   * Runs CMD without a lease, so only the wrapper's death terminates it. `ttlMs` determines the grace period. A signal
   * that ends a service is passed on after `beforeStop`, unless an outage holds that up.
   */
  async runWithoutLock(ttlMs: number, beforeStop: () => Promise<void>): Promise<RunResult> {
    const { job, program } = this;
    let prepared: Promise<void> | null = null;
    this.#onStopSignal = () => {
      prepared ??= Promise.race([beforeStop(), sleep(INTERRUPT_GRACE_MS, undefined, { ref: false })]);
    };
    this.signals.setHandler((signal) => void Promise.resolve(prepared).then(() => job.signal(signal)));
    const variables = connectionVariables(this.#context);
    const end = await job.run({ variables, ttlMs, deadlineMs: Number.MAX_SAFE_INTEGER, relaysSignals: true });
    return runResult(end, new JobReporter({ output: this.#context.output, name: '', program }));
  }

  #onSignal(signal: NodeJS.Signals): void {
    this.isStopping ||= STOP_SIGNALS.includes(signal);
    if (STOP_SIGNALS.includes(signal)) this.#onStopSignal();
    this.allSignals.dispatch(signal);
    if (signal.startsWith('SIGUSR') || (signal === 'SIGHUP' && isUnderNohup(process.env))) return;
    const message = `bramble ${this.#context.command.words.join(' ')}: interrupted by ${signal}`;
    this.#interrupt.abort(new CommandError(message, convertProcessSignalToExitCode(signal)));
    if (!this.#isCommandRunning) this.#abandonAfter(INTERRUPT_GRACE_MS);
  }

  #abandonAfter(delayMs: number): void {
    setTimeout(() => this.#abandoned.abort(), delayMs).unref();
  }
}

function runResult(end: JobEnd, reporter: JobReporter): RunResult {
  return {
    end,
    isStopped: end.type === 'too-late' || (end.type === 'ended' && end.stopped),
    exitCode: (isLost = false) => reporter.exitCode(end, isLost),
  };
}

/**
 * Decides when a suspended job (Ctrl-Z, or terminal input from the background) yields its lock. As with `flock`, it
 * keeps the lock while no other client wants it. A waiter could otherwise block indefinitely, so the job yields once
 * there is a waiter and it has been suspended for longer than the lock's TTL.
 *
 * Returns a function that reports whether to yield the lock now. Call it periodically.
 */
function createYieldCheck(options: {
  readonly client: Client;
  readonly lock: Lease;
  readonly needsWaiter: boolean;
  readonly isSuspended: () => boolean;
}): () => Promise<boolean> {
  const { client, lock, needsWaiter, isSuspended } = options;
  let suspendedSinceMs: number | null = null;
  return async () => {
    if (!isSuspended()) suspendedSinceMs = null;
    else suspendedSinceMs ??= nodeClock.now();
    if (suspendedSinceMs === null || nodeClock.now() - suspendedSinceMs < lock.ttlMs) return false;
    if (!needsWaiter) return true;
    // If no server responds, the next call retries.
    const locks = await client.locks.list().catch(() => []);
    const hasWaiters = locks.some((info) => info.lock === lock.name && info.waiters.length > 0);
    return hasWaiters && isSuspended();
  };
}
