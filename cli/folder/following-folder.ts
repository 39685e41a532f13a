/**
 * Makes a folder follow the holder of a lock: restores it before CMD starts, and saves it while CMD runs and after that.
 *
 * Invariants:
 * - Nothing here delays the termination of CMD, which the job's guard decides from the lease alone.
 * - After a signal that stops the service, the lock is kept until the final save has committed, or the user insists.
 * - The preferred node gets the lock only after a final save.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { LockLostError } from '../../core/base/errors.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { hasExplicitTimeout, outageReporter } from '../client.ts';
import { writeUnitFile } from '../health/health-file.ts';
import { notice } from '../io/report.ts';
import { PauseError } from '../job/job-pause.ts';
import type { FolderOptions } from '../lock/folder-flags.ts';
import type { Preference } from '../lock/preference.ts';
import type { RunOptions, RunResult, Supervisor } from '../lock/supervisor.ts';
import type { Context } from '../parsing/command.ts';
import { formatDuration } from '../parsing/durations.ts';
import { shellWord } from '../parsing/paths.ts';
import { badConfiguration, CommandError, EXIT } from '../process/exit.ts';
import { untilAborted } from '../process/stop-signal.ts';
import { headKey, PROBLEM_CHARACTERS_MAX, reportKey } from '../services/folders.ts';
import { decide } from './decision.ts';
import { DamageError } from './format.ts';
import { ChangedError, type LocalFolder } from './local-folder.ts';
import { readFirstMark, readMarker, removeFirstMark } from './markers.ts';
import { openFolder } from './open-folder.ts';
import { SaveLogs } from './save-logs.ts';
import { Saver } from './saver.ts';
import { describeOtherOwner, inspect, type Takeover, takeOver } from './takeover.ts';

const POLL_MS = 1_000;
/** A failure that the next attempt usually does not have is a problem only when it repeats this often. */
const TRANSIENT_FAILURES_MAX = 3;
const SLOW_SAVE_MS = 60_000;
const BACKOFF_FACTOR = 10;
const BACKOFF_MS_MAX = 30_000;
/** After a final save has failed, CMD is not stopped for the preferred node again for this long. */
const HANDOVER_RETRY_MS = 60_000;

export interface FollowingFolder {
  /** Resolves when this node could take the folder over, or when `signal` is aborted. */
  whenReady(client: Client, signal: AbortSignal): Promise<void>;
  /**
   * Tells the cluster that the new holder has a folder. The function that it returns puts the right files into the
   * folder; if that rejects, CMD must not start.
   */
  announce(client: Client, lock: LockHandle): (signal: AbortSignal) => Promise<FolderTerm>;
}

export interface FolderTerm {
  /** Like `supervisor.run`, but resolves only after the final save. It also decides when `preference` ends the term. */
  run(
    supervisor: Supervisor,
    options: RunOptions,
    preference: Preference | undefined,
  ): Promise<RunResult & { readonly isSuperseded: boolean }>;
}

/** Resolves after `ms`, or as soon as `signal` is aborted. */
const wait = (ms: number, signal: AbortSignal): Promise<void> =>
  sleep(ms, undefined, { signal }).catch(() => {});

export function followFolder(context: Context, name: string, options: FolderOptions): FollowingFolder {
  // A standby must show a wrong path now, not at a takeover.
  openFolder(context, options);
  return {
    whenReady: (client, signal) => waitForFirstFiles(context, { client, name, options, signal }),
    announce(client, lock) {
      const report = new Report(context, client, lock, options.path);
      return async (interrupted) => {
        const signal = AbortSignal.any([interrupted, lock.signal]);
        const folder = openFolder(context, options);
        try {
          const takeover = await takeOver({
            client,
            lock,
            folder,
            signal,
            report: (text) => notice(context, text),
          });
          const term = new Term({ context, client, lock, report, intervalMs: options.intervalMs }, takeover);
          if (takeover.keepsFiles) await Promise.race([term.saveBeforeStart(), untilAborted(signal)]);
          signal.throwIfAborted();
          return term;
        } catch (error) {
          signal.throwIfAborted();
          throw cannotUse(folder, name, error);
        }
      };
    },
  };
}

function cannotUse(folder: LocalFolder, name: string, error: unknown): Error {
  if (error instanceof LockLostError) return error;
  const { message } = error as Error;
  const cause =
    error instanceof DamageError
      ? `the save of "${name}" is damaged: ${message}. The last holder still has its files, and saves them again when it takes over`
      : message;
  return new CommandError(`Cannot use the folder ${folder.path}: ${cause}`, EXIT.no);
}

/** A node that could only refuse the lock does not queue for it. */
async function waitForFirstFiles(
  context: Context,
  request: { client: Client; name: string; options: FolderOptions; signal: AbortSignal },
): Promise<void> {
  const { client, name, options, signal } = request;
  // An earlier term may have left this.
  writeUnitFile(context, 'unsaved', null);
  const outage = {
    signal,
    waitMs: hasExplicitTimeout(context) ? 0 : undefined,
    onOutage: outageReporter(context),
  };
  for (let round = 0; !signal.aborted; round++) {
    const folder = openFolder(context, options);
    const refuse = (error: unknown): never => {
      throw badConfiguration(cannotUse(folder, name, error).message);
    };
    const [marker, first] = await Promise.all([readMarker(folder), readFirstMark(folder)]).catch(refuse);
    const isEmpty = first !== null && (await inspect(folder)).isEmpty;
    const alone = decide({ name, clusterId: '', head: null, marker, first, isEmpty, fingerprint: null });
    if (alone.type === 'refuse') refuse(new Error(describeOtherOwner(folder, alone.owner)));
    const read = outlastOutage(client.clock, () => client.kv.get(headKey(name)), outage);
    const head = await Promise.race([read, untilAborted(signal)]);
    // This would otherwise show only at a takeover.
    const obstacle =
      head &&
      (await folder.list().then(
        (listing) => folder.findObstacle(listing),
        () => null,
      ));
    if (obstacle) refuse(new Error(obstacle));
    if (head && first !== null) {
      // Otherwise these files would win long after the declaration, when the owner deletes the saves.
      await removeFirstMark(folder).catch(refuse);
      notice(context, `The cluster already has a save of "${name}", so this node’s files are not the first.`);
    }
    if (head !== null || alone.type === 'first') return;
    if (round === 0) {
      context.output.message(
        `Waiting for the first files of "${name}". On the node that has them, run: bramble folder init ${shellWord(name)} ${shellWord(options.path)}`,
      );
      writeUnitFile(context, 'state', 'waiting');
    }
    await wait(POLL_MS, signal);
  }
}

/** Shows whether saves succeed, on stderr and in the cluster. It writes only when that changes. */
class Report {
  problem: string | null = null;
  readonly #context: Context;
  readonly #client: Client;
  readonly #lock: LockHandle;
  readonly #path: string;
  #published: string | null = null;
  #isPublishing = false;

  constructor(context: Context, client: Client, lock: LockHandle, path: string) {
    this.#context = context;
    this.#client = client;
    this.#lock = lock;
    this.#path = path;
    void this.#publish();
  }

  set(problem: string | null): void {
    if (!this.#lock.held) return;
    if (problem !== this.problem)
      this.#context.output.message(
        problem === null
          ? `${this.#path} is saved again.`
          : `Warning: ${this.#path} is not being saved: ${problem}`,
      );
    if (problem !== this.problem) writeUnitFile(this.#context, 'unsaved', problem && '');
    this.problem = problem;
    void this.#publish();
  }

  /** After a failure, the next call of `set` is the retry. */
  async #publish(): Promise<void> {
    const lock = this.#lock;
    const value = JSON.stringify({ problem: this.problem?.slice(0, PROBLEM_CHARACTERS_MAX) ?? null });
    if (this.#isPublishing || value === this.#published) return;
    this.#isPublishing = true;
    this.#published = await this.#client.kv.put(reportKey(lock.name), value, { lock, bound: true }).then(
      () => value,
      () => null,
    );
    this.#isPublishing = false;
    if (this.#published !== null) await this.#publish();
  }
}

interface TermOptions {
  readonly context: Context;
  readonly client: Client;
  readonly lock: LockHandle;
  readonly report: Report;
  readonly intervalMs: number;
}

class Term implements FolderTerm {
  readonly #options: TermOptions;
  readonly #saver: Saver;
  #failures = 0;
  /** A save that fails late, as on a disk that is nearly full, would wear the SD cards if it were repeated at once. */
  #backoffMs = 0;
  #handOverAfterMs = 0;

  constructor(options: TermOptions, takeover: Takeover) {
    const { client, lock, report } = options;
    this.#options = options;
    const logs = new SaveLogs(client, lock, () => report.set('the cluster does not respond'));
    this.#saver = new Saver({ ...takeover, logs, clock: client.clock });
  }

  /** CMD also starts if this fails. */
  saveBeforeStart(): Promise<boolean> {
    return this.#attempt(() => this.#saver.saveStopped());
  }

  async run(
    supervisor: Supervisor,
    options: RunOptions,
    preference: Preference | undefined,
  ): Promise<RunResult & { isSuperseded: boolean }> {
    const { context, client, lock, report } = this.#options;
    for (;;) {
      const ended = new AbortController();
      const mayMove = (): boolean =>
        !ended.signal.aborted && report.problem === null && client.clock.now() >= this.#handOverAfterMs;
      const superseded = preference?.superseded(client, lock, mayMove);
      const signal = AbortSignal.any([options.signal ?? [], superseded ?? []].flat());
      const saving = this.#saveRegularly(supervisor, AbortSignal.any([ended.signal, lock.signal]));
      const result = await supervisor.run(client, lock, { ...options, signal }).finally(() => ended.abort());
      const isSuperseded = superseded?.aborted === true;
      if (result.end.type === 'failed') return { ...result, isSuperseded };
      if (isSuperseded) await supervisor.job.whenIdle();
      const mayResume = (): boolean =>
        isSuperseded && result.isStopped && options.signal?.aborted !== true && !supervisor.isStopping;
      const hasWrapperDied = result.end.type === 'ended' && result.end.hasWrapperDied;
      const isPlanned = (): boolean => (supervisor.isStopping && !hasWrapperDied) || mayResume();
      const outcome = await this.#saveFinally(supervisor, saving, { isPlanned, mayResume });
      if (outcome === 'saved' || !lock.held) return { ...result, isSuperseded };
      if (outcome === 'abandoned') {
        context.output.message('Releasing the lock without a final save. This node keeps the unsaved files.');
        return { ...result, exitCode: () => EXIT.no, isSuperseded };
      }
      context.output.message('The service stays on this node, because its final save has failed.');
      this.#handOverAfterMs = client.clock.now() + HANDOVER_RETRY_MS;
    }
  }

  async #saveRegularly({ job }: Supervisor, ended: AbortSignal): Promise<void> {
    for (;;) {
      await wait(Math.max(this.#options.intervalMs, this.#backoffMs), ended);
      if (ended.aborted) return;
      await this.#attempt(() => this.#saver.saveRunning((read) => job.whilePaused(read)));
    }
  }

  /**
   * Repeats the final save until it commits. If the move is not planned, because CMD has exited or the node is
   * unhealthy, the service must not stay down for it, and so it gets only one TTL.
   */
  async #saveFinally(
    supervisor: Supervisor,
    saving: Promise<void>,
    { isPlanned, mayResume }: { isPlanned(): boolean; mayResume(): boolean },
  ): Promise<'saved' | 'abandoned' | 'resume'> {
    const { context, lock } = this.#options;
    const abandon = new AbortController();
    const end = AbortSignal.any([abandon.signal, lock.signal]);
    let hasExplained = false;
    const explain = (): void => {
      if (!hasExplained && supervisor.isStopping)
        context.output.message(
          'Keeping the lock until the final save has committed. Another signal gives it up.',
        );
      hasExplained ||= supervisor.isStopping;
    };
    // A service manager signals every process, so a signal that arrives before the explanation may still be the first.
    supervisor.signals.setHandler(() => void (hasExplained && abandon.abort()));
    void wait(lock.ttlMs, end).then(async () => {
      for (; isPlanned() && !end.aborted; await wait(POLL_MS, end)) explain();
      abandon.abort();
    });
    const save = async (): Promise<'saved' | 'abandoned' | 'resume'> => {
      await saving;
      for (; !end.aborted; await wait(Math.max(POLL_MS, this.#backoffMs), end)) {
        if (await this.#attempt(() => this.#saver.saveStopped().then(() => this.#saver.markSaved())))
          return 'saved';
        if (mayResume()) return 'resume';
        if (!end.aborted) explain();
      }
      return 'abandoned';
    };
    return Promise.race([save(), untilAborted(end).then(() => 'abandoned' as const)]).finally(() =>
      abandon.abort(),
    );
  }

  /** Resolves to whether the save has succeeded. Whatever goes wrong, the service keeps running. */
  async #attempt(save: () => Promise<void>): Promise<boolean> {
    const { client, report } = this.#options;
    const startedAtMs = client.clock.now();
    const onSlow = (): void =>
      report.set(report.problem ?? `a save has taken more than ${formatDuration(SLOW_SAVE_MS)}`);
    const timer = setTimeout(onSlow, SLOW_SAVE_MS).unref();
    try {
      await save();
      [this.#failures, this.#backoffMs] = [0, 0];
      report.set(null);
      return true;
    } catch (error) {
      const isTransient = error instanceof ChangedError || (error instanceof PauseError && error.isTransient);
      // A backoff widens what a crash loses, so it begins only with the report.
      if (++this.#failures < TRANSIENT_FAILURES_MAX && isTransient) return false;
      this.#backoffMs = Math.min(BACKOFF_MS_MAX, BACKOFF_FACTOR * (client.clock.now() - startedAtMs));
      report.set((error as Error).message);
      return false;
    } finally {
      clearTimeout(timer);
    }
  }
}
