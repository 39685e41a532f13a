/**
 * Shuts a command down gracefully on a signal: runs `cleanup`, then re-raises the signal so that the shell sees what
 * ended the command. A second signal does not wait for `cleanup`, unless `hurry` is there to cut it short.
 */

import process from 'node:process';
import { convertProcessSignalToExitCode } from 'node:util';
import { isUnderNohup } from './nohup.ts';

const TERMINATION_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export interface Interruptible {
  /** Whether a signal has arrived, in which case the process is about to exit. */
  readonly isInterrupted: boolean;
  /** Removes the signal handlers. */
  stop(): void;
}

export function onInterrupt(cleanup: () => Promise<void>, hurry?: () => void): Interruptible {
  let signalCount = 0;
  const listener = (signal: NodeJS.Signals): void => {
    if (signal === 'SIGHUP' && isUnderNohup(process.env)) return;
    const reraise = (): void => {
      // Any remaining listener would suppress the signal's default action.
      process.removeAllListeners(signal);
      process.kill(process.pid, signal);
      // The kernel applies no default action to process 1 of a container.
      if (process.pid === 1) process.exit(convertProcessSignalToExitCode(signal));
    };
    signalCount += 1;
    if (signalCount === 1) cleanup().then(reraise, reraise);
    else if (signalCount === 2 && hurry !== undefined) hurry();
    else reraise();
  };
  for (const signal of TERMINATION_SIGNALS) process.on(signal, listener);
  return {
    get isInterrupted() {
      return signalCount > 0;
    },
    stop() {
      for (const signal of TERMINATION_SIGNALS) process.off(signal, listener);
    },
  };
}
