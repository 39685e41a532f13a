/**
 * Finds the cluster's servers when their addresses have changed. It sends each candidate an ordinary status request, so
 * only a server with the cluster's key responds.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { UnreachableError } from '../../core/base/errors.ts';
import { connect } from '../../core/index.ts';
import type { ServerStatus } from '../../core/wire/client-messages.ts';

export interface Found {
  readonly address: string;
  readonly status: ServerStatus;
}

/** A larger subnet is searched only near this node, since the kernel's ARP table holds 1,024 entries by default. */
const PREFIX_MIN = 22;
/** Datagrams that wait for an ARP reply fill their socket's buffer, so each socket gets only a few addresses. */
const ADDRESSES_PER_CLIENT = 16;
const ADDRESSES_AT_ONCE = 256;
/** The idle time between the starts of two clients. */
const IDLE_MS = 20;
/** Less than the second after which a client starts to diagnose an unresponsive address. */
export const SEARCH_TIMEOUT_MS = 900;

/** The host addresses in the subnet of an IPv4 address. */
export function subnetHosts(address: string, prefix: number): string[] {
  const size = 2 ** (32 - Math.max(prefix, PREFIX_MIN));
  const number = address.split('.').reduce((sum, part) => sum * 256 + Number(part), 0);
  const first = number - (number % size);
  const all = Array.from({ length: size }, (_, offset) =>
    [24, 16, 8, 0].map((shift) => ((first + offset) >>> shift) & 255).join('.'),
  );
  return prefix >= PREFIX_MIN && size > 2 ? all.slice(1, -1) : all;
}

/** Returns the servers at `addresses` that respond within `timeoutMs`. */
export async function findServers(
  addresses: Iterable<string>,
  key: string,
  timeoutMs: number,
): Promise<Found[]> {
  const found: Found[] = [];
  for (const round of chunks([...new Set(addresses)], ADDRESSES_AT_ONCE)) {
    let turn = Promise.resolve();
    const queries = chunks(round, ADDRESSES_PER_CLIENT).map((servers, index) => {
      if (index > 0) turn = turn.then(waitForIdleTime);
      return turn.then(() => query(servers, key, timeoutMs));
    });
    found.push(...(await Promise.all(queries)).flat());
  }
  return found;
}

/** A slow board that started all handshakes at once would reach the timeout before it read the first response. */
async function waitForIdleTime(): Promise<void> {
  const start = performance.eventLoopUtilization();
  while (performance.eventLoopUtilization(start).idle < IDLE_MS) await sleep(IDLE_MS / 4);
}

function chunks(items: readonly string[], size: number): string[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, at) =>
    items.slice(at * size, (at + 1) * size),
  );
}

async function query(servers: readonly string[], key: string, timeoutMs: number): Promise<Found[]> {
  const client = await connect({ servers, key, timeoutMs });
  try {
    const views = (await client.status()).servers;
    return views.flatMap(({ address, status }) => (status === null ? [] : [{ address, status }]));
  } catch (error) {
    if (error instanceof UnreachableError) return [];
    throw error;
  } finally {
    await client.close();
  }
}
