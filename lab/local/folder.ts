/**
 * A lab's temporary folder, which is removed once the lab and all its processes have exited, for any reason. Each
 * process holds a pipe open, and a shell waits for EOF on that pipe before it removes the folder.
 */

import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LAB_FOLDER_PREFIX } from '../../host/installation/running-labs.ts';
import { badConfiguration } from '../../host/process/exit.ts';

/**
 * Waits for EOF and removes the folder. It tries twice, because an agent's guard process may still be writing there.
 */
const CLEANUP_SCRIPT = 'cat >/dev/null; rm -rf -- "$0" || { sleep 1; rm -rf -- "$0"; }';

export interface TemporaryFolder {
  readonly directory: string;
  /** The pipe to pass to each process that needs the folder. Null if the cleanup shell could not be started. */
  readonly hold: Socket | null;
}

/** Creates a folder with the given name prefix in the system's temporary directory. */
export function makeTemporary(prefix: string): string {
  try {
    return mkdtempSync(join(tmpdir(), prefix));
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw badConfiguration(
      `Cannot make a temporary folder in ${tmpdir()}: ${code ?? message}. Set TMPDIR to a folder that you can write to`,
    );
  }
}

export function makeFolder(): TemporaryFolder {
  const directory = makeTemporary(LAB_FOLDER_PREFIX);
  // Detach the shell, so that Ctrl-C in a terminal does not reach it.
  const cleaner = spawn('/bin/sh', ['-c', CLEANUP_SCRIPT, directory], {
    env: { PATH: '/usr/bin:/bin' },
    stdio: ['pipe', 'ignore', 'ignore'],
    cwd: '/',
    detached: true,
  });
  // Without a shell, the folder is left behind if the lab is killed, and only then.
  cleaner.on('error', () => {});
  cleaner.unref();
  if (cleaner.pid === undefined) return { directory, hold: null };
  const folderPipe = cleaner.stdin as Socket;
  folderPipe.on('error', () => {});
  folderPipe.unref();
  return { directory, hold: folderPipe };
}

/** Lets `bramble status` find a lab whose `directory` is not temporary. Returns a function that undoes it. */
export function advertise(directory: string): () => void {
  try {
    const { directory: temporary, hold } = makeFolder();
    symlinkSync(join(directory, 'lab.json'), join(temporary, 'lab.json'));
    return () => {
      rmSync(temporary, { recursive: true, force: true });
      hold?.destroy();
    };
  } catch {
    // Such a lab needs no temporary folder otherwise.
    return () => {};
  }
}
