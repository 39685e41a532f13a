/**
 * A child process of the lab (server, agent or gateway), which runs this same program. Only the lab holds its stdin
 * open, so it exits whenever the lab does.
 */

import type { ChildProcess } from 'node:child_process';
import { createWriteStream, type WriteStream } from 'node:fs';
import type { Socket } from 'node:net';
import process from 'node:process';
import { PARENT_PIPE_VARIABLE } from '../../host/process/parent-pipe.ts';
import { spawnSelf } from '../../host/process/self.ts';
import { stopProcess } from './servers.ts';

/** The process must be ready within this time; recovering a large log takes a while. */
const READY_TIMEOUT_MS = 60_000;

export interface ChildOptions {
  readonly entry: string | null;
  /**
   * The pipe that keeps the lab's temporary folder from being removed while the process runs (see folder.ts), or null.
   */
  readonly hold: Socket | null;
  /** The name of the process in messages, such as `server n1`. */
  readonly what: string;
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** The file that gets the process's stderr. */
  readonly logFile: string;
  /** Called on an unexpected exit after the process was ready. `cause` is `with code 1` or `by SIGKILL`. */
  readonly onEnd: (cause: string) => void;
}

/** The process did not become ready; the message says why. */
export class StartError extends Error {
  override readonly name = 'StartError';
  /** Whether its port was already in use. */
  readonly portTaken: boolean;
  /** The signal that killed the process, or null if it exited by itself. */
  readonly signal: NodeJS.Signals | null;
  constructor(message: string, signal: NodeJS.Signals | null = null) {
    super(message);
    this.portTaken = message.includes('EADDRINUSE');
    this.signal = signal;
  }
}

export class Child {
  /** The address in the process's `listening` event. */
  address = '';
  readonly #options: ChildOptions;
  #process: ChildProcess | null = null;
  #log: WriteStream | null = null;
  #isStopping = false;

  constructor(options: ChildOptions) {
    this.#options = options;
  }

  get pid(): number {
    return this.#process?.pid ?? 0;
  }

  /** Starts the process and waits for its `listening` event. */
  async start(): Promise<void> {
    const { what: name, args, env = {}, entry, hold: folderPipe, logFile, onEnd } = this.#options;
    this.#isStopping = false;
    this.#log ??= createWriteStream(logFile, { flags: 'a' });
    const log = this.#log;
    const child = spawnSelf(entry, args, {
      stdio: ['pipe', 'pipe', 'pipe', folderPipe ?? 'ignore'],
      env: withoutOwnSettings({ ...env, [PARENT_PIPE_VARIABLE]: '1' }),
      // A terminal's Ctrl-C must reach only the lab, which stops its processes in order.
      detached: true,
    });
    this.#process = child;
    child.stdin?.on('error', () => {});
    let lastLine = '';
    readLines(child.stderr, (line) => {
      lastLine = line;
      if (!log.writableEnded) log.write(`${line}\n`);
    });
    await new Promise<void>((resolve, reject) => {
      let ready = false;
      const timer = setTimeout(
        () => reject(new StartError(`The ${name} was not ready in time`)),
        READY_TIMEOUT_MS,
      );
      readLines(child.stdout, (line) => {
        if (!line.includes('"listening"')) return;
        this.address = /"address":"([^"]*)"/.exec(line)?.[1] ?? '';
        ready = true;
        clearTimeout(timer);
        resolve();
      });
      child.on('error', reject);
      child.on('close', (code, signal) => {
        clearTimeout(timer);
        const cause = signal === null ? `with code ${code}` : `by ${signal}`;
        reject(new StartError(`The ${name} ended ${cause}: ${lastLine}`, signal));
        if (ready && this.#process === child && !this.#isStopping) onEnd(cause);
      });
    });
  }

  /** Stops the process cleanly, even if it is paused, and kills it if that takes too long. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    if (this.#process !== null) await stopProcess(this.#process, 'SIGTERM');
    await new Promise<void>((resolve) => (this.#log === null ? resolve() : this.#log.end(resolve)));
    this.#log = null;
  }
}

/** The environment of a child that gets all its settings by flags. */
export function withoutOwnSettings(extra: Readonly<Record<string, string>> = {}): NodeJS.ProcessEnv {
  const environment: NodeJS.ProcessEnv = {};
  for (const [name, value] of Object.entries(process.env)) {
    if (!name.startsWith('BRAMBLE_')) environment[name] = value;
  }
  return { ...environment, ...extra };
}

export function readLines(stream: NodeJS.ReadableStream | null, onLine: (line: string) => void): void {
  let partialLine = '';
  stream?.setEncoding('utf8');
  stream?.on('data', (text: string) => {
    const lines = (partialLine + text).split('\n');
    partialLine = lines.pop() as string;
    for (const line of lines) onLine(line);
  });
}
