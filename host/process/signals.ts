/** Routes the signals that cancel a wait, release a lock or are forwarded to CMD to one replaceable handler. */

import process from 'node:process';

const FORWARDED_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'] as const;

/** The signals that end a service. Many services reload on SIGHUP. */
export const STOP_SIGNALS: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGINT', 'SIGQUIT'];

export class Signals {
  #unhandled: NodeJS.Signals | null = null;
  #handler = (signal: NodeJS.Signals): void => {
    this.#unhandled ??= signal;
  };

  setHandler(handler: (signal: NodeJS.Signals) => void): void {
    this.#handler = handler;
  }

  dispatch(signal: NodeJS.Signals): void {
    this.#handler(signal);
  }

  /** Dispatches the first signal that arrived before any handler was set, such as while the client was connecting. */
  dispatchUnhandled(): void {
    const signal = this.#unhandled;
    this.#unhandled = null;
    if (signal !== null) this.dispatch(signal);
  }

  /** Dispatches the signals that this process receives. Returns a function that stops listening. */
  listen(): () => void {
    const listeners = FORWARDED_SIGNALS.map((signal) => [signal, () => this.dispatch(signal)] as const);
    for (const [signal, listener] of listeners) process.on(signal, listener);
    return () => {
      for (const [signal, listener] of listeners) process.off(signal, listener);
    };
  }
}
