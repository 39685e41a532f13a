// A program that is run to its end, and a line of shell on a node, by ssh.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { WAIT_TIMEOUT_MS } from '../processes.ts';

export interface Answer {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** What came of a program. One that takes longer than `patienceMs` is ended, and its code is 255. */
export async function answerOf(
  program: string,
  args: readonly string[],
  patienceMs = 2 * WAIT_TIMEOUT_MS,
): Promise<Answer> {
  try {
    const { stdout, stderr } = await promisify(execFile)(program, [...args], {
      timeout: patienceMs,
      maxBuffer: 64 * 1024 * 1024,
    });
    return { code: 0, stdout, stderr };
  } catch (error) {
    const { code, stdout = '', stderr = '' } = error as { code?: unknown; stdout?: string; stderr?: string };
    return { code: typeof code === 'number' ? code : 255, stdout, stderr };
  }
}

/**
 * What `ssh` needs to get to a test node without a question. The time to connect includes the exchange of keys, which takes
 * seconds on a slow kernel; a client that gave up and began again would only keep it busy.
 */
export function sshOptions(key: string, knownHosts: string): string[] {
  return [
    ...['-i', key, '-o', `UserKnownHostsFile=${knownHosts}`],
    ...['-o', 'StrictHostKeyChecking=accept-new', '-o', 'BatchMode=yes', '-o', 'ConnectTimeout=60'],
  ];
}

/** What ssh is to run, so that root runs this line of shell. */
export function asRoot(line: string): string {
  return `sudo sh -c '${line.replaceAll("'", "'\\''")}'`;
}
