/**
 * Detects whether a signal was sent to the whole process group, as Ctrl-C is, or to this process alone. CMD is in the
 * same group, so a group signal must not be forwarded: many programs treat a second signal as "exit without saving".
 *
 * Node does not report how a signal was sent, so a `cat` runs in the group as a canary. A group signal kills it;
 * otherwise it exits normally when its stdin is closed. A sender that signals each process in turn, as systemd does,
 * also reaches the `cat`.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';

/** How long to wait for a sender that signals each process in turn. */
const SIGNAL_SPREAD_MS = 20;

/** Matches the status of a zombie, or of a process with a pending signal from 1 to 16, all of which are fatal. */
const DYING_STATUS = /^State:\tZ|^ShdPnd:\t.*(?<!0000)$/m;

export class GroupProbe {
  readonly #environment: NodeJS.ProcessEnv;
  #cat: ChildProcess | null = null;
  #wasKilled: Promise<boolean> = Promise.resolve(false);
  /** The result of the probe in progress. Signals that arrive meanwhile share it. */
  #result: Promise<boolean> | null = null;

  constructor(environment: NodeJS.ProcessEnv) {
    this.#environment = { ...environment };
    this.#start();
  }

  /** Whether the signal that just arrived was sent to the whole group. */
  wasForGroup(): Promise<boolean> {
    this.#result ??= this.#probe();
    return this.#result;
  }

  /** Whether the group has received a signal that no probe has reported yet. Only Linux shows that without a delay. */
  hasUnreportedSignal(): boolean {
    if (this.#cat?.signalCode) return true;
    try {
      return DYING_STATUS.test(readFileSync(`/proc/${this.#cat?.pid}/status`, 'latin1'));
    } catch {
      return false;
    }
  }

  close(): void {
    this.#cat?.stdin?.end();
    this.#cat = null;
  }

  async #probe(): Promise<boolean> {
    await new Promise((resolve) => setTimeout(resolve, SIGNAL_SPREAD_MS));
    this.#cat?.stdin?.end();
    const wasForGroup = await this.#wasKilled;
    this.#result = null;
    if (this.#cat !== null) this.#start();
    return wasForGroup;
  }

  #start(): void {
    // Running in / keeps no mount busy, and leaves no core file in the user's directory.
    const cat = spawn('cat', [], { cwd: '/', env: this.#environment, stdio: ['pipe', 'ignore', 'ignore'] });
    this.#cat = cat;
    cat.stdin.on('error', () => {});
    this.#wasKilled = new Promise((resolve) => {
      cat.on('error', () => resolve(false));
      cat.on('exit', (_exit, signal) => resolve(signal !== null));
    });
  }
}
