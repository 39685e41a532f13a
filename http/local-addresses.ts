/** Recognizes the addresses of this machine. */

import { networkInterfaces } from 'node:os';

/** `host` is a socket's address, or the host of a URL. */
export function isLocalAddress(host: string): boolean {
  const address = host.replace(/^\[|\]$|^::ffff:/g, '');
  if (/^(localhost|::1|127(\.\d+){3})$/.test(address)) return true;
  try {
    return Object.values(networkInterfaces()).some((list) => list?.some((item) => item.address === address));
  } catch {
    // A sandbox may forbid the netlink socket that lists the interfaces.
    return false;
  }
}
