// Real processes for tests: the program itself, run in temporary folders and stopped when the test ends.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Client, ConnectOptions } from '#core/index.ts';
import { randomFreePorts } from '../../lab/local/ports.ts';
import { stopProcess } from '../../lab/local/servers.ts';
import { processRow } from './process-table.ts';

/** What these helpers need of ava's execution context. */
export interface Teardown {
  teardown(undo: () => Promise<void> | void): void;
}

/** Collects teardowns that outlive one test. */
export class Scope implements Teardown {
  readonly #undos: (() => Promise<void> | void)[] = [];

  readonly teardown = (undo: () => Promise<void> | void): void => void this.#undos.push(undo);

  /** Runs them, the last one first. */
  readonly close = async (): Promise<void> => {
    while (this.#undos.length > 0) await this.#undos.pop()?.();
  };
}

export const ENTRY = fileURLToPath(new URL('../../bin/main.js', import.meta.url));

/** How long a test waits for a condition by default. It is generous, since the machine may be busy. */
export const WAIT_TIMEOUT_MS = 60_000 * Number(process.env.BRAMBLE_TEST_PATIENCE ?? 1);

/** A temporary folder that is removed when the test ends. */
export function temporaryFolder(t: Teardown, parent: string = tmpdir()): string {
  const folder = mkdtempSync(join(parent, 'bramble-test-'));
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
    await stopProcess(child, 'SIGKILL');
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
  // A command without a key must not find the settings that the developer has saved with `bramble join`.
  const environment = { XDG_CONFIG_HOME: '/nonexistent', ...options.environment };
  return startProgram(t, process.execPath, [options.entry ?? ENTRY, ...args], { ...options, environment });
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
  /** Runs a shell script in which `"$0" "$1"` is a client of this server. */
  script(shell: 'sh' | 'bash', script: string, options?: RunOptions): Promise<Ended>;
  /** Starts `bramble lock ARGS` without a command, and resolves when it holds the lock. */
  hold(...args: string[]): Promise<Running>;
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

/** No other test gets this port while this process runs, so a server that was stopped can start on it again. */
export async function freePort(): Promise<number> {
  for (;;) {
    const [port] = (await randomFreePorts(1)) as [number];
    if (process.platform !== 'linux') return port;
    // The name of an abstract socket belongs to the network namespace, like a port, and is freed with its process.
    const reservation = createServer().listen(`\0bramble-test-port-${port}`).unref();
    try {
      await once(reservation, 'listening');
      return port;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error;
    }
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
      environment: {
        BRAMBLE_PARENT_PIPE: '1',
        BRAMBLE_NEW_CLUSTER: '1',
        ...security,
        ...options.environment,
      },
      keepStdin: true,
      entry: options.entry,
    },
  );
  const { address, pid } = JSON.parse(await running.line(/"event":"listening"/)) as {
    address: string;
    pid: number;
  };
  const environment = { ...security, BRAMBLE_SERVERS: address };
  const asClient = (more: RunOptions = {}) => ({
    ...more,
    environment: { ...environment, ...more.environment },
  });
  return {
    address,
    pid,
    dataDir,
    running,
    environment,
    run: (args, more) => bramble(t, args, asClient(more)),
    start: (args, more) => startBramble(t, args, asClient(more)),
    script: (shell, script, more) =>
      startProgram(t, shell, ['-c', script, process.execPath, ENTRY], asClient(more)).ended,
    async hold(...args) {
      const holder = startBramble(t, ['lock', ...args], asClient());
      await holder.line(/^\d+$/);
      return holder;
    },
    async kill() {
      process.kill(pid, 'SIGKILL');
      await running.ended;
    },
  };
}

/** Connects a client that is closed when the test ends. It uses the server's key, if there is one. */
export async function connectTo(
  t: Teardown,
  { address, environment }: Pick<TestServer, 'address'> & Partial<Pick<TestServer, 'environment'>>,
  options: Partial<ConnectOptions> = {},
): Promise<Client> {
  // Most users of this file never need the library, so it is loaded on demand.
  const { connect } = await import('#core/index.ts');
  const keyFile = environment?.BRAMBLE_KEY_FILE;
  const client = await connect({
    servers: [address],
    ...(keyFile ? { keyFile } : { insecure: true }),
    ...options,
  });
  t.teardown(() => client.close());
  return client;
}

export interface Hooks {
  before(run: () => Promise<void>): void;
  readonly after: { always(run: () => Promise<void>): void };
}

/** Starts something once for all tests of a file. Inside them, the returned function provides it. */
export function shared<T>(hooks: Hooks, start: (scope: Teardown) => Promise<T>): () => T {
  const scope = new Scope();
  let started: T | undefined;
  hooks.before(async () => {
    started = await start(scope);
  });
  hooks.after.always(scope.close);
  return () => {
    if (started === undefined) throw new Error('it has not started yet');
    return started;
  };
}

/** One server for all tests of a file. Tests share its names, so each uses its own. */
export function sharedServer(hooks: Hooks, options: ServerOptions = {}): () => TestServer {
  return shared(hooks, (scope) => startServer(scope, options));
}

/** Parses output that has one JSON value per line. */
export function jsonLines<T = unknown>(output: Buffer | string): T[] {
  return `${output}`.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line)]));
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
