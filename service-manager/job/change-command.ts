/** Runs the CMD of `kv watch PREFIX -- CMD`, once for each change. */

import { spawn } from 'node:child_process';
import process from 'node:process';
import type { KvChange } from '../../core/index.ts';
import type { Context } from '../../host/parsing/command.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { withShellFallback } from './inherited.ts';
import { spawnWithInput } from './input-file.ts';
import { connectionVariables } from './job-environment.ts';

/** Runs CMD and waits for it to exit. Reports a failure on stderr, and throws if CMD cannot be started. */
export async function runForChange(
  context: Context,
  argv: readonly string[],
  change: KvChange,
): Promise<void> {
  const [program, ...rest] = argv as [string, ...string[]];
  const { key, value } = change;
  const env = changeEnvironment(context, change);
  const child = spawnWithInput(Buffer.from(value ?? ''), (stdin) =>
    withShellFallback([program, ...rest], ([file, ...args]) =>
      spawn(file as string, args, { env, stdio: [stdin, 'inherit', 'inherit'] }),
    ),
  );
  // Forward a signal sent to this process alone (`kill`). A terminal signals both processes itself.
  const forwardSignal = (): void => void child.kill('SIGTERM');
  process.on('SIGTERM', forwardSignal);
  try {
    const problem = await new Promise<string | null>((resolve, reject) => {
      child.on('error', (error: NodeJS.ErrnoException) => reject(cannotRun(program, error)));
      child.on('close', (code, signal) => {
        const description = signal === null ? `exited with ${code}` : `was killed by ${signal}`;
        resolve(code === 0 ? null : description);
      });
    });
    if (problem !== null)
      context.output.message(`${program} ${problem} while handling the change of "${key}"`);
  } finally {
    process.off('SIGTERM', forwardSignal);
  }
}

function cannotRun(program: string, { code, message }: NodeJS.ErrnoException): CommandError {
  const exit = code === 'ENOENT' ? EXIT.notFound : EXIT.notExecutable;
  return new CommandError(`Cannot run ${program}: ${message}`, exit);
}

function changeEnvironment(context: Context, { key, value, revision }: KvChange): NodeJS.ProcessEnv {
  const environment: NodeJS.ProcessEnv = { ...process.env };
  for (const [name, text] of Object.entries(connectionVariables(context))) {
    if (text === null) delete environment[name];
    else environment[name] = text;
  }
  environment.BRAMBLE_KEY = key;
  environment.BRAMBLE_REVISION = String(revision);
  // Environment variables cannot contain NUL. CMD still receives such a value on stdin.
  if (value === null || value.includes('\0')) delete environment.BRAMBLE_VALUE;
  else environment.BRAMBLE_VALUE = value;
  return environment;
}
