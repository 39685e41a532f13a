// Runs a program to completion, and builds SSH command lines for test nodes.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { WAIT_TIMEOUT_MS } from '../processes.ts';

export interface Answer {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Returns a program's exit code and output. After `timeoutMs`, it is killed and the code is 255. */
export async function answerOf(
  program: string,
  args: readonly string[],
  timeoutMs = 2 * WAIT_TIMEOUT_MS,
): Promise<Answer> {
  try {
    const { stdout, stderr } = await promisify(execFile)(program, [...args], {
      timeout: timeoutMs,
      maxBuffer: 64 * 1024 * 1024,
    });
    return { code: 0, stdout, stderr };
  } catch (error) {
    const { code, stdout = '', stderr = '' } = error as { code?: unknown; stdout?: string; stderr?: string };
    return { code: typeof code === 'number' ? code : 255, stdout, stderr };
  }
}

/** Options for a non-interactive login. The timeout is long because the key exchange takes seconds on a slow kernel. */
export function sshOptions(key: string, knownHosts: string): string[] {
  return [
    ...['-i', key, '-o', `UserKnownHostsFile=${knownHosts}`],
    ...['-o', 'StrictHostKeyChecking=accept-new', '-o', 'BatchMode=yes', '-o', 'ConnectTimeout=60'],
    // The default exchange costs Debian 12's client a quarter of a CPU second, and a test logs in hundreds of times.
    ...['-o', 'KexAlgorithms=curve25519-sha256'],
  ];
}

/** The remote command that runs a shell line as root. */
export function asRoot(line: string): string {
  return `sudo sh -c '${line.replaceAll("'", "'\\''")}'`;
}
