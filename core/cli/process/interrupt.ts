/**
 * Ends a command in order when a signal asks for it: first `cleanup` runs, then the signal takes its usual effect, so
 * that a shell learns what ended the command. A second signal does not wait for `cleanup`.
 */

import process from 'node:process';
import { isUnderNohup } from '../job/nohup.ts';

const ENDING = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export interface Interruptible {
  /** Whether a signal has come. The process is then about to end. */
  readonly isInterrupted: boolean;
  /** Gives the signals their usual effect back. */
  stop(): void;
}

export function onInterrupt(cleanup: () => Promise<void>): Interruptible {
  let isInterrupted = false;
  const listener = (signal: NodeJS.Signals): void => {
    if (signal === 'SIGHUP' && isUnderNohup(process.env)) return;
    const end = (): void => {
      // Others may listen as well, and would keep the signal from its usual effect.
      process.removeAllListeners(signal);
      process.kill(process.pid, signal);
    };
    if (isInterrupted) return end();
    isInterrupted = true;
    cleanup().then(end, end);
  };
  for (const signal of ENDING) process.on(signal, listener);
  return {
    get isInterrupted() {
      return isInterrupted;
    },
    stop() {
      for (const signal of ENDING) process.off(signal, listener);
    },
  };
}
