/** Runs a program of the operating system, such as `ip` or `systemctl`. */

import { execFile } from 'node:child_process';
import process from 'node:process';
import { programPath } from '../../core/node/programs.ts';
import { CommandError, EXIT } from './exit.ts';

export interface ToolResult {
  readonly stdout: string;
  /** Null if the program exited with 0. */
  readonly problem: string | null;
  /** True if the timeout has passed. */
  readonly isLate?: boolean;
}

/** The program receives SIGINT after `timeoutMs`; 0 means never. `signal` ends it too. A failure to start it is a `problem` too. */
export function tryTool(
  name: string,
  args: readonly string[],
  timeoutMs = 0,
  signal?: AbortSignal,
): Promise<ToolResult> {
  const env = { ...process.env, LC_ALL: 'C' };
  return new Promise<ToolResult>((resolve) => {
    // The `timeout` option would discard what the program prints on that signal.
    const child = execFile(programPath(name), args, { env, signal }, (error, stdout, stderr) => {
      clearTimeout(timer);
      const problem = error === null ? null : stderr.trim() || error.message.trim();
      resolve({ stdout, problem, isLate: child.killed });
    });
    // The immediate lets the event loop learn of an exit, even if this process was stalled.
    const interrupt = () => setImmediate(() => child.kill('SIGINT'));
    const timer = timeoutMs > 0 ? setTimeout(interrupt, timeoutMs) : undefined;
    // Node throws some errors of the start, such as ENOMEM and EIO, and passes the others to the callback.
  }).catch(({ message }: Error) => ({ stdout: '', problem: message }));
}

export class LateToolError extends Error {
  override readonly name = 'LateToolError';
}

/** `tryTool` for a report, which must not take a timeout for an empty result. Throws LateToolError after `timeoutMs`. */
export async function queryTool(
  name: string,
  args: readonly string[],
  timeoutMs: number,
): Promise<ToolResult> {
  const result = await tryTool(name, args, timeoutMs);
  if (result.isLate) throw new LateToolError(`${name} did not respond within ${timeoutMs / 1_000} s`);
  return result;
}

/** Resolves to the program's output, and throws if it fails. */
export async function runTool(name: string, ...args: readonly string[]): Promise<string> {
  const { stdout, problem } = await tryTool(name, args);
  if (problem === null) return stdout;
  throw new CommandError(`${name} ${args.join(' ')} failed: ${problem}`, EXIT.no);
}
