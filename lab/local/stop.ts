/** Stops a lab or a chaos run on a signal, when stdout is closed, or after a fatal error. */

import process from 'node:process';
import { convertProcessSignalToExitCode } from 'node:util';
import { EXIT } from '../../host/process/exit.ts';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export class Stop {
  readonly #controller = new AbortController();
  readonly #forceStop = new AbortController();
  #receivedSignal: NodeJS.Signals | null = null;
  #failure: string | null = null;
  #isStdoutClosed = false;
  readonly #onSignal = (signal: NodeJS.Signals): void => {
    // After a single Ctrl-C, the final check may still run.
    if (this.#receivedSignal !== null || signal !== 'SIGINT') this.#forceStop.abort();
    this.#receivedSignal ??= signal;
    this.#controller.abort();
  };

  /** Until `release` is called, signals abort `signal` instead of terminating the process. */
  constructor() {
    for (const signal of SIGNALS) process.on(signal, this.#onSignal);
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Aborts when shutdown must not wait any longer: on a second Ctrl-C, or on any other reason to stop. */
  get hurry(): AbortSignal {
    return this.#forceStop.signal;
  }

  /** The fatal error's message, or null. */
  get failure(): string | null {
    return this.#failure;
  }

  /** The exit code of a run that was stopped before it finished. */
  get exit(): number {
    if (this.#failure !== null) return EXIT.no;
    return this.#isStdoutClosed
      ? EXIT.unknown
      : convertProcessSignalToExitCode(this.#receivedSignal ?? 'SIGINT');
  }

  fail(message: string): void {
    this.#failure ??= message;
    this.#forceStop.abort();
    this.#controller.abort();
  }

  /** Call this when stdout is closed (`| head`), because nobody could read the verdict. */
  readonly onStdoutClosed = (): void => {
    this.#isStdoutClosed = true;
    this.#forceStop.abort();
    this.#controller.abort();
  };

  release(): void {
    for (const signal of SIGNALS) process.off(signal, this.#onSignal);
  }
}

/** Resolves when the signal aborts; keeps the process alive until then. */
export function untilAborted(signal: AbortSignal): Promise<void> {
  return new Promise((done) => {
    if (signal.aborted) return done();
    const keepAliveTimer = setInterval(() => {}, 60_000);
    signal.addEventListener('abort', () => {
      clearInterval(keepAliveTimer);
      done();
    });
  });
}
