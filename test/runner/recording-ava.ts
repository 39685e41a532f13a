// Replaces ava's `test` in files that share a process. It records their declarations, since ava wants all of them
// in one turn of the event loop and with unique titles.

import ava from 'ava';

export interface Declaration {
  /** For example `['serial']` for `test.serial(…)`. */
  readonly modifiers: readonly string[];
  readonly args: readonly unknown[];
}

/** The declarations since this array was last emptied. */
export const recorded: Declaration[] = [];

function recorder(modifiers: readonly string[]): unknown {
  return new Proxy(() => {}, {
    get: (_, name: string) =>
      name === 'macro' || name === 'meta' ? ava[name] : recorder([...modifiers, name]),
    apply: (_, __, args: unknown[]) => void recorded.push({ modifiers, args }),
  });
}

export default recorder([]);
