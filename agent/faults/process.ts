/**
 * Faults of the server's process: it is paused, or killed and held down.
 *
 * A supervisor (systemd or the lab) starts a killed server again. To keep the server down for the fault's time, the
 * guard writes a note into the agent's directory, `hold.json`. The supervisor then waits for as long as `heldForMs`
 * says; systemd does so by ExecStartPre=bramble agent hold. The note contains its deadline, so it ends by itself
 * even if it is not deleted.
 */

import { execFile } from 'node:child_process';
import { readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { nodeClock } from '../../core/cli/index.ts';

const HOLD_FILE = 'hold.json';

const execute = promisify(execFile);

/**
 * Identifies the machine's current boot. The monotonic clock begins anew with each boot, so times of an earlier
 * boot mean nothing. macOS gives each boot an id, too.
 */
export async function bootId(): Promise<string> {
  const id =
    process.platform === 'linux'
      ? readFile('/proc/sys/kernel/random/boot_id', 'utf8')
      : execute('sysctl', ['-n', 'kern.bootsessionuuid']).then(({ stdout }) => stdout);
  return (await id.catch(() => 'unknown')).trim();
}

/**
 * Writes a JSON file into the agent's directory, whole or not at all. When the package is removed, root does this.
 * The agent's user may have put a link in the way, and it must not lead root to another file.
 */
export async function writeNote(path: string, note: object): Promise<void> {
  const temporary = `${path}.new`;
  await rm(temporary, { force: true });
  await writeFile(temporary, `${JSON.stringify(note)}\n`, { mode: 0o644, flag: 'wx' });
  await rename(temporary, path);
}

export async function hold(directory: string, untilMs: number): Promise<void> {
  await writeNote(join(directory, HOLD_FILE), { boot: await bootId(), untilMs });
}

export async function letGo(directory: string): Promise<void> {
  await rm(join(directory, HOLD_FILE), { force: true });
}

/** How long the node's server must still stay down, by the note in its agent's directory; 0: it may start. */
export async function heldForMs(directory: string): Promise<number> {
  try {
    const note = JSON.parse(await readFile(join(directory, HOLD_FILE), 'utf8')) as {
      boot?: string;
      untilMs?: number;
    };
    if (note.boot !== (await bootId()) || typeof note.untilMs !== 'number') return 0;
    return Math.max(0, note.untilMs - nodeClock.now());
  } catch {
    return 0;
  }
}

/** Sends a signal; false if there is no such process any more. */
export function signal(pid: number, name: NodeJS.Signals): boolean {
  try {
    process.kill(pid, name);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false;
    throw error;
  }
}

/** Whether there is no such process any more, even if it belonged to another user. */
export function isGone(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ESRCH';
  }
}

/** Whether a process is stopped (state 'T' in proc_pid_stat(5) and ps(1)); null if the system does not tell. */
export async function isStopped(pid: number): Promise<boolean | null> {
  try {
    if (process.platform !== 'linux') {
      const { stdout } = await execute('ps', ['-o', 'stat=', '-p', String(pid)]);
      return stdout.trim().startsWith('T');
    }
    const stat = await readFile(`/proc/${pid}/stat`, 'latin1');
    return stat.slice(stat.lastIndexOf(')') + 2, stat.lastIndexOf(')') + 3) === 'T';
  } catch {
    return null;
  }
}

const STOP_LOOKS = 100;
const STOP_LOOK_EVERY_MS = 10;

/**
 * Waits until SIGSTOP has stopped a process, for at most a second. On a busy machine the process runs on for a
 * moment.
 */
export async function whenStopped(pid: number): Promise<void> {
  for (let look = 0; look < STOP_LOOKS && (await isStopped(pid)) === false; look++) {
    await sleep(STOP_LOOK_EVERY_MS);
  }
}
