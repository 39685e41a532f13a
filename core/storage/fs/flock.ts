/**
 * Locks a file with flock(2). The lock belongs to the open file. It works across the users and containers of one
 * machine, and on some network volumes across machines. It is released when the process exits, for whatever reason.
 *
 * Node has no API for this. On Linux, the `flock` command of util-linux inherits the descriptor and locks it; the lock
 * stays with this process's open file after the command exits. macOS locks a file while opening it (O_EXLOCK, open(2)).
 *
 * Invariant: the path refers to the file that the holder has locked. The holder unlinks the file before releasing the
 * lock. A process that opened the file earlier and locks it later therefore sees that the path no longer refers to it,
 * and retries.
 */

import { spawn } from 'node:child_process';
import fs from 'node:fs';
import { closeDescriptor, fromCallback, openDescriptor } from './descriptors.ts';
import { asError, errorCode, isMissing, type KernelLock } from './file-system.ts';

const { O_CREAT, O_RDONLY, O_RDWR, O_NONBLOCK } = fs.constants;
/** From sys/fcntl.h of macOS; Node does not export it. */
const O_EXLOCK = 0x20;
const LOCKS_AT_OPEN = process.platform === 'darwin';
/** The descriptor's number in the child process. */
const CHILD_DESCRIPTOR = 3;
/** When another process starts or ends, it may replace the file after this process has opened it. */
const ATTEMPTS_MAX = 8;

/** Locks the file for this process and creates it if it is missing. Never waits. */
export async function lockFile(path: string): Promise<KernelLock> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    let descriptor: number;
    try {
      descriptor = await openLocking(path);
    } catch (error) {
      if (LOCKS_AT_OPEN && errorCode(error) === 'EAGAIN') return { type: 'taken' };
      return { type: 'impossible', problem: asError(error).message };
    }
    const refusal = LOCKS_AT_OPEN ? null : await lockDescriptor(descriptor);
    if (refusal === null && (await isSameFile(descriptor, path))) {
      return { type: 'held', release: () => release(descriptor, path) };
    }
    await closeDescriptor(descriptor);
    if (refusal !== null) return refusal;
  }
  return { type: 'taken' };
}

/** Opens the file for writing, since NFS locks only such files. Falls back to reading if another user owns the file. */
async function openLocking(path: string): Promise<number> {
  const lockFlags = LOCKS_AT_OPEN ? O_EXLOCK | O_NONBLOCK : 0;
  try {
    return await openDescriptor(path, O_RDWR | O_CREAT | lockFlags, 0o644);
  } catch (error) {
    if (errorCode(error) !== 'EACCES') throw error;
    return openDescriptor(path, O_RDONLY | lockFlags);
  }
}

/**
 * Returns null if the file is now locked. If another open file holds the lock, the `flock` of util-linux and of BusyBox
 * exits with 1 and prints nothing.
 */
function lockDescriptor(descriptor: number): Promise<Exclude<KernelLock, { type: 'held' }> | null> {
  return new Promise((resolve) => {
    const stdio = ['ignore', 'ignore', 'pipe', descriptor] as const;
    const command = spawn('flock', ['-x', '-n', String(CHILD_DESCRIPTOR)], { stdio: [...stdio] });
    let stderr = '';
    command.stderr?.on('data', (part) => {
      stderr += part;
    });
    command.on('error', (error) => {
      const isAbsent = errorCode(error) === 'ENOENT';
      const problem = isAbsent ? 'the command flock of util-linux is not installed' : error.message;
      resolve({ type: 'impossible', problem });
    });
    command.on('close', (code, signal) => {
      if (code === 0) resolve(null);
      else if (code === 1 && stderr === '') resolve({ type: 'taken' });
      else resolve({ type: 'impossible', problem: stderr.trim() || `flock ended with ${code ?? signal}` });
    });
  });
}

async function isSameFile(descriptor: number, path: string): Promise<boolean> {
  const statOfDescriptor = await fromCallback<fs.BigIntStats>((done) =>
    fs.fstat(descriptor, { bigint: true }, done),
  );
  try {
    const statAtPath = await fs.promises.lstat(path, { bigint: true });
    return statOfDescriptor.dev === statAtPath.dev && statOfDescriptor.ino === statAtPath.ino;
  } catch (error) {
    if (isMissing(error)) return false;
    throw error;
  }
}

async function release(descriptor: number, path: string): Promise<void> {
  // If the file cannot be removed, for example because another user owns it, it stays. The next process locks it.
  await fs.promises.unlink(path).catch(() => {});
  await closeDescriptor(descriptor);
}
