/**
 * Holds a lock interactively or for a CMD: waits for the lock, shows its current holder, and finally releases it.
 *
 * Invariant: CMD runs only between the grant and the end of the lease. The lock is released only after CMD and the
 * processes that it left behind have exited.
 */

import { constants } from 'node:os';
import process from 'node:process';
import { LockLostError } from '../../core/base/errors.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { withClient } from '../client.ts';
import type { FollowingFolder } from '../folder/following-folder.ts';
import { notice } from '../io/report.ts';
import { lockLostError } from '../job/job-report.ts';
import type { Context } from '../parsing/command.ts';
import { CommandError, EXIT } from '../process/exit.ts';
import { watchParentPipe } from '../process/parent-pipe.ts';
import { Signals } from '../process/signals.ts';
import { untilAborted } from '../process/stop-signal.ts';
import { acquireLock, type HoldOptions, stoppedWaiting } from './acquire.ts';
import { holderName } from './holder-name.ts';
import { type Supervisor, supervise } from './supervisor.ts';

/**
 * How long the command still waits for a release after another signal has arrived. If the servers are responsive,
 * pressing Ctrl-C twice therefore still releases the lock.
 */
const RELEASE_GRACE_MS = 500;

export interface CommandOptions extends HoldOptions {
  /** If set, this folder is restored before CMD starts, and saved while it runs. */
  readonly folder?: FollowingFolder | undefined;
}

const startWaitMs = (options: HoldOptions): number | undefined =>
  options.waitMs ?? (options.waitsForCluster ? undefined : 0);

/** Holds the lock until a signal arrives (exit code 0) or the lock is lost (exit code 75). */
export async function holdUntilSignal(context: Context, options: HoldOptions): Promise<number> {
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
        while ((await holdOnce(context, client, options, signals)) === 'resigned');
        return EXIT.fine;
      },
      { endless: true, handlesSignals: true, name: holderName(context), startWait },
    );
  } finally {
    stopListening();
  }
}

/** Aborted when the holder becomes unhealthy, or the preferred node is ready to take over. */
function mustResign(client: Client, lock: LockHandle, { health, preference }: HoldOptions): AbortSignal {
  return AbortSignal.any([health?.failed ?? [], preference?.superseded(client, lock) ?? []].flat());
}

/** Acquires and holds the lock, and resolves to the reason for its release. */
async function holdOnce(
  context: Context,
  client: Client,
  options: HoldOptions,
  signals: Signals,
): Promise<'interrupted' | 'resigned'> {
  const lock = await acquireLock({ context, client, options, signals });
  const unregisterCleanup = context.onEnd(() => lock.release({ durable: true }));
  const interrupted = new Promise<'interrupted'>((done) => signals.setHandler(() => done('interrupted')));
  const lost = untilAborted(lock.signal).then(() => 'lost' as const);
  const resigned = untilAborted(mustResign(client, lock, options)).then(() => 'resigned' as const);
  const allowSuspend = ignoreSuspend(context, options.name);
  if (context.settings.switch('json')) {
    await context.output.json({ lock: options.name, token: lock.token });
  } else {
    await context.output.line(String(lock.token));
    if (context.output.errorIsTerminal) notice(context, 'Held until Ctrl-C.');
  }
  const end = await Promise.race([interrupted, lost, resigned]);
  allowSuspend();
  unregisterCleanup();
  if (end === 'lost') throw lockLostError(options.name, lock);
  if (end === 'resigned')
    return Promise.race([
      interrupted,
      lock.release().then(
        () => end,
        () => end,
      ),
    ]);
  await releaseLock(lock, signals);
  return end;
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
export function holdForCommand(context: Context, options: CommandOptions): Promise<number> {
  return supervise(context, { waitMs: startWaitMs(options) }, async (client, supervisor) => {
    for (;;) {
      const exit = await runOnce(context, client, options, supervisor);
      if (exit !== 'resigned') return exit;
      await supervisor.job.whenIdle();
      if (supervisor.isStopping) throw supervisor.interrupted.reason;
    }
  });
}

/** Acquires the lock, runs CMD and releases the lock. */
async function runOnce(
  context: Context,
  client: Client,
  options: CommandOptions,
  supervisor: Supervisor,
): Promise<number | 'resigned'> {
  const { signals, job } = supervisor;
  const lock = await acquireLock({ context, client, options, signals, user: job });
  const interrupt = new AbortController();
  signals.setHandler((signal) => interrupt.abort(stoppedWaiting(options.name, signal)));
  const term = options.folder && (await options.folder.announce(client, lock)(interrupt.signal));
  signals.setHandler((signal) => job.signal(signal));
  if (context.settings.switch('json')) await context.output.json({ lock: options.name, token: lock.token });
  const resign = mustResign(
    client,
    lock,
    term === undefined ? options : { ...options, preference: undefined },
  );
  const run = { graceMs: options.graceMs, signal: resign };
  const { end, exitCode, isSuperseded } = await (term?.run(supervisor, run, options.preference) ??
    supervisor.run(client, lock, run).then((result) => ({ ...result, isSuperseded: false })));
  const lost = lock.signal.aborted;
  const isStopped = end.type === 'ended' && end.stopped;
  // If CMD was terminated, the servers are probably unreachable. Wait for the release only until the lease expires,
  // so that the caller gets the exit code promptly.
  const timeoutMs = isStopped ? lock.remainingMs : null;
  await releaseLock(lock, signals, timeoutMs).catch((error: Error) => {
    // In these cases `exitCode` reports the lost lock below.
    if (lost || isStopped) return;
    const isExpired = error instanceof LockLostError;
    const outcome = isExpired
      ? 'expired before it was released'
      : 'was not released and will expire with its lease';
    context.output.message(`The lock ${outcome}: ${error.message}`);
  });
  return (resign.aborted || isSuperseded) && (isStopped || end.type === 'too-late')
    ? 'resigned'
    : exitCode(lost);
}

/**
 * Releases the lock. During an outage this waits for --timeout, a further signal or `timeoutMs`, whichever comes first.
 * The release must be durable, because this process exits and cannot retry it.
 */
function releaseLock(lock: LockHandle, signals: Signals, timeoutMs: number | null = null): Promise<void> {
  const aborted = new Promise<never>((_resolve, reject) => {
    if (timeoutMs !== null) setTimeout(reject, timeoutMs).unref();
    signals.setHandler((signal) => {
      const exit = EXIT.signalBase + constants.signals[signal];
      const error = new CommandError(`Cannot release lock "${lock.name}": interrupted by ${signal}`, exit);
      setTimeout(() => reject(error), RELEASE_GRACE_MS).unref();
    });
  });
  return Promise.race([lock.release({ durable: true }), aborted]);
}
