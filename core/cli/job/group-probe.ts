/**
 * Tells whether a signal was sent to the whole process group, as Ctrl-C is, or to this process alone. CMD is in the
 * same group, so it already has a signal to the group. If it got the signal a second time, that could mean something
 * else to it ("again, to end without saving").
 *
 * Node does not say how a signal was sent. So a `cat` runs in the group and waits for the end of its input. A signal to
 * the group ends the `cat` at once; without one, it ends when its input is closed. How it ended gives the answer. If a
 * sender signals one process after the other, as systemd does, it reaches the `cat` as well.
 */

import { type ChildProcess, spawn } from 'node:child_process';

/** How long to wait for a sender that signals one process after the other. */
const SENDER_MS = 20;

export class GroupProbe {
  readonly #environment: NodeJS.ProcessEnv;
  #cat: ChildProcess | null = null;
  #ended: Promise<boolean> = Promise.resolve(false);
  /**
   * The answer to a signal that is being examined. Signals that come meanwhile belong to it and get the same answer.
   */
  #answer: Promise<boolean> | null = null;

  constructor(environment: NodeJS.ProcessEnv) {
    this.#environment = { ...environment };
    this.#start();
  }

  /** Whether the signal that has just come was for the whole group. */
  wasForGroup(): Promise<boolean> {
    this.#answer ??= this.#ask();
    return this.#answer;
  }

  close(): void {
    this.#cat?.stdin?.end();
    this.#cat = null;
  }

  async #ask(): Promise<boolean> {
    await new Promise((resolve) => setTimeout(resolve, SENDER_MS));
    this.#cat?.stdin?.end();
    const wasForGroup = await this.#ended;
    this.#answer = null;
    if (this.#cat !== null) this.#start();
    return wasForGroup;
  }

  #start(): void {
    // In / it keeps no file system busy, and leaves no core file in the user's folder.
    const cat = spawn('cat', [], { cwd: '/', env: this.#environment, stdio: ['pipe', 'ignore', 'ignore'] });
    this.#cat = cat;
    cat.stdin.on('error', () => {});
    this.#ended = new Promise((resolve) => {
      cat.on('error', () => resolve(false));
      cat.on('exit', (_exit, signal) => resolve(signal !== null));
    });
  }
}
