/** Acquires a lock, waiting through outages for as long as the user allows, and shows the current holder meanwhile. */

import { once } from 'node:events';
import { constants } from 'node:os';
import process from 'node:process';
import { CODES } from '../../core/base/codes.ts';
import { RefusedError } from '../../core/base/errors.ts';
import { isOutage, retry } from '../../core/client/request/retry.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { hasExplicitTimeout, outageReporter } from '../client.ts';
import type { Health } from '../health/health.ts';
import type { Context } from '../parsing/command.ts';
import { humanDuration } from '../parsing/durations.ts';
import { CommandError, EXIT } from '../process/exit.ts';
import type { Signals } from '../process/signals.ts';
import { enclosingLocks } from './fence.ts';
import { clientDisplayName } from './holder-name.ts';
import type { Preference } from './preference.ts';

/** How often the terminal's progress line is updated. */
const PROGRESS_INTERVAL_MS = 1_000;

/** Even the shortest --wait leaves time to read whether a folder is saved. */
const FOLDER_WAIT_MS_MIN = 2_000;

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
  /** If set, the lock is requested and held only while the node is healthy. */
  readonly health?: Health | undefined;
  /** If set, the lock returns to the preferred node. */
  readonly preference?: Preference | undefined;
  /** If set, the lock is requested only once this node could take the folder over. */
  readonly folder?: { whenReady(client: Client, signal: AbortSignal): Promise<void> } | undefined;
  /** Called after the grant, before CMD starts or the token is printed. */
  readonly onAcquired?: (client: Client, lock: LockHandle) => Promise<void>;
}

interface AcquireRequest {
  readonly context: Context;
  readonly client: Client;
  readonly options: HoldOptions;
  readonly signals: Signals;
  /** The job that will use the lock; absent if this process uses it. */
  readonly user?: LockUser;
}

export interface LockUser {
  /** Whether the job is suspended (Ctrl-Z). */
  readonly isSuspended: boolean;
  /** Resolves when the job resumes; throws if it has exited. */
  whenResumed(): Promise<void>;
}

/**
 * Acquires the lock. A grant to a suspended job would block other clients for nothing, so it is released, and the lock
 * is requested again when the job resumes.
 */
export async function acquireLock(request: AcquireRequest): Promise<LockHandle> {
  for (;;) {
    const lock = await acquireOnce(request);
    if (request.user?.isSuspended !== true) return lock;
    await lock.release().catch(() => {});
    await request.user.whenResumed();
  }
}

/** Makes one attempt, as configured by `options`. Throws with the conflict exit code if the lock is not acquired. */
async function acquireOnce(request: AcquireRequest): Promise<LockHandle> {
  const { context, client, options, signals } = request;
  const interrupt = new AbortController();
  let interruptedBy: NodeJS.Signals | null = null;
  signals.setHandler((signal) => {
    interruptedBy = signal;
    interrupt.abort();
  });
  signals.dispatchUnhandled();
  const progressLine = showWaiting(context, client, options);
  try {
    interrupt.signal.throwIfAborted();
    const acquire: Acquire = (waitMs, signal) =>
      client.lock(options.name, {
        ...(options.slots === null ? { shared: options.shared } : { slots: options.slots }),
        ...(options.ttlMs === null ? {} : { ttlMs: options.ttlMs }),
        ...(waitMs === null ? {} : { waitMs }),
        try: options.try,
        signal,
        onQueued: () => {
          // Warn of a likely deadlock: a script that holds the lock has called another script that requests it.
          if (!enclosingLocks(context.environment).has(options.name)) return;
          const advice = 'this deadlocks if the outer command waits for this one; acquire the lock only once';
          context.output.message(
            `Waiting for lock "${options.name}", which an enclosing bramble lock holds: ${advice}`,
          );
        },
      });
    const ready = await waitForFolder(request, interrupt.signal);
    const lock = await acquireWhileHealthy(ready, interrupt.signal, withPreference(request, acquire));
    if (options.onAcquired !== undefined) {
      await Promise.race([options.onAcquired(client, lock), once(interrupt.signal, 'abort')]);
      interrupt.signal.throwIfAborted();
    }
    return lock;
  } catch (error) {
    if (interruptedBy !== null) throw stoppedWaiting(options.name, interruptedBy);
    if (isConflict(error)) throw new CommandError(error.message, options.conflictExit);
    throw error;
  } finally {
    progressLine.close();
  }
}

type Acquire = (waitMs: number | null, signal: AbortSignal) => Promise<LockHandle>;

/** Resolves to the request with what is left of its --wait. */
async function waitForFolder(request: AcquireRequest, interrupt: AbortSignal): Promise<AcquireRequest> {
  const { folder, waitMs, name, conflictExit } = request.options;
  if (folder === undefined) return request;
  const startedAt = nodeClock.now();
  const timeout =
    waitMs === null ? [] : [AbortSignal.timeout(Math.ceil(Math.max(waitMs, FOLDER_WAIT_MS_MIN)))];
  const signal = AbortSignal.any([interrupt, ...timeout]);
  await folder.whenReady(request.client, signal);
  if (signal.aborted)
    throw new CommandError(
      `Cannot acquire lock "${name}": found no first files for its folder`,
      conflictExit,
    );
  const leftMs = waitMs && Math.max(1, waitMs - (nodeClock.now() - startedAt));
  return { ...request, options: { ...request.options, waitMs: leftMs } };
}

/** A standby that rejoins the queue behind the preferred node keeps its deadline. */
function withPreference({ client, options: { preference } }: AcquireRequest, acquire: Acquire): Acquire {
  if (preference === undefined) return acquire;
  return (waitMs, signal) => {
    const startedAt = nodeClock.now();
    const leftMs = () => waitMs && Math.max(1, waitMs - (nodeClock.now() - startedAt));
    return preference.acquire(client, (attempt) => acquire(leftMs(), attempt), signal);
  };
}

/** Leaves the lock's queue while the node is unhealthy. That time counts towards --wait. */
async function acquireWhileHealthy(
  request: AcquireRequest,
  interrupt: AbortSignal,
  acquire: Acquire,
): Promise<LockHandle> {
  const { health, waitMs, name, conflictExit } = request.options;
  if (health === undefined) return acquireThroughOutages(request, (leftMs) => acquire(leftMs, interrupt));
  const startedAt = nodeClock.now();
  const timeout = new AbortController();
  const timer = waitMs === null ? null : nodeClock.after(waitMs, () => timeout.abort());
  try {
    for (;;) {
      await health.whenHealthy(AbortSignal.any([interrupt, timeout.signal]));
      const signal = AbortSignal.any([interrupt, health.failed]);
      if (signal.aborted)
        throw new CommandError(`Cannot acquire lock "${name}": this node is unhealthy`, conflictExit);
      const options = {
        ...request.options,
        waitMs: waitMs && Math.max(1, waitMs - (nodeClock.now() - startedAt)),
      };
      try {
        return await acquireThroughOutages({ ...request, options }, (leftMs) => acquire(leftMs, signal));
      } catch (error) {
        if (!signal.aborted) throw error;
      }
    }
  } finally {
    timer?.cancel();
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
    EXIT.signalBase + constants.signals[signal],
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
function showWaiting(context: Context, client: Client, options: HoldOptions): { readonly close: () => void } {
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
