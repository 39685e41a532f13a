/** Routes the signals that cancel a wait, release a lock or are forwarded to CMD to one replaceable handler. */

import process from 'node:process';

export const FORWARDED_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'] as const;

export class Signals {
  #handler: (signal: NodeJS.Signals) => void = () => {};

  setHandler(handler: (signal: NodeJS.Signals) => void): void {
    this.#handler = handler;
  }

  dispatch(signal: NodeJS.Signals): void {
    this.#handler(signal);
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
