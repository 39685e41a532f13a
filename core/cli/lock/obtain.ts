/**
 * Waits for a lock: as long as the user wants, even through outages. Meanwhile it shows who holds the lock.
 */

import { constants } from 'node:os';
import process from 'node:process';
import { CODES } from '../../base/codes.ts';
import { RefusedError, UnknownOutcomeError, UnreachableError } from '../../base/errors.ts';
import type { Client, LockHandle } from '../../index.ts';
import { stillTrying } from '../client.ts';
import type { Context } from '../parsing/command.ts';
import { humanDuration } from '../parsing/durations.ts';
import { CommandError, EXIT } from '../process/exit.ts';
import type { Signals } from '../process/signals.ts';
import { locksAround } from './fence.ts';
import { clientShown } from './holder-name.ts';

/** How often the waiting line on the terminal is updated. */
const WAITING_LINE_MS = 1_000;

export interface HoldOptions {
  readonly name: string;
  readonly shared: boolean;
  readonly slots: number | null;
  readonly ttlMs: number | null;
  readonly waitMs: number | null;
  readonly try: boolean;
  readonly conflictExit: number;
  /** How the waiting line begins, such as `Waiting for lock "files"`. */
  readonly waiting: string;
}

interface Asking {
  readonly context: Context;
  readonly client: Client;
  readonly options: HoldOptions;
  readonly signals: Signals;
  /** The job that will use the lock; absent if this process uses it. */
  readonly user?: LockUser;
}

export interface LockUser {
  /** Whether it is stopped (Ctrl-Z). */
  readonly isStopped: boolean;
  /** Resolves when it runs again; throws if it has ended. */
  awake(): Promise<void>;
}

/**
 * Waits for the lock. If the lock comes while its user is stopped, other clients would wait for nothing. So the lock is
 * released, and requested again when the user runs.
 */
export async function obtain(how: Asking): Promise<LockHandle> {
  for (;;) {
    const lock = await obtainOnce(how);
    if (how.user?.isStopped !== true) return lock;
    await lock.release().catch(() => {});
    await how.user.awake();
  }
}

/** Waits for the lock as the options say. If it is not obtained, throws with the exit code for a conflict. */
async function obtainOnce(how: Asking): Promise<LockHandle> {
  const { context, client, options, signals } = how;
  const interrupt = new AbortController();
  let interruptedBy: NodeJS.Signals | null = null;
  signals.take((signal) => {
    interruptedBy = signal;
    interrupt.abort();
  });
  const line = showWaiting(context, client, options);
  try {
    return await throughOutages(how, (waitMs) =>
      client.lock(options.name, {
        ...(options.slots === null ? { shared: options.shared } : { slots: options.slots }),
        ...(options.ttlMs === null ? {} : { ttlMs: options.ttlMs }),
        ...(waitMs === null ? {} : { waitMs }),
        try: options.try,
        signal: interrupt.signal,
        onQueued: () => {
          // For example, a script that holds the lock calls another script that takes it as well. Both would wait for
          // ever, so the user is told.
          if (!locksAround(context.environment).has(options.name)) return;
          const advice = 'if that waits for this, neither ends; take the lock once';
          context.output.message(
            `This runs in a command of lock "${options.name}", and waits for it: ${advice}`,
          );
        },
      }),
    );
  } catch (error) {
    if (interruptedBy !== null) {
      const exit = EXIT.signalBase + constants.signals[interruptedBy];
      throw new CommandError(`Stopped waiting for lock "${options.name}": ${interruptedBy}`, exit);
    }
    if (isConflict(error)) throw new CommandError(error.message, options.conflictExit);
    throw error;
  } finally {
    line.close();
  }
}

/**
 * Requests the lock, and requests it again after an outage if there is time left.
 *
 * With --wait, an outage does not end the wait before its time is over. Without --wait, the command fails if no server
 * has taken the request within --timeout. Once a server has taken it, the client itself waits through outages.
 *
 * The client takes a failed request back, so a second request is safe. If this process or the job was stopped meanwhile
 * (Ctrl-Z), it did not have its full time, so it may try again as well.
 */
async function throughOutages(
  { context, options: { waitMs }, user }: Asking,
  acquire: (waitMs: number | null) => Promise<LockHandle>,
): Promise<LockHandle> {
  const startedAt = performance.now();
  let isTold = false;
  let wasStopped = false;
  const onContinued = (): void => {
    wasStopped = true;
  };
  process.on('SIGCONT', onContinued);
  try {
    for (let leftMs = waitMs; ; ) {
      try {
        return await acquire(leftMs);
      } catch (error) {
        // Node handles timers that ran out before it handles signals, so a SIGCONT may only come in the next turn.
        await new Promise((resolve) => setImmediate(resolve));
        const isOutage = error instanceof UnreachableError || error instanceof UnknownOutcomeError;
        if (isOutage && user?.isStopped === true) {
          await user.awake();
          wasStopped = true;
        }
        if (waitMs !== null) leftMs = waitMs - (performance.now() - startedAt);
        // A timer may be early by a part of a millisecond.
        const hasTime = leftMs === null ? wasStopped : leftMs >= 1;
        if (!isOutage || !hasTime) throw error;
        wasStopped = false;
        if (!isTold) context.output.message(stillTrying(error));
        isTold = true;
      }
    }
  } finally {
    process.off('SIGCONT', onContinued);
  }
}

function isConflict(error: unknown): error is RefusedError {
  return (
    error instanceof RefusedError &&
    error.code === CODES.notHolder &&
    (error.reason === 'lock-is-held' || error.reason === 'wait-cancelled')
  );
}

/** Shows a line on a terminal that says which session holds the lock. Shows nothing in a pipe. */
function showWaiting(context: Context, client: Client, options: HoldOptions): { readonly close: () => void } {
  const { output } = context;
  if (!output.errorIsTerminal) return { close: () => {} };
  const startedAt = performance.now();
  let closed = false;
  let asking = false;
  let who = '';
  const show = (): void => {
    if (closed) return;
    output.progress(`${options.waiting} for ${humanDuration(performance.now() - startedAt)}${who}`);
  };
  const timer = setInterval(() => {
    // The line also counts the seconds while no server answers.
    show();
    if (asking) return;
    asking = true;
    void describe(client, options.name).then((now) => {
      asking = false;
      who = now;
      show();
    });
  }, WAITING_LINE_MS);
  return {
    close() {
      closed = true;
      clearInterval(timer);
      output.progress('');
    },
  };
}

async function describe(client: Client, name: string): Promise<string> {
  try {
    const lock = (await client.locks.list()).find((each) => each.lock === name);
    if (lock === undefined) return '';
    const holders = lock.grants.map((grant) => `${clientShown(grant)} (token ${grant.token})`);
    const others = lock.waiters.length - 1;
    return `: held by ${holders.join(', ')}${others > 0 ? `, ${others} more waiting` : ''}`;
  } catch {
    // The line does without the holder. If no server answers, the request for the lock reports it.
    return '';
  }
}
