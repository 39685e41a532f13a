/** Acquires a lock, waiting through outages for as long as the user allows, and shows the current holder meanwhile. */

import process from 'node:process';
import { convertProcessSignalToExitCode } from 'node:util';
import { CODES } from '../../core/base/codes.ts';
import { RefusedError } from '../../core/base/errors.ts';
import { isOutage, retry } from '../../core/client/request/retry.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { hasExplicitTimeout, outageReporter } from '../../host/connection/client.ts';
import { clientDisplayName } from '../../host/connection/holder-name.ts';
import type { Context } from '../../host/parsing/command.ts';
import { humanDuration } from '../../host/parsing/durations.ts';
import { CommandError } from '../../host/process/exit.ts';
import type { Signals } from '../../host/process/signals.ts';
import { inheritedTokens } from '../job/inherited-tokens.ts';

/** How often the terminal's progress line is updated. */
const PROGRESS_INTERVAL_MS = 1_000;

export interface HoldOptions {
  readonly name: string;
  readonly shared: boolean;
  readonly slots: number | null;
  readonly ttlMs: number | null;
  /** The time between TERM and KILL for CMD. The default is derived from the TTL. */
  readonly graceMs?: number | null;
  readonly waitMs: number | null;
  readonly try: boolean;
  /** Whether to outlast an outage at the start without --wait. Scripts rely on exit code 5 of `bramble lock`. */
  readonly waitsForCluster?: boolean;
  readonly conflictExit: number;
  /** The start of the progress line, such as `Waiting for lock "files"`. */
  readonly progressLabel: string;
}

interface AcquireRequest {
  readonly context: Context;
  readonly client: Client;
  readonly options: HoldOptions;
  /** The job that will use the lock; absent if this process uses it. */
  readonly user?: LockUser | undefined;
  readonly onQueued?: () => void;
}

export interface LockUser {
  /** Whether the job is suspended (Ctrl-Z). */
  readonly isSuspended: boolean;
  /** Resolves when the job resumes; throws if it has exited. */
  whenResumed(): Promise<void>;
}

/** Acquires the lock, unless a signal arrives first. */
export async function acquireLock(
  request: AcquireRequest & { readonly signals: Signals },
): Promise<LockHandle> {
  const { context, client, options, signals } = request;
  const interrupt = new AbortController();
  signals.setHandler((signal) => interrupt.abort(stoppedWaiting(options.name, signal)));
  signals.dispatchUnhandled();
  const progressLine = showWaiting(context, client, options);
  return requestLock(request, interrupt.signal).finally(progressLine.close);
}

/**
 * Throws with the conflict exit code if the lock is not acquired. A grant to a suspended job would block other clients
 * for nothing, so it is released, and the lock is requested again when the job resumes.
 */
export async function requestLock(request: AcquireRequest, signal: AbortSignal): Promise<LockHandle> {
  const { context, client, options, user } = request;
  const acquire = (waitMs: number | null): Promise<LockHandle> =>
    client.lock(options.name, {
      ...(options.slots === null ? { shared: options.shared } : { slots: options.slots }),
      ...(options.ttlMs === null ? {} : { ttlMs: options.ttlMs }),
      ...(waitMs === null ? {} : { waitMs }),
      try: options.try,
      signal,
      onQueued: () => {
        request.onQueued?.();
        // Warn of a likely deadlock: a script that holds the lock has called another script that requests it.
        const { environment } = context;
        const enclosing = [environment.BRAMBLE_LOCK, ...inheritedTokens(environment).map(({ lock }) => lock)];
        if (!enclosing.includes(options.name)) return;
        const advice = 'this deadlocks if the outer command waits for this one; acquire the lock only once';
        context.output.message(
          `Waiting for lock "${options.name}", which an enclosing bramble lock holds: ${advice}`,
        );
      },
    });
  for (;;) {
    signal.throwIfAborted();
    const lock = await acquireThroughOutages(request, acquire).catch((error: unknown) => {
      signal.throwIfAborted();
      throw isConflict(error) ? new CommandError(error.message, options.conflictExit) : error;
    });
    if (user?.isSuspended !== true) return lock;
    await lock.release().catch(() => {});
    await user.whenResumed();
  }
}

/**
 * Requests the lock, and retries after an outage while time remains.
 *
 * With --wait, retries continue until that time has passed. Without it they need `waitsForCluster`, and --timeout must
 * not be set. Once a server has accepted the request, the client itself waits through outages.
 *
 * The client cancels a failed request, so a retry is safe. An attempt during which this process or the job was
 * suspended (Ctrl-Z) did not get its full timeout, and is also retried.
 */
async function acquireThroughOutages(
  { context, options: { waitMs, waitsForCluster = false }, user }: AcquireRequest,
  acquire: (waitMs: number | null) => Promise<LockHandle>,
): Promise<LockHandle> {
  const startedAt = nodeClock.now();
  const retriesForever = waitsForCluster && !hasExplicitTimeout(context);
  let remainingMs = waitMs;
  const attempt = () => acquire(remainingMs);
  let wasSuspended = false;
  const onContinued = (): void => {
    wasSuspended = true;
  };
  process.on('SIGCONT', onContinued);
  try {
    return await retry(attempt, async (error, failures) => {
      // Node runs expired timers before signal handlers, so SIGCONT may not be delivered until the next iteration.
      await new Promise((resolve) => setImmediate(resolve));
      if (!isOutage(error)) throw error;
      if (user?.isSuspended === true) {
        await user.whenResumed();
        wasSuspended = true;
      }
      if (waitMs !== null) remainingMs = waitMs - (nodeClock.now() - startedAt);
      // A timer may fire a fraction of a millisecond early.
      const hasTime = remainingMs === null ? retriesForever || wasSuspended : remainingMs >= 1;
      if (!hasTime) throw error;
      wasSuspended = false;
      if (failures === 1) outageReporter(context)(error);
    });
  } finally {
    process.off('SIGCONT', onContinued);
  }
}

export function stoppedWaiting(name: string, signal: NodeJS.Signals): CommandError {
  return new CommandError(
    `Stopped waiting for lock "${name}": ${signal}`,
    convertProcessSignalToExitCode(signal),
  );
}

function isConflict(error: unknown): error is RefusedError {
  return (
    error instanceof RefusedError &&
    error.code === CODES.notHolder &&
    (error.reason === 'lock-is-held' || error.reason === 'wait-cancelled')
  );
}

/** Shows a progress line with the lock's holder, on a terminal only. */
export function showWaiting(
  context: Context,
  client: Client,
  options: HoldOptions,
): { readonly close: () => void } {
  const { output } = context;
  if (!output.errorIsTerminal) return { close: () => {} };
  const startedAt = nodeClock.now();
  let closed = false;
  let isQuerying = false;
  let holderText = '';
  const show = (): void => {
    if (closed) return;
    output.progress(
      `${options.progressLabel} for ${humanDuration(nodeClock.now() - startedAt)}${holderText}`,
    );
  };
  const timer = setInterval(() => {
    // Keep the elapsed time current even while no server responds.
    show();
    if (isQuerying) return;
    isQuerying = true;
    void describeHolders(client, options.name).then((text) => {
      isQuerying = false;
      holderText = text;
      show();
    });
  }, PROGRESS_INTERVAL_MS);
  return {
    close() {
      closed = true;
      clearInterval(timer);
      output.progress('');
    },
  };
}

async function describeHolders(client: Client, name: string): Promise<string> {
  try {
    const lock = (await client.locks.list()).find((info) => info.lock === name);
    if (lock === undefined) return '';
    const holders = lock.grants.map((grant) => `${clientDisplayName(grant)} (token ${grant.token})`);
    const otherWaiters = lock.waiters.length - 1;
    return `: held by ${holders.join(', ')}${otherWaiters > 0 ? `, ${otherWaiters} more waiting` : ''}`;
  } catch {
    // Omit the holder. If no server responds, the acquire request reports that.
    return '';
  }
}
