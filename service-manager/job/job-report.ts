/** Reports what happens to a job and its lock, and chooses the exit code. */

import { constants } from 'node:os';
import { LockLostError } from '../../core/base/errors.ts';
import type { Output } from '../../host/io/output.ts';
import { EXIT } from '../../host/process/exit.ts';
import type { Lease } from '../life-cycle/resource.ts';
import { describeTermination } from './daemon-clients.ts';
import type { JobEnd } from './job.ts';
import type { ListedProcess } from './job-processes.ts';

export class JobReporter {
  readonly #output: Output;
  readonly #name: string;
  readonly #program: string;
  /** Null until the lock is held. */
  lock: Lease | null = null;
  #isLossReported = false;

  constructor(options: { readonly output: Output; readonly name: string; readonly program: string }) {
    this.#output = options.output;
    this.#name = options.name;
    this.#program = options.program;
  }

  /** Warns early, because the user can no longer act once the lock is lost. */
  warnOtherUser(program: string): void {
    this.#output.message(
      `${program} runs as another user: if lock "${this.#name}" is lost, bramble can send it SIGTERM, but cannot kill it`,
    );
  }

  /** Reports that a suspended job yields its lock. */
  reportYielded(hasWaiter: boolean): void {
    if (this.#isLossReported) return;
    this.#isLossReported = true;
    const cause = hasWaiter ? 'another client is waiting for' : '--end-if-suspended releases';
    this.#output.message(
      `Terminating ${this.#program}: it is suspended (Ctrl-Z, or terminal input from the background), and ${cause} lock "${this.#name}"`,
    );
  }

  /** Reports the processes that could not be killed. */
  reportStuck(processes: readonly ListedProcess[]): void {
    const names = [
      ...new Set(processes.map((jobProcess) => `${jobProcess.name} (process ${jobProcess.pid})`)),
    ].join(', ');
    const predicate = `${processes.length === 1 ? 'is' : 'are'} still running and cannot be killed`;
    if (this.lock?.signal.aborted === true) {
      this.#isLossReported = true;
      this.#output.message(`${lockLostError(this.#name, this.lock).message}; ${names} ${predicate}`);
    } else {
      this.#output.message(`Lock "${this.#name}" is being released, but ${names} ${predicate}`);
    }
  }

  exitCode(end: JobEnd, isLost: boolean): number {
    if (end.type === 'failed') return this.#reportStartFailure(end);
    if (end.type === 'too-late') return this.#reportLost(`${this.#program} was not started`);
    const stopped = describeTermination(this.#program, end.daemonClient, 'stopped');
    if (end.stopped && end.hasWrapperDied) {
      this.#output.message(`The bramble process that ran ${this.#program} died, so ${stopped}`);
      return EXIT.lockLost;
    }
    if (end.stopped) return this.#reportLost(stopped);
    if (isLost) return this.#reportLost(`${this.#program} had already exited`);
    if (end.signal !== null) return EXIT.signalBase + (constants.signals[end.signal] ?? 0);
    return end.exit ?? EXIT.lockLost;
  }

  #reportLost(outcome: string): number {
    if (!this.#isLossReported && this.lock !== null) {
      this.#output.message(`${lockLostError(this.#name, this.lock).message}; ${outcome}`);
    }
    return EXIT.lockLost;
  }

  #reportStartFailure({ code, message }: Extract<JobEnd, { type: 'failed' }>): number {
    const isMissing = code === 'ENOENT';
    const notFoundMessage = /\s/.test(this.#program)
      ? 'no such program; to run a shell command line, use sh -c'
      : 'the program or its #! interpreter was not found';
    const hint =
      code === 'EACCES' ? '; it must be executable, and this user must be able to enter its folder' : '';
    this.#output.message(`Cannot run ${this.#program}: ${isMissing ? notFoundMessage : message}${hint}`);
    return isMissing ? EXIT.notFound : EXIT.notExecutable;
  }
}

export function lockLostError(name: string, lock: Lease): LockLostError {
  const reason: unknown = lock.signal.reason;
  if (reason instanceof LockLostError) return reason;
  return new LockLostError(
    `Lost lock "${name}" (token ${lock.token ?? 'none'}): its lease could not be renewed in time`,
  );
}
