/**
 * The runtime's own timers and clock. A test's fake timers (Jest, Vitest, Sinon, node:test) must not reach the client:
 * it would stop retransmitting and renewing, and its timers would be lost when the test restores the real ones.
 *
 * These are read once, when the library is loaded, and from `node:timers`, which Jest leaves alone.
 */

import process from 'node:process';
import timers from 'node:timers';

/** The fakes of Jest, Vitest and Sinon may be installed already. Each has a `clock` that keeps the original. */
function real<Owner, Name extends keyof Owner & string>(owner: Owner, name: Name): Owner[Name] {
  const { clock } = owner[name] as { readonly clock?: Readonly<Record<string, Owner[Name]>> };
  return clock?.[`_${name}`] ?? owner[name];
}

export const setTimeout = real(timers, 'setTimeout');
export const clearTimeout = real(timers, 'clearTimeout');
export const setInterval = real(timers, 'setInterval');
export const clearInterval = real(timers, 'clearInterval');
export const setImmediate = real(timers, 'setImmediate');
export const hrtime = real(process, 'hrtime');
