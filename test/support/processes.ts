// Real processes for tests: the program itself, run in temporary folders and stopped when the test ends.

import { type ChildProcess, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { processRow } from './process-table.ts';

/** What these helpers need of ava's execution context. */
export interface Teardown {
  teardown(undo: () => Promise<void> | void): void;
}

export const ENTRY = fileURLToPath(new URL('../../bin/main.js', import.meta.url));

/** How long a test waits for a condition by default. It is generous, since the machine may be busy. */
export const WAIT_TIMEOUT_MS = 60_000 * Number(process.env.BRAMBLE_TEST_PATIENCE ?? 1);

/** A temporary folder that is removed when the test ends. */
export function temporaryFolder(t: Teardown): string {
  const folder = mkdtempSync(join(tmpdir(), 'bramble-test-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  return folder;
}

/** The tests' own environment without anything that would configure the program. */
export function cleanEnvironment(extra: Readonly<Record<string, string>> = {}): NodeJS.ProcessEnv {
  const environment: NodeJS.ProcessEnv = {};
  for (const [name, value] of Object.entries(process.env)) {
    if (!/^(BRAMBLE_|npm_|INIT_CWD$|NO_COLOR$|FORCE_COLOR$|NODE_OPTIONS$|NODE_COMPILE_CACHE$)/.test(name))
      environment[name] = value;
  }
  return { ...environment, ...preloaded(), ...extra };
}

/** Child processes see the same simulated machine as the test (test/support/mac, test/support/busy). */
function preloaded(): NodeJS.ProcessEnv {
  const { BRAMBLE_TEST_PRELOAD: preload, BRAMBLE_TEST_STALL_MS } = process.env;
  if (preload === undefined) return {};
  return { BRAMBLE_TEST_PRELOAD: preload, BRAMBLE_TEST_STALL_MS, NODE_OPTIONS: `--require "${preload}"` };
}

export interface RunOptions {
  /** The entry file of another bramble program, such as an earlier release (releases.ts). */
  readonly entry?: string | undefined;
  readonly environment?: Readonly<Record<string, string>>;
  readonly folder?: string;
  /** Written to stdin; by default stdin is empty. */
  readonly input?: string | Uint8Array;
  /** Stdin stays open, for the test to write to or to close. */
  readonly keepStdin?: boolean;
  /** How long `line` and `errorLine` wait. */
  readonly waitTimeoutMs?: number;
}

export interface Ended {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: Buffer;
  readonly stderr: string;
}

/** A running process with captured output. */
export class Running {
  readonly child: ChildProcess;
  readonly ended: Promise<Ended>;
  readonly #waitTimeoutMs: number;
  #stdout = Buffer.alloc(0);
  #stderr = '';
  #changed: (() => void)[] = [];

  constructor(child: ChildProcess, waitTimeoutMs = WAIT_TIMEOUT_MS) {
    this.child = child;
    this.#waitTimeoutMs = waitTimeoutMs;
    child.stdout?.on('data', (data: Buffer) => {
      this.#stdout = Buffer.concat([this.#stdout, data]);
      this.#tell();
    });
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr += text;
      this.#tell();
    });
    this.ended = new Promise((resolve, reject) => {
      child.on('error', reject);
      child.on('close', (code, signal) => {
        resolve({ code, signal, stdout: this.#stdout, stderr: this.#stderr });
        this.#tell();
      });
    });
  }

  get pid(): number {
    return this.child.pid as number;
  }

  get stdout(): string {
    return this.#stdout.toString('utf8');
  }

  get stderr(): string {
    return this.#stderr;
  }

  get hasEnded(): boolean {
    return this.child.exitCode !== null || this.child.signalCode !== null;
  }

  kill(signal: NodeJS.Signals): void {
    this.child.kill(signal);
  }

  /** The first full line of stdout that matches; fails if the process ends without one. */
  async line(pattern: RegExp): Promise<string> {
    return this.#find(pattern, () => this.stdout);
  }

  async errorLine(pattern: RegExp): Promise<string> {
    return this.#find(pattern, () => this.stderr);
  }

  async #find(pattern: RegExp, text: () => string): Promise<string> {
    const deadline = performance.now() + this.#waitTimeoutMs;
    for (;;) {
      const line = text()
        .split('\n')
        .slice(0, -1)
        .find((each) => pattern.test(each));
      if (line !== undefined) return line;
      if (this.hasEnded || performance.now() > deadline) {
        throw new Error(`no line ${pattern}; stdout: ${this.stdout}; stderr: ${this.stderr}`);
      }
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, 1_000);
        this.#changed.push(() => {
          clearTimeout(timer);
          resolve();
        });
      });
    }
  }

  #tell(): void {
    for (const each of this.#changed.splice(0)) each();
  }
}

/** Starts a program; it is killed when the test ends, if it still runs. */
export function startProgram(
  t: Teardown,
  program: string,
  args: readonly string[],
  options: RunOptions = {},
): Running {
  const child = spawn(program, [...args], {
    cwd: options.folder ?? tmpdir(),
    env: cleanEnvironment(options.environment),
    stdio: [options.input === undefined && options.keepStdin !== true ? 'ignore' : 'pipe', 'pipe', 'pipe'],
  });
  const running = new Running(child, options.waitTimeoutMs);
  // A process that ends without reading all of its input is not a failure of the test.
  child.stdin?.on('error', () => {});
  if (options.input !== undefined) child.stdin?.end(options.input);
  t.teardown(async () => {
    if (!running.hasEnded && child.pid !== undefined) {
      child.kill('SIGCONT');
      child.kill('SIGKILL');
    }
    await running.ended.catch(() => {});
  });
  return running;
}

/** Acquires a mutex shared by all test processes. It is held until the test ends or calls the returned function. */
export async function acquireMutex(t: Teardown, name: string): Promise<() => Promise<void>> {
  const lock = join(tmpdir(), `bramble-test-${name}.lock`);
  const holder = startProgram(t, 'flock', ['--no-fork', lock, 'sh', '-c', 'echo; exec cat'], {
    keepStdin: true,
  });
  await Promise.race([once(holder.child.stdout!, 'data'), holder.ended]);
  if (holder.hasEnded) throw new Error(`cannot acquire mutex ${name}: ${holder.stderr}`);
  return async () => {
    holder.child.stdin!.end();
    await holder.ended;
  };
}

/** Starts `bramble ARGS`. */
export function startBramble(t: Teardown, args: readonly string[], options: RunOptions = {}): Running {
  return startProgram(t, process.execPath, [options.entry ?? ENTRY, ...args], options);
}

/** Runs `bramble ARGS` to completion. */
export async function bramble(
  t: Teardown,
  args: readonly string[],
  options: RunOptions = {},
): Promise<Ended> {
  return startBramble(t, args, options).ended;
}

export interface TestServer {
  readonly address: string;
  readonly pid: number;
  readonly dataDir: string;
  readonly running: Running;
  /** The environment that points client commands at this server. */
  readonly environment: Readonly<Record<string, string>>;
  /** Runs a client command against this server to completion. */
  run(args: readonly string[], options?: RunOptions): Promise<Ended>;
  /** Starts a client command against this server. */
  start(args: readonly string[], options?: RunOptions): Running;
  /** Sends SIGKILL, and resolves when the process has exited. */
  kill(): Promise<void>;
}

export interface ServerOptions extends Pick<RunOptions, 'entry'> {
  readonly dataDir?: string;
  /** The address of an earlier server, so that its clients find the new one. */
  readonly listen?: string;
  /** Creates a key file; by default the server is insecure. */
  readonly secure?: boolean;
  readonly flags?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
}

/**
 * Returns a UDP port that was just free. It is below the ephemeral range, so that it is still free when a server
 * restarts.
 */
export async function freePort(): Promise<number> {
  for (;;) {
    const socket = createSocket('udp4');
    const port = randomInt(20_000, 32_000);
    const bound = await new Promise<boolean>((resolve) => {
      socket.on('error', () => resolve(false));
      socket.bind(port, '127.0.0.1', () => resolve(true));
    });
    socket.close();
    if (bound) return port;
  }
}

/** Starts a single-server cluster in a temporary folder, and waits until it is ready. */
export async function startServer(t: Teardown, options: ServerOptions = {}): Promise<TestServer> {
  const dataDir = options.dataDir ?? join(temporaryFolder(t), 'data');
  const keyFile = `${dataDir}.key`;
  const security: Record<string, string> = options.secure
    ? { BRAMBLE_KEY_FILE: keyFile }
    : { BRAMBLE_INSECURE: '1' };
  if (options.secure && !existsSync(keyFile)) {
    mkdirSync(join(dataDir, '..'), { recursive: true });
    const made = await bramble(t, ['key', 'new', keyFile]);
    if (made.code !== 0) throw new Error(`no key: ${made.stderr}`);
  }
  const listen = options.listen ?? `127.0.0.1:${await freePort()}`;
  const running = startBramble(
    t,
    ['server', '--listen', listen, '--data', dataDir, ...(options.flags ?? [])],
    // A test run that is killed leaves no server behind: it ends with the pipe.
    {
      environment: { BRAMBLE_PARENT_PIPE: '1', ...security, ...options.environment },
      keepStdin: true,
      entry: options.entry,
    },
  );
  const { address, pid } = JSON.parse(await running.line(/"event":"listening"/)) as {
    address: string;
    pid: number;
  };
  const environment = { ...security, BRAMBLE_SERVERS: address };
  return {
    address,
    pid,
    dataDir,
    running,
    environment,
    run: (args, more = {}) =>
      bramble(t, args, { ...more, environment: { ...environment, ...more.environment } }),
    start: (args, more = {}) =>
      startBramble(t, args, { ...more, environment: { ...environment, ...more.environment } }),
    async kill() {
      process.kill(pid, 'SIGKILL');
      await running.ended;
    },
  };
}

/**
 * One server for all tests of a file: `const server = sharedServer(test)`, then `server()` inside them.
 * Tests share its names, so each uses its own.
 */
export function sharedServer(
  hooks: {
    before(run: () => Promise<void>): void;
    readonly after: { always(run: () => Promise<void>): void };
  },
  options: ServerOptions = {},
): () => TestServer {
  const undos: (() => Promise<void> | void)[] = [];
  let server: TestServer | null = null;
  hooks.before(async () => {
    server = await startServer({ teardown: (undo) => void undos.push(undo) }, options);
  });
  hooks.after.always(async () => {
    for (const undo of undos.reverse()) await undo();
  });
  return () => {
    if (server === null) throw new Error('the server is not up yet');
    return server;
  };
}

/** True while a process exists, even as a zombie. */
export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

/** A zombie does not count as running. */
export function isRunning(pid: number): boolean {
  if (!isAlive(pid)) return false;
  const row = processRow(pid);
  return row !== undefined && !row.state.startsWith('Z');
}

/** Polls until `condition` holds; throws on timeout. */
export async function eventually(
  condition: () => boolean | Promise<boolean>,
  what: string,
  timeoutMs = WAIT_TIMEOUT_MS,
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  while (!(await condition())) {
    if (performance.now() > deadline) throw new Error(`timed out waiting for condition: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}
