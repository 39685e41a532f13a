/** Runs a health check repeatedly, and tracks the result. A node is unhealthy until its first check has passed. */

import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Context } from '../../host/parsing/command.ts';
import { formatDuration } from '../../host/parsing/durations.ts';
import { type CheckFailure, describeWithOutput } from './check-failure.ts';
import type { Check } from './check-flags.ts';
import { writeHealthFile } from './health-file.ts';

/** How much of a check's output is kept for the message about its failure. */
const OUTPUT_CHARACTERS_MAX = 300;

export class Health {
  /** Counts all failed checks, including those too few to make the node unhealthy. */
  failedChecks = 0;
  readonly failuresMax: number;
  /** The same node’s health if a single failure counted. */
  readonly strict: Health;
  readonly #report: (message: string) => void;
  readonly #events = new EventEmitter();
  #failures = 0;
  /** Null before the first result, and aborted while the node is unhealthy. */
  #period: AbortController | null = null;

  constructor(failuresMax: number, report: (message: string) => void) {
    this.failuresMax = failuresMax;
    this.strict = failuresMax === 1 ? this : new Health(1, () => {});
    this.#report = report;
  }

  /** Aborted when the current healthy period ends, or already if there is none. */
  get failed(): AbortSignal {
    return this.#period?.signal ?? AbortSignal.abort();
  }

  /** Resolves when the node is healthy or `signal` is aborted. */
  async whenHealthy(signal: AbortSignal): Promise<void> {
    if (this.failed.aborted) await once(this.#events, 'healthy', { signal }).catch(() => {});
  }

  /** Resolves when the first check has ended or `signal` is aborted. */
  async whenChecked(signal: AbortSignal): Promise<void> {
    if (this.#period === null) await once(this.#events, 'checked', { signal }).catch(() => {});
  }

  /** Records the result of a check: why it failed, or null. */
  record(problem: string | null): void {
    if (this.strict !== this) this.strict.record(problem);
    this.#failures = problem === null ? 0 : this.#failures + 1;
    if (problem !== null) this.failedChecks++;
    if (problem === null) {
      if (!this.failed.aborted) return;
      if (this.#period !== null) this.#report('This node is healthy: the check passed');
      this.#period = new AbortController();
      this.#events.emit('healthy');
    } else if (this.#period === null || (!this.failed.aborted && this.#failures >= this.failuresMax)) {
      this.#report(`This node is unhealthy: the check ${problem}`);
      this.#period ??= new AbortController();
      this.#period.abort();
    }
    this.#events.emit('checked');
  }
}

/** Runs `check` until the command ends. Without a check, the node is always healthy. */
export function monitorHealth(context: Context, check: Check | null, env = process.env): Health {
  const health = new Health(check?.failures ?? 1, context.output.message);
  if (check === null) {
    health.record(null);
    return health;
  }
  const stop = new AbortController();
  context.onEnd(() => stop.abort());
  const repeat = async (): Promise<void> => {
    let isUnhealthy = false;
    while (!stop.signal.aborted) {
      const failure = await runCheck(check, context.folder, stop.signal, env);
      if (stop.signal.aborted) return;
      health.record(failure && describeWithOutput(failure));
      if (health.failed.aborted !== isUnhealthy) writeHealthFile(context, failure);
      isUnhealthy = health.failed.aborted;
      await sleep(check.intervalMs, undefined, { ref: false });
    }
  };
  void repeat();
  return health;
}

/** Node's message may quote the command, so it counts as output. */
const notStarted = ({ message }: Error): CheckFailure => ({ cause: 'could not start', output: message });

/** Resolves to why the check failed, or to null. Its process group does not outlive it. */
export function runCheck(
  { command, timeoutMs }: Pick<Check, 'command' | 'timeoutMs'>,
  folder: string,
  signal: AbortSignal,
  env = process.env,
): Promise<CheckFailure | null> {
  return new Promise<CheckFailure | null>((resolve) => {
    const detached = process.platform !== 'win32';
    const child = spawn(command, {
      shell: true,
      cwd: folder,
      env,
      detached,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let output = '';
    const kill = (): void => {
      try {
        if (child.pid !== undefined) process.kill(detached ? -child.pid : child.pid, 'SIGKILL');
      } catch {
        // All its processes have exited.
      }
    };
    const finish = (failure: CheckFailure | null): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', kill);
      kill();
      child.stdout?.destroy();
      child.stderr?.destroy();
      const lastLine = output.trim().split('\n').at(-1);
      resolve(failure && { output: lastLine, ...failure });
    };
    // A process that is blocked on a disk may never exit, so the timeout does not wait for that.
    const giveUp = (): void => {
      if (child.exitCode === null) finish({ cause: `did not finish within ${formatDuration(timeoutMs)}` });
    };
    // The immediate lets the event loop learn of an exit, even if this process was stalled.
    const timer = setTimeout(() => setImmediate(giveUp), timeoutMs);
    signal.addEventListener('abort', kill);
    child.on('error', (error) => finish(notStarted(error)));
    child.on('exit', (code, killedBy) =>
      setImmediate(
        finish,
        code === 0 ? null : { cause: `exited with ${code ?? killedBy}`, exitCode: code ?? undefined },
      ),
    );
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => {
        output = (output + text).slice(-OUTPUT_CHARACTERS_MAX);
      });
    }
  }).catch(notStarted);
}
