/**
 * A lab's temporary folder. It is removed when the lab and all its processes have ended, however they end. Each
 * process holds a pipe open, and a shell waits for the end of that pipe before it removes the folder.
 */

import { spawn } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { badConfiguration } from '../../core/cli/index.ts';

/** A guard that has just woken a server may still be writing, so the shell tries twice. */
const KEEPER = 'cat >/dev/null; rm -rf -- "$0" || { sleep 1; rm -rf -- "$0"; }';

export interface TemporaryFolder {
  readonly directory: string;
  /** The pipe that each process gets if it needs the folder; null: there is no shell to wait for its end. */
  readonly hold: Socket | null;
}

/** Makes a folder whose name begins with `prefix` where this machine keeps temporary files. */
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
  const directory = makeTemporary('bramble-lab-');
  // The shell has a session of its own, which a terminal's Ctrl-C does not reach.
  const keeper = spawn('/bin/sh', ['-c', KEEPER, directory], {
    env: { PATH: '/usr/bin:/bin' },
    stdio: ['pipe', 'ignore', 'ignore'],
    cwd: '/',
    detached: true,
  });
  // Without a shell, the folder is left behind if the lab is killed, and only then.
  keeper.on('error', () => {});
  keeper.unref();
  if (keeper.pid === undefined) return { directory, hold: null };
  const hold = keeper.stdin as Socket;
  hold.on('error', () => {});
  hold.unref();
  return { directory, hold };
}
