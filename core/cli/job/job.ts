/**
 * The watcher's side of `lock NAME -- CMD`. It tells the wrapper to start CMD, ends the job before the lease's
 * deadline, and reports how CMD ended.
 *
 * Invariants:
 * - No process of the job runs past the deadline, as far as the system lets the watcher end it.
 * - If the wrapper is gone (its socket closes), the watcher ends the job at once.
 * - `ended` resolves once, when every process has ended that has to end.
 */

import { Socket } from 'node:net';
import { basename } from 'node:path';
import process from 'node:process';
import { unreachable } from '../../base/assert.ts';
import type { LockUser } from '../lock/obtain.ts';
import { CommandError, EXIT } from '../process/exit.ts';
import type { Signals } from '../process/signals.ts';
import { removeJobGroup } from './job-cgroup.ts';
import { JobGuard } from './job-guard.ts';
import { isStopped, type JobProcess } from './job-processes.ts';
import { changesUser, watchForOthers } from './job-users.ts';
import { eachLine, type FromWrapper, type ToWrapper, type WrapperLink } from './watch-protocol.ts';

const STANDSTILL_LOOK_MS = 100;

export type JobEnd =
  | Extract<FromWrapper, { type: 'failed' | 'too-late' }>
  | {
      readonly type: 'ended';
      readonly exit: number | null;
      readonly signal: NodeJS.Signals | null;
      /** CMD was told to end because of the lock, and had not ended by itself. */
      readonly stopped: boolean;
      /** The wrapper is gone, and therefore the job was ended. */
      readonly isOrphan: boolean;
    };

export interface JobOptions {
  readonly link: WrapperLink;
  readonly program: string;
  /** Gets the signals that reach the wrapper before CMD runs and after it has ended. */
  readonly signals: Signals;
  /**
   * Is called with the processes that should have ended, but run on. They belong to another user, or wait for a device.
   */
  readonly onStuck: (processes: readonly JobProcess[]) => void;
  /** Is called early, with the name of a process that bramble cannot force to end if the lock is lost. */
  readonly onOtherUser: (name: string) => void;
}

export class Job implements LockUser {
  readonly ended: Promise<JobEnd>;
  readonly #options: JobOptions;
  readonly #wrapper = process.ppid;
  readonly #socket: Socket;
  #settle: (end: JobEnd) => void = () => {};
  #cgroup: string | null = null;
  #guard: JobGuard | null = null;
  #isStarted = false;
  #isWrapperGone = false;
  #commandEnd: Extract<FromWrapper, { type: 'ended' }> | null = null;
  /** True if no process is left that has to end. */
  #isOver = false;
  #toldOfOther = false;

  constructor(options: JobOptions) {
    this.#options = options;
    this.ended = new Promise((resolve) => {
      this.#settle = resolve;
    });
    // The event loop itself reads a socket, in every turn. A file's stream would be read by another thread, and
    // messages could come later.
    this.#socket = new Socket({ fd: options.link.descriptor });
    eachLine(this.#socket, (line) => this.#take(JSON.parse(line) as FromWrapper));
    const gone = (): void => this.#wrapperGone();
    this.#socket.on('end', gone).on('error', gone).on('close', gone);
  }

  run(run: Omit<Extract<ToWrapper, { type: 'run' }>, 'type'>): void {
    if (this.#isWrapperGone) return this.#settle({ type: 'too-late' });
    const { program } = this.#options;
    if (changesUser(program, this.#cgroup)) this.#tellOfOther(basename(program));
    this.#tell({ type: 'run', ...run });
    // CMD may run from now on. The wrapper may be stopped or killed before it can report that.
    this.#watch(run);
  }

  deadline(deadlineMs: number): void {
    this.#guard?.deadline(deadlineMs);
    this.#tell({ type: 'deadline', deadlineMs });
  }

  /** Ends the job, because the lock is lost or given up. */
  lost(): void {
    if (!this.#isStarted) this.#tell({ type: 'cancel' });
    this.#guard?.stop();
  }

  signal(signal: NodeJS.Signals): void {
    this.#tell({ type: 'signal', signal });
  }

  /** Whether the wrapper is stopped (Ctrl-Z). Mostly the job is then stopped as well. */
  get isStopped(): boolean {
    return !this.#isWrapperGone && isStopped(this.#wrapper);
  }

  async awake(): Promise<void> {
    while (this.isStopped) await new Promise((resolve) => setTimeout(resolve, STANDSTILL_LOOK_MS));
    if (!this.#isWrapperGone) return;
    throw new CommandError('The bramble that waited for the lock is gone', EXIT.lockLost);
  }

  /** Is called last. If the wrapper is gone, it can no longer remove the control group, so the watcher does. */
  close(): void {
    if (this.#isWrapperGone && this.#cgroup !== null) removeJobGroup(this.#cgroup);
    this.#socket.destroy();
  }

  #tell(message: ToWrapper): void {
    if (this.#socket.writable) this.#socket.write(`${JSON.stringify(message)}\n`);
  }

  #take(message: FromWrapper): void {
    switch (message.type) {
      case 'cgroup':
        this.#cgroup = message.directory;
        return;
      case 'signal':
        return this.#options.signals.give(message.signal);
      case 'started':
        this.#isStarted = true;
        return this.#guard?.started(message.pid);
      case 'ended':
        this.#commandEnd = message;
        this.#guard?.commandEnded();
        return this.#settleEnd();
      case 'failed':
      case 'too-late':
        this.#guard?.commandEnded();
        return this.#settle(message);
      default:
        unreachable(message);
    }
  }

  #watch({ ttlMs, deadlineMs }: { readonly ttlMs: number; readonly deadlineMs: number }): void {
    const { link, onStuck } = this.#options;
    const cgroup = this.#cgroup;
    const job = { mark: link.mark, pid: 0, wrapper: this.#wrapper };
    const guard = new JobGuard({ job, cgroup, ttlMs, deadlineMs, onStuck });
    this.#guard = guard;
    const onOtherUser = (name: string): void => this.#tellOfOther(name);
    const stopWatching = watchForOthers({ processes: () => guard.processes(), cgroup, onOtherUser });
    void guard.done.then(() => {
      stopWatching();
      this.#isOver = true;
      this.#settleEnd();
    });
  }

  /**
   * Resolves `ended` once it is known how CMD ended. If CMD ends by itself, its processes may be gone before the
   * wrapper has reported the exit code; then this waits for the report.
   */
  #settleEnd(): void {
    if (!this.#isOver) return;
    const stopped = this.#guard?.stopped === true;
    const isOrphan = this.#isWrapperGone;
    const { exit, signal } = this.#commandEnd ?? { exit: null, signal: null };
    if (this.#commandEnd !== null || stopped || isOrphan) {
      this.#settle({ type: 'ended', exit, signal, stopped, isOrphan });
    } else if (this.isStopped) {
      this.#settle({ type: 'too-late' });
    }
  }

  #tellOfOther(name: string): void {
    if (!this.#toldOfOther) this.#options.onOtherUser(name);
    this.#toldOfOther = true;
  }

  #wrapperGone(): void {
    if (this.#isWrapperGone) return;
    this.#isWrapperGone = true;
    if (this.#guard === null) this.#options.signals.give('SIGTERM');
    else this.#guard.stop();
    this.#settleEnd();
  }
}
