/** Tells which of the capabilities(7) this process has. */

import { readFileSync } from 'node:fs';

const NUMBERS = { CAP_KILL: 5n, CAP_NET_ADMIN: 12n } as const;

/** False on a system without /proc. */
export function hasCapability(name: keyof typeof NUMBERS): boolean {
  try {
    const effective = /^CapEff:\s*(\w+)/m.exec(readFileSync('/proc/self/status', 'latin1'))?.[1] ?? '0';
    return ((BigInt(`0x${effective}`) >> NUMBERS[name]) & 1n) === 1n;
  } catch {
    return false;
  }
}
