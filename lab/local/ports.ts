/** Chooses the ports of the lab's nodes. A server's UDP port and its agent's TCP port have the same number. */

import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

export const PORT_DEFAULT = 7_710;
/** The size of the port range that is searched. */
const PORT_RANGE_SIZE = 500;
const HOST = '127.0.0.1';
const FILE_NAME = 'ports.json';
/** How long the processes of a killed lab may take to exit. */
const EXIT_TIMEOUT_MS = 10_000;
const POLL_INTERVAL_MS = 200;

/**
 * Returns the ports of the cluster in a lab's directory, or null if it has none yet. They are part of the cluster's
 * membership.
 */
export function loadPorts(directory: string): readonly number[] | null {
  const file = join(directory, FILE_NAME);
  return existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as number[]) : null;
}

export function savePorts(directory: string, ports: readonly number[]): void {
  writeFileSync(join(directory, FILE_NAME), `${JSON.stringify(ports)}\n`);
}

/**
 * Finds up to `count` currently free ports, starting at `first`. Another program may take one before the caller binds
 * it, in which case the caller retries with higher ports.
 */
export async function freePorts(first: number, count: number): Promise<number[]> {
  const ports: number[] = [];
  const end = Math.min(first + PORT_RANGE_SIZE, 65_536);
  for (let port = first; port < end && ports.length < count; port++) {
    if (await isFree(port)) ports.push(port);
  }
  return ports;
}

/** Finds free ports at a random place below the ephemeral range, so that they are still free when a server restarts. */
export function randomFreePorts(count: number): Promise<number[]> {
  return freePorts(randomInt(20_000, 32_000), count);
}

/** Waits until these ports are free. Resolves to false if another program keeps one of them. */
export async function untilFree(ports: readonly number[]): Promise<boolean> {
  for (let waitedMs = 0; waitedMs < EXIT_TIMEOUT_MS; waitedMs += POLL_INTERVAL_MS) {
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return true;
    await sleep(POLL_INTERVAL_MS);
  }
  return false;
}

export async function isFree(port: number): Promise<boolean> {
  return (await isFreeForUdp(port)) && (await isFreeForTcp(port));
}

function isFreeForUdp(port: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const socket = createSocket('udp4');
    socket.once('error', (error) => {
      socket.close();
      settle(error, resolve, reject);
    });
    socket.bind(port, HOST, () => socket.close(() => resolve(true)));
  });
}

function isFreeForTcp(port: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', (error) => settle(error, resolve, reject));
    server.listen(port, HOST, () => server.close(() => resolve(true)));
  });
}

function settle(
  error: NodeJS.ErrnoException,
  resolve: (free: boolean) => void,
  reject: (error: Error) => void,
): void {
  if (error.code === 'EADDRINUSE' || error.code === 'EACCES') resolve(false);
  else reject(error);
}
