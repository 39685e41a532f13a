/**
 * Process faults: pausing the server, or killing it and keeping it down.
 *
 * A supervisor (systemd or the lab) restarts a killed server. To delay the restart until the fault expires, the guard
 * writes `hold.json` to the agent's directory, and the supervisor waits for `heldForMs`; systemd does so with
 * ExecStartPre=bramble agent hold. The file contains the deadline, so the hold expires even if the file remains.
 */

import { execFile } from 'node:child_process';
import { readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { nodeClock } from '../../core/node/clock.ts';
import { readProcessStat } from '../../host/linux/process-stat.ts';
import { bootId } from '../../host/process/boot-id.ts';

const HOLD_FILE = 'hold.json';
/** Bounds the delay until a supervisor notices that a fault was cleared early. */
const HOLD_POLL_INTERVAL_MS = 500;

const execute = promisify(execFile);

/**
 * Atomically writes a JSON file in the agent's directory. This runs as root when the package is removed, so it must not
 * follow a symlink that the agent's user has planted.
 */
export async function writeJsonFile(path: string, content: object): Promise<void> {
  const temporary = `${path}.new`;
  await rm(temporary, { force: true });
  await writeFile(temporary, `${JSON.stringify(content)}\n`, { mode: 0o644, flag: 'wx' });
  await rename(temporary, path);
}

/** The monotonic clock resets at boot, so the file names the boot to which its time belongs. */
export async function hold(directory: string, untilMs: number): Promise<void> {
  await writeJsonFile(join(directory, HOLD_FILE), { boot: await bootId(), untilMs });
}

export async function releaseHold(directory: string): Promise<void> {
  await rm(join(directory, HOLD_FILE), { force: true });
}

/** Returns how much longer the server must stay down according to `hold.json`, or 0 if it may start. */
export async function heldForMs(directory: string): Promise<number> {
  try {
    const content = JSON.parse(await readFile(join(directory, HOLD_FILE), 'utf8')) as {
      boot?: string;
      untilMs?: number;
    };
    if (content.boot !== (await bootId()) || typeof content.untilMs !== 'number') return 0;
    return Math.max(0, content.untilMs - nodeClock.now());
  } catch {
    return 0;
  }
}

/** Waits until the node's server may be started. */
export async function whenReleased(directory: string): Promise<void> {
  for (let ms = await heldForMs(directory); ms > 0; ms = await heldForMs(directory))
    await sleep(Math.min(ms, HOLD_POLL_INTERVAL_MS));
}

/** Sends a signal. Returns false if the process no longer exists. */
export function signal(pid: number, name: NodeJS.Signals): boolean {
  try {
    process.kill(pid, name);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false;
    throw error;
  }
}

/** Whether the process has exited. Also works for another user's process. */
export function hasExited(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ESRCH';
  }
}

/** Whether a process is stopped (state 'T' in proc_pid_stat(5) and ps(1)), or null if that cannot be determined. */
export async function isStopped(pid: number): Promise<boolean | null> {
  try {
    if (process.platform !== 'linux') {
      const { stdout } = await execute('ps', ['-o', 'stat=', '-p', String(pid)]);
      return stdout.trim().startsWith('T');
    }
    const stat = readProcessStat(pid);
    return stat === null ? null : stat.state === 'T';
  } catch {
    return null;
  }
}

const STOP_POLLS_MAX = 100;
const STOP_POLL_INTERVAL_MS = 10;

/** Waits up to a second for SIGSTOP to take effect, which is not immediate on a busy machine. */
export async function whenStopped(pid: number): Promise<void> {
  for (let attempt = 0; attempt < STOP_POLLS_MAX && (await isStopped(pid)) === false; attempt++) {
    await sleep(STOP_POLL_INTERVAL_MS);
  }
}
