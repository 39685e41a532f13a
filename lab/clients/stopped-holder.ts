/**
 * A child process that acquires a lock and is then paused for longer than its lease, as on an overloaded machine. It
 * resumes automatically, even if this program is killed.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import process from 'node:process';
import { PARENT_PIPE_VARIABLE } from '../../host/process/parent-pipe.ts';
import { spawnSelf } from '../../host/process/self.ts';
import { readLines, withoutOwnSettings } from '../local/child.ts';
import type { Access } from './access.ts';

/** How long the holder is paused: longer than the default lease of 2 s. */
export const PAUSE_MS = 2_600;

export interface StoppedHolderOptions {
  /** The program's entry file, or null in a single-file binary. */
  readonly entry: string | null;
  readonly access: Access;
  readonly lock: string;
  /** The holder's client name. */
  readonly name: string;
}

export class StoppedHolder {
  /** Resolves to the fencing token once the lock is acquired, and rejects if the acquire fails. */
  readonly token: Promise<number>;
  /** Resolves to its exit code. */
  readonly exited: Promise<number | null>;
  readonly #process: ChildProcess;
  #resumer: ChildProcess | null = null;

  constructor(options: StoppedHolderOptions) {
    const holder = startHolder(options);
    this.#process = holder;
    this.exited = new Promise((resolve) => holder.on('exit', (code) => resolve(code)));
    this.token = new Promise((resolve, reject) => {
      readLines(holder.stdout, (line) => resolve((JSON.parse(line) as { token: number }).token));
      holder.on('error', reject);
      holder.on('exit', (code) => reject(new Error(`bramble lock exited with ${code}`)));
    });
    // The caller may kill the process without ever awaiting the token.
    this.token.catch(() => {});
  }

  /** Pauses the process. `resumed` resolves when it runs again. */
  stop(): { readonly resumed: Promise<unknown> } {
    const pid = this.#process.pid as number;
    const script = `sleep ${PAUSE_MS / 1_000}; kill -CONT ${pid}`;
    const resumer = spawn('sh', ['-c', script], { stdio: 'ignore', detached: true });
    this.#resumer = resumer;
    const resumed = new Promise((resolve) => resumer.on('exit', resolve));
    process.kill(pid, 'SIGSTOP');
    return { resumed };
  }

  end(): void {
    this.#process.kill('SIGKILL');
    this.#resumer?.kill('SIGKILL');
  }
}

function startHolder({ entry, access, lock, name }: StoppedHolderOptions): ChildProcess {
  const key = access.keyFile === null ? ['--insecure'] : ['--key-file', access.keyFile];
  const args = ['lock', lock, '--json', '--client-name', name, '--servers', access.servers.join(','), ...key];
  return spawnSelf(entry, args, {
    stdio: ['pipe', 'pipe', 'ignore'],
    env: withoutOwnSettings({ [PARENT_PIPE_VARIABLE]: '1' }),
    // The terminal's Ctrl-C must reach only this program, which then ends the holder.
    detached: true,
  });
}
