/** The signals that end a wait or a hold, or that are meant for CMD. `take` sets the function that gets them. */

import process from 'node:process';

export const FORWARDED = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'] as const;

export class Signals {
  #take: (signal: NodeJS.Signals) => void = () => {};

  take(take: (signal: NodeJS.Signals) => void): void {
    this.#take = take;
  }

  give(signal: NodeJS.Signals): void {
    this.#take(signal);
  }

  /** Passes on the signals that this process gets. Returns a function that stops it. */
  listen(): () => void {
    const listeners = FORWARDED.map((signal) => [signal, () => this.give(signal)] as const);
    for (const [signal, listener] of listeners) process.on(signal, listener);
    return () => {
      for (const [signal, listener] of listeners) process.off(signal, listener);
    };
  }
}
