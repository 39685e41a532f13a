/**
 * Real server processes on loopback: their names, addresses and command lines, and how they stop. The lab, the benchmark
 * and the tests all start their clusters from this, and differ in how they supervise the processes.
 */

import type { ChildProcess } from 'node:child_process';
import { join } from 'node:path';

export interface LocalServer {
  readonly id: string;
  /** The advertised address. */
  readonly address: string;
  /** The listen address. It differs from `address` only if the server is behind a relay. */
  readonly listen: string;
  readonly dataDir: string;
}

export function localServer(folder: string, id: string, port: number): LocalServer {
  const address = `127.0.0.1:${port}`;
  return { id, address, listen: address, dataDir: join(folder, id) };
}

/** The servers n1, n2 and so on, one for each port. */
export function localServers(folder: string, ports: readonly number[]): LocalServer[] {
  return ports.map((port, index) => localServer(folder, `n${index + 1}`, port));
}

/** The arguments of `bramble` that start a server, without its key. `peers` is empty for a server that joins. */
export function serverArguments(
  { id, address, listen, dataDir }: LocalServer,
  peers: readonly LocalServer[],
): string[] {
  return [
    ...['server', '--node', id, '--listen', listen, '--data', dataDir],
    ...(address === listen ? [] : ['--advertise', address]),
    ...(peers.length === 0 ? [] : ['--peers', peers.map((peer) => `${peer.id}=${peer.address}`).join(',')]),
  ];
}

/**
 * Signals a process, even a paused one, and waits until it has exited. It is killed after `graceMs`. Pass null as
 * `signal` if its shutdown is already in progress.
 */
export async function stopProcess(
  child: ChildProcess,
  signal: NodeJS.Signals | null,
  graceMs = 5_000,
): Promise<void> {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  const exited = new Promise((resolve) => child.on('exit', resolve));
  if (signal !== null) child.kill(signal);
  child.kill('SIGCONT');
  const timer = setTimeout(() => child.kill('SIGKILL'), graceMs);
  await exited;
  clearTimeout(timer);
}
