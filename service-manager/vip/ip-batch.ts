/**
 * One `ip -batch` process for repeated commands, each of which then costs a tenth of a new process.
 *
 * Invariant: no command takes effect after `run` has resolved. A process that is late is killed, so that a command
 * cannot wait in its pipe.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { programPath } from '../../core/node/programs.ts';

/** `ip` prints nothing after a success and exits after a failure, so the line that this prints confirms a command. */
const CONFIRMATION = 'link show dev lo';
/** `ip` gives these characters a meaning in a batch, although the name of an interface may have them. */
const SYNTAX = /[#"'\\]/;
/** iproute2 6.1 leaks 5 kB for each confirmed command. */
const COMMANDS_MAX = 100;

export class IpBatch {
  #child: ChildProcess | null = null;
  #commands = 0;
  #settle: (isDone: boolean) => void = () => {};

  static accepts(word: string): boolean {
    return !SYNTAX.test(word);
  }

  constructor() {
    const onEnd = (): void => {
      this.#child = null;
      this.#settle(false);
    };
    try {
      const child = spawn(programPath('ip'), ['-brief', '-batch', '-'], {
        stdio: ['pipe', 'pipe', 'ignore'],
      });
      this.#child = child.on('error', onEnd).on('exit', onEnd);
      child.stdin.on('error', () => {});
      child.stdout.on('data', (bytes: Buffer) => bytes.includes('\n') && this.#settle(true));
    } catch {
      // Node throws some errors of the start, such as ENOMEM.
      onEnd();
    }
  }

  /** Runs one command at a time. Resolves to false if it was not confirmed, and the process has then ended. */
  run(args: readonly string[], timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      if (this.#child === null) return resolve(false);
      const timer = setTimeout(() => this.close(), timeoutMs);
      this.#settle = (isDone) => {
        clearTimeout(timer);
        resolve(isDone);
      };
      if (++this.#commands > COMMANDS_MAX) this.close();
      else this.#child.stdin?.write(`${args.join(' ')}\n${CONFIRMATION}\n`);
    });
  }

  close(): void {
    this.#child?.kill('SIGKILL');
  }
}
