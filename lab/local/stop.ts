/** Ends a lab or a run of chaos: on a signal, when stdout is closed, or when something cannot go on. */

import { constants } from 'node:os';
import process from 'node:process';
import { EXIT } from '../../core/cli/index.ts';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export class Stop {
  readonly #controller = new AbortController();
  readonly #hurry = new AbortController();
  #by: NodeJS.Signals | null = null;
  #failure: string | null = null;
  #unread = false;
  readonly #onSignal = (signal: NodeJS.Signals): void => {
    // A person who presses Ctrl-C once may wait for a last word.
    if (this.#by !== null || signal !== 'SIGINT') this.#hurry.abort();
    this.#by ??= signal;
    this.#controller.abort();
  };

  /** From now on, signals do not end the process. They abort `signal` instead, until `release`. */
  constructor() {
    for (const signal of SIGNALS) process.on(signal, this.#onSignal);
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Aborts when nothing more may be waited for: at a second Ctrl-C, and at everything else that ends the work. */
  get hurry(): AbortSignal {
    return this.#hurry.signal;
  }

  /** What could not go on, in words; null if nothing failed. */
  get failure(): string | null {
    return this.#failure;
  }

  /** The exit code, for work that should have come to an end by itself. */
  get exit(): number {
    if (this.#failure !== null) return EXIT.no;
    return this.#unread ? EXIT.unknown : EXIT.signalBase + constants.signals[this.#by ?? 'SIGINT'];
  }

  fail(what: string): void {
    this.#failure ??= what;
    this.#hurry.abort();
    this.#controller.abort();
  }

  /** Call this when stdout is closed (`| head`): no reader would learn the verdict. */
  readonly unread = (): void => {
    this.#unread = true;
    this.#hurry.abort();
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
    const alive = setInterval(() => {}, 60_000);
    signal.addEventListener('abort', () => {
      clearInterval(alive);
      done();
    });
  });
}
