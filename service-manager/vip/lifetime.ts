/**
 * Keeps a virtual address alive for as long as its lock is held.
 *
 * Invariant: every lifetime that the kernel receives ends so early that the address is gone before the lease expires,
 * even if this process never runs again.
 */

import type { Clock } from '../../core/base/ports.ts';
import type { LockHandle } from '../../core/index.ts';

/**
 * How late Linux can remove an address. `check_lifetime` (net/ipv4/devinet.c) runs after any change of an address, and
 * then not for another second (ADDRCONF_TIMER_FUZZ_MAX). The timer wheel adds up to 80 ms to that second.
 */
export const KERNEL_DELAY_MS = 1_100;
/**
 * An undisturbed timer is late by up to 250 ms (ADDRCONF_TIMER_FUZZ) and an eighth of its length. Up to this lifetime,
 * that stays below KERNEL_DELAY_MS.
 */
const LIFETIME_SECONDS_MAX = 6;
/** The time that `ip` may take to pass a lifetime to the kernel. */
export const APPLY_MS = 100;
/** The last extension of a lease is due when this much of it is left. That allows for a timer that is 150 ms late. */
const LAST_EXTENSION_MS = KERNEL_DELAY_MS + APPLY_MS + 1_000 + 150;
/** Announcements repeat at growing intervals up to this one, for neighbours that have missed the earlier ones. */
const ANNOUNCE_INTERVAL_MS_MAX = 10_000;

export interface KernelAddress {
  /** Adds the address, or replaces its lifetime. 'retry' asks for a new lifetime, since time has passed. */
  extend(seconds: number): Promise<'retry' | undefined>;
  remove(): Promise<void>;
  announce(): void;
}

type Lease = Pick<LockHandle, 'remainingMs' | 'onRenewed'>;

/** The kernel counts in whole seconds. A result below 1 means that the lease is too short for an extension. */
function lifetimeSeconds(remainingMs: number): number {
  return Math.min(LIFETIME_SECONDS_MAX, Math.floor((remainingMs - KERNEL_DELAY_MS - APPLY_MS) / 1_000));
}

/** Extends the address until `end` is aborted or an extension fails. The address is gone when this settles. */
export async function keepAddress(
  address: KernelAddress,
  lease: Lease,
  end: AbortSignal,
  clock: Clock,
): Promise<void> {
  let wakeUp = Promise.withResolvers<void>();
  const wake = (): void => wakeUp.resolve();
  const unsubscribe = lease.onRenewed(wake);
  end.addEventListener('abort', wake);
  const startedAt = clock.now();
  let expiresAt = Number.NEGATIVE_INFINITY;
  let announceAt = Number.NEGATIVE_INFINITY;
  try {
    while (!end.aborted) {
      wakeUp = Promise.withResolvers();
      const seconds = lifetimeSeconds(lease.remainingMs);
      if (seconds >= 1) {
        if ((await address.extend(seconds)) === 'retry') continue;
        if (clock.now() >= Math.min(expiresAt, announceAt) && lease.remainingMs > 0) {
          address.announce();
          announceAt = clock.now() + Math.min(clock.now() - startedAt, ANNOUNCE_INTERVAL_MS_MAX);
        }
        expiresAt = clock.now() + seconds * 1_000;
      }
      // Rounding down wastes up to a second. If the renewal is late, one more extension uses that time.
      const delayMs = Math.min(lease.remainingMs - LAST_EXTENSION_MS, (LIFETIME_SECONDS_MAX * 1_000) / 2);
      const timer = delayMs > 0 ? clock.after(delayMs, wake) : null;
      await wakeUp.promise;
      timer?.cancel();
    }
  } finally {
    unsubscribe();
    end.removeEventListener('abort', wake);
    // The caller releases the lock next. If the removal fails, wait until the kernel has done it.
    await address.remove().catch(() => new Promise<void>((done) => clock.after(lease.remainingMs, done)));
  }
}
