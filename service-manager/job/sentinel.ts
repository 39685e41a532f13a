/**
 * A shell that acts for this process after its death, which it notices as the end of its stdin. It needs a fraction of
 * the memory of another Node process, and neither `pkill bramble` nor a signal to a process group ends it.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import type { Socket } from 'node:net';

export class Sentinel {
  readonly #script: string;
  #shell: ChildProcess | null = null;

  /** `script` reads the lines of `send` from its stdin. */
  constructor(script: string) {
    this.#script = `trap '' HUP INT QUIT TERM\n${script}`;
  }

  /**
   * Starts the shell unless it runs, and writes a line that it receives even if this process dies next. Returns false
   * if the shell cannot be started.
   */
  send(line: string): boolean {
    if (this.#shell?.stdin?.writable !== true) this.#shell = this.#start();
    this.#shell?.stdin?.write(`${line}\n`);
    return this.#shell !== null;
  }

  #start(): ChildProcess | null {
    const shell = spawn('/bin/sh', ['-c', this.#script], {
      cwd: '/',
      detached: true,
      stdio: ['pipe', 'ignore', 'ignore'],
    });
    shell.on('error', () => {}).unref();
    if (shell.pid === undefined) return null;
    (shell.stdin as Socket).on('error', () => {}).unref();
    return shell;
  }
}
