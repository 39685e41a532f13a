/**
 * Holds a lock interactively or for a CMD: waits for the lock, shows its current holder, and finally releases it.
 *
 * Invariant: CMD runs only between the grant and the end of the lease. The lock is released only after CMD and the
 * processes that it left behind have exited.
 */

import process from 'node:process';
import { convertProcessSignalToExitCode } from 'node:util';
import { LockLostError } from '../../core/base/errors.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { withClient } from '../../host/connection/client.ts';
import { holderName } from '../../host/connection/holder-name.ts';
import { notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { watchParentPipe } from '../../host/process/parent-pipe.ts';
import { Signals } from '../../host/process/signals.ts';
import { untilAborted } from '../../host/process/stop-signal.ts';
import { lockLostError } from '../job/job-report.ts';
import { supervise } from '../supervisor/supervisor.ts';
import { acquireLock, type HoldOptions, stoppedWaiting } from './acquire.ts';

/**
 * How long the command still waits for a release after another signal has arrived. If the servers are responsive,
 * pressing Ctrl-C twice therefore still releases the lock.
 */
const RELEASE_GRACE_MS = 500;

export const startWaitMs = (options: HoldOptions): number | undefined =>
  options.waitMs ?? (options.waitsForCluster ? undefined : 0);

/** Calls `use` with a client and this process's signals, for a holder without CMD. */
export async function withSignals(
  context: Context,
  options: HoldOptions,
  use: (client: Client, signals: Signals) => Promise<number>,
): Promise<number> {
  const signals = new Signals();
  const stopListening = signals.listen();
  const connecting = new AbortController();
  signals.setHandler((signal) => connecting.abort(stoppedWaiting(options.name, signal)));
  const startWait = { waitMs: startWaitMs(options), signal: connecting.signal };
  // If another program started this one to hold a lock, the lock is released when that program dies.
  watchParentPipe(() => process.kill(process.pid, 'SIGTERM'));
  try {
    return await withClient(
      context,
      async (client) => {
        connecting.signal.throwIfAborted();
        return use(client, signals);
      },
      { endless: true, handlesSignals: true, name: holderName(context), startWait },
    );
  } finally {
    stopListening();
  }
}

const nextSignal = (signals: Signals): Promise<NodeJS.Signals> =>
  new Promise((resolve) => signals.setHandler(resolve));

/** Holds the lock until a signal arrives (exit code 0) or the lock is lost (exit code 75). */
export function holdUntilSignal(context: Context, options: HoldOptions): Promise<number> {
  return withSignals(context, options, async (client, signals) => {
    const lock = await acquireLock({ context, client, options, signals });
    const interrupted = nextSignal(signals);
    const endHold = await beginInteractiveHold(context, lock);
    const signal = await Promise.race([interrupted, untilAborted(lock.signal)]);
    endHold();
    if (signal === undefined) throw lockLostError(options.name, lock);
    await releaseLock(lock, nextSignal(signals));
    return EXIT.fine;
  });
}

/** Prints the fencing token of a holder without CMD. Call the result before the release. */
export async function beginInteractiveHold(context: Context, lock: LockHandle): Promise<() => void> {
  const unregisterCleanup = context.onEnd(() => lock.release({ durable: true }));
  const allowSuspend = ignoreSuspend(context, lock.name);
  if (context.settings.switch('json')) {
    await context.output.json({ lock: lock.name, token: lock.token });
  } else {
    await context.output.line(String(lock.token));
    if (context.output.errorIsTerminal) notice(context, 'Held until Ctrl-C.');
  }
  return () => {
    allowSuspend();
    unregisterCleanup();
  };
}

/**
 * Ignores Ctrl-Z until the returned function is called. A suspended process cannot renew its lock, and would lose it
 * within the TTL.
 */
function ignoreSuspend({ output }: Context, name: string): () => void {
  const explain = (): void =>
    output.message(
      `Ignoring Ctrl-Z: suspending would lose lock "${name}". Ctrl-C releases the lock; to hold it in the background, run the command with &`,
    );
  process.on('SIGTSTP', explain);
  return () => process.off('SIGTSTP', explain);
}

/** Lets the wrapper run CMD while the lock is held. Resolves to the exit code. */
export function holdForCommand(context: Context, options: HoldOptions): Promise<number> {
  return supervise(context, { waitMs: startWaitMs(options) }, async (client, supervisor) => {
    const { signals, job } = supervisor;
    const lock = await acquireLock({ context, client, options, signals, user: job });
    signals.setHandler((signal) => job.signal(signal));
    if (context.settings.switch('json')) await context.output.json({ lock: options.name, token: lock.token });
    const { end, exitCode } = await supervisor.run(client, lock, { graceMs: options.graceMs });
    const lost = lock.signal.aborted;
    await releaseAfterCommand(context, lock, end.type === 'ended' && end.stopped, nextSignal(signals));
    return exitCode(lost);
  });
}

/** Reports a failed release, which does not change the exit code. */
export async function releaseAfterCommand(
  context: Context,
  lock: LockHandle,
  isStopped: boolean,
  interrupted: Promise<NodeJS.Signals>,
): Promise<void> {
  const lost = lock.signal.aborted;
  // If CMD was terminated, the servers are probably unreachable. Wait for the release only until the lease expires,
  // so that the caller gets the exit code promptly.
  const timeoutMs = isStopped ? lock.remainingMs : null;
  await releaseLock(lock, interrupted, timeoutMs).catch((error: Error) => {
    // In these cases the exit code's message reports the lost lock.
    if (lost || isStopped) return;
    const isExpired = error instanceof LockLostError;
    const outcome = isExpired
      ? 'expired before it was released'
      : 'was not released and will expire with its lease';
    context.output.message(`The lock ${outcome}: ${error.message}`);
  });
}

/**
 * Releases the lock. During an outage this waits for --timeout, a further signal or `timeoutMs`, whichever comes first.
 * The release must be durable, because this process exits and cannot retry it.
 */
export function releaseLock(
  lock: LockHandle,
  interrupted: Promise<NodeJS.Signals>,
  timeoutMs: number | null = null,
): Promise<void> {
  const aborted = new Promise<never>((_resolve, reject) => {
    if (timeoutMs !== null) setTimeout(reject, timeoutMs).unref();
    void interrupted.then((signal) => {
      const exit = convertProcessSignalToExitCode(signal);
      const error = new CommandError(`Cannot release lock "${lock.name}": interrupted by ${signal}`, exit);
      setTimeout(() => reject(error), RELEASE_GRACE_MS).unref();
    });
  });
  return Promise.race([lock.release({ durable: true }), aborted]);
}
