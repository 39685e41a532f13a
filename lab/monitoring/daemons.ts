/**
 * Runs the monitoring programs.
 *
 * Invariant: they exit whenever the lab does. Each runs under a shell that kills it when a pipe closes, and only the lab
 * holds that pipe open.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { withoutOwnSettings } from '../local/child.ts';

/** Grafana migrates its database when it first starts, which takes minutes on an SD card. */
const READY_MS_MAX = 300_000;
const READY_CHECK_MS = 100;
const RESPONSE_TIMEOUT_MS = 2_000;
const STOP_MS_MAX = 5_000;

/** A shell script that runs its arguments as a command, and kills it when file descriptor 3 closes. */
const SUPERVISOR_SCRIPT =
  '"$@" 3<&- & child=$!; { read -r _ <&3; kill $child; } 2>/dev/null & exec 3<&-; wait $child';

export interface Daemon {
  readonly command: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  /** A URL that returns 200 once the program is ready. */
  readonly ready: string;
}

export class Daemons {
  readonly #children: { readonly child: ChildProcess; readonly ended: Promise<void> }[] = [];
  isStopping = false;

  /** Resolves to null once the program is ready, or to the cause of its failure. */
  async start({ command, environment = {}, ready }: Daemon, logFile: string): Promise<string | null> {
    if (this.isStopping) return 'the lab is stopping';
    const log = openSync(logFile, 'w');
    const child = spawn('/bin/sh', ['-c', SUPERVISOR_SCRIPT, 'sh', ...command], {
      stdio: ['ignore', log, log, 'pipe'],
      env: { ...withoutOwnSettings(), ...environment },
      // A terminal's Ctrl-C must reach only the lab, which stops its processes in order.
      detached: true,
    });
    closeSync(log);
    child.stdio[3]?.on('error', () => {});
    let isRunning = true;
    const ended = new Promise<void>((resolve) => {
      const end = (): void => {
        isRunning = false;
        closePipe(child);
        resolve();
      };
      child.on('error', end).on('exit', end);
    });
    this.#children.push({ child, ended });
    const deadline = performance.now() + READY_MS_MAX;
    while (isRunning && performance.now() < deadline) {
      const response = await fetch(ready, { signal: AbortSignal.timeout(RESPONSE_TIMEOUT_MS) }).catch(
        () => null,
      );
      await response?.body?.cancel().catch(() => {});
      if (response?.ok) return null;
      await sleep(READY_CHECK_MS);
    }
    if (isRunning) return `it is not ready after ${READY_MS_MAX / 1_000} s`;
    // Return the last line of the log, because a temporary lab deletes the file when it ends.
    return readFileSync(logFile, 'utf8').trim().split('\n').at(-1) || 'it exited';
  }

  async stop(): Promise<void> {
    this.isStopping = true;
    await Promise.all(
      this.#children.map(async ({ child, ended }) => {
        closePipe(child);
        const timer = setTimeout(() => killGroup(child), STOP_MS_MAX);
        await ended;
        clearTimeout(timer);
      }),
    );
  }
}

function closePipe(child: ChildProcess): void {
  child.stdio[3]?.destroy();
}

function killGroup(child: ChildProcess): void {
  try {
    if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
  } catch {
    // The process has just ended.
  }
}
