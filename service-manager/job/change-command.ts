/** Runs the CMD of `kv watch PREFIX -- CMD`, once for each change. */

import { spawn } from 'node:child_process';
import process from 'node:process';
import type { WatchedChange } from '../../core/index.ts';
import { nodeClock } from '../../core/node/clock.ts';
import type { Context } from '../../host/parsing/command.ts';
import { compactDuration } from '../../host/parsing/durations.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { handleWithRetries } from './change-retries.ts';
import { withShellFallback } from './inherited.ts';
import { spawnWithInput } from './input-file.ts';
import { connectionVariables } from './job-environment.ts';

/** Runs CMD for each change, and reports its failures. With `retries`, it runs CMD again for a change that failed. */
export async function runForChanges(
  context: Context,
  argv: readonly string[],
  changes: AsyncGenerator<WatchedChange>,
  { retries }: { readonly retries: boolean },
): Promise<void> {
  await handleWithRetries(changes, nodeClock, async (change, retryMs) => {
    const failure = await runForChange(context, argv, change);
    if (failure === null) return true;
    context.output.message(retries ? `${failure}; retrying in ${compactDuration(retryMs)}` : failure);
    return !retries;
  });
}

/** Runs CMD and waits for it to exit. Resolves to a description of its failure, or null. Throws if CMD cannot be started. */
async function runForChange(
  context: Context,
  argv: readonly string[],
  change: WatchedChange,
): Promise<string | null> {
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
    return problem && `${program} ${problem} while handling the change of "${key}"`;
  } finally {
    process.off('SIGTERM', forwardSignal);
  }
}

function cannotRun(program: string, { code, message }: NodeJS.ErrnoException): CommandError {
  const exit = code === 'ENOENT' ? EXIT.notFound : EXIT.notExecutable;
  return new CommandError(`Cannot run ${program}: ${message}`, exit);
}

function changeEnvironment(
  context: Context,
  { key, value, revision, cursor }: WatchedChange,
): NodeJS.ProcessEnv {
  const environment: NodeJS.ProcessEnv = { ...process.env };
  for (const [name, text] of Object.entries(connectionVariables(context))) {
    if (text === null) delete environment[name];
    else environment[name] = text;
  }
  environment.BRAMBLE_KEY = key;
  environment.BRAMBLE_REVISION = String(revision);
  environment.BRAMBLE_CURSOR = cursor;
  // Environment variables cannot contain NUL. CMD still receives such a value on stdin.
  if (value === null || value.includes('\0')) delete environment.BRAMBLE_VALUE;
  else environment.BRAMBLE_VALUE = value;
  return environment;
}
