/** Finds the smallest MTU of this machine's network interfaces. */

import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';

/**
 * Returns the smallest MTU of all external interfaces, or null if the system does not report it (only Linux does). The
 * system would fragment a larger packet as it enters a tunnel, so a path MTU probe would succeed although the path does
 * not carry that size.
 */
export function packetBytesMax(
  interfaces: ReturnType<typeof networkInterfaces> = networkInterfaces(),
  folder = '/sys/class/net',
): number | null {
  const sizes = Object.entries(interfaces)
    .filter(([, addresses]) => addresses?.some(({ internal }) => !internal))
    .flatMap(([name]) => {
      try {
        return [Number(readFileSync(`${folder}/${name}/mtu`, 'utf8'))];
      } catch {
        return [];
      }
    });
  return sizes.length === 0 ? null : Math.min(...sizes);
}

const VALID_MS = 2_000;

/** Each new path calls the result, because a program that starts at boot gets its interfaces later. */
export function currentPacketBytesMax(
  read: () => number | null = packetBytesMax,
  now = () => performance.now(),
): () => number | null {
  let latest: { readonly size: number | null; readonly at: number } | null = null;
  return () => {
    try {
      if (latest === null || now() - latest.at >= VALID_MS) latest = { size: read(), at: now() };
    } catch {
      // The process may be out of file descriptors.
    }
    return latest?.size ?? null;
  };
}
