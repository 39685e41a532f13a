/** Tells the user what becomes of a job and its lock, and chooses the exit code. */

import { constants } from 'node:os';
import { LockLostError } from '../../base/errors.ts';
import type { LockHandle } from '../../index.ts';
import type { Output } from '../io/output.ts';
import { EXIT } from '../process/exit.ts';
import type { JobEnd } from './job.ts';
import type { JobProcess } from './job-processes.ts';

export class JobStory {
  readonly #output: Output;
  readonly #name: string;
  readonly #program: string;
  /** Null until the lock is held. */
  lock: LockHandle | null = null;
  #isToldOfLoss = false;

  constructor(how: { readonly output: Output; readonly name: string; readonly program: string }) {
    this.#output = how.output;
    this.#name = how.name;
    this.#program = how.program;
  }

  /** Warns as soon as it is known: once the lock is lost, the user can do nothing about it. */
  otherUser(program: string): void {
    this.#output.message(
      `${program} runs as another user: if lock "${this.#name}" is lost, bramble can ask it to end, but cannot force it`,
    );
  }

  /** Says that the job gives up its lock for another client. */
  gaveWay(): void {
    if (this.#isToldOfLoss) return;
    this.#isToldOfLoss = true;
    this.#output.message(
      `Another client waits for lock "${this.#name}", and ${this.#program} stands still (Ctrl-Z, or a question from the background): it is ended`,
    );
  }

  /** Names the processes that should have ended, but run on. */
  stuck(processes: readonly JobProcess[]): void {
    const names = [...new Set(processes.map((each) => `${each.name} (process ${each.pid})`))].join(', ');
    const verb = processes.length === 1 ? 'runs on and cannot be ended' : 'run on and cannot be ended';
    if (this.lock?.signal.aborted === true) {
      this.#isToldOfLoss = true;
      this.#output.message(`${lostError(this.#name, this.lock).message}; ${names} ${verb} from here`);
    } else {
      this.#output.message(`Lock "${this.#name}" ends now, but ${names} ${verb} from here`);
    }
  }

  exitOf(end: JobEnd, isLost: boolean): number {
    if (end.type === 'failed') return this.#failed(end);
    if (end.type === 'too-late') return this.#lost('was not started');
    if (end.stopped && end.isOrphan) {
      this.#output.message(`The bramble that ran ${this.#program} is gone, so ${this.#program} was stopped`);
      return EXIT.lockLost;
    }
    if (end.stopped || isLost) return this.#lost(end.stopped ? 'was stopped' : 'had ended by itself');
    if (end.signal !== null) return EXIT.signalBase + (constants.signals[end.signal] ?? 0);
    return end.exit ?? EXIT.lockLost;
  }

  #lost(what: string): number {
    if (!this.#isToldOfLoss && this.lock !== null) {
      this.#output.message(`${lostError(this.#name, this.lock).message}; ${this.#program} ${what}`);
    }
    return EXIT.lockLost;
  }

  #failed({ code, message }: Extract<JobEnd, { type: 'failed' }>): number {
    const isMissing = code === 'ENOENT';
    const missing = /\s/.test(this.#program)
      ? 'no program has this name; a line for a shell is run by sh -c'
      : 'it is not there, or the interpreter that its first line names is not';
    this.#output.message(`Cannot run ${this.#program}: ${isMissing ? missing : message}`);
    return isMissing ? EXIT.notFound : EXIT.notExecutable;
  }
}

export function lostError(name: string, lock: LockHandle): LockLostError {
  const reason: unknown = lock.signal.reason;
  if (reason instanceof LockLostError) return reason;
  return new LockLostError(
    `Lost lock "${name}" (token ${lock.token}): its lease could not be renewed in time`,
  );
}
