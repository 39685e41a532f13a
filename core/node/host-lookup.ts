/**
 * Looks up host names so that a lookup that hangs delays nothing else.
 *
 * Node calls getaddrinfo(3) in its thread pool, at most two calls at a time, and cannot cancel it. So the names of two
 * machines that are switched off block all other names, and even process.exit waits for them. The system's lookup
 * command has the same sources (hosts file, mDNS, DNS), and can be killed. Windows has no such command.
 */

import type { ChildProcess } from 'node:child_process';
import dns from 'node:dns';
import { isIP, type Socket } from 'node:net';
import process from 'node:process';
import { nodeClock } from './clock.ts';
import { findProgram } from './programs.ts';
import { clearInterval, setInterval } from './real-timers.ts';

export interface HostAddress {
  readonly address: string;
}

/** Returns the IP addresses of a host name, at least one, with IPv4 first. */
export type Resolver = (host: string) => Promise<readonly HostAddress[]>;

const COMMANDS: Partial<Record<NodeJS.Platform, readonly string[]>> = {
  linux: ['getent', 'ahosts'],
  darwin: ['dscacheutil', '-q', 'host', '-a', 'name'],
};
/** A line of getent begins with the address, and one of dscacheutil with a label. */
const ADDRESS_LINE = /^(?:ip(?:v6)?_address: )?(?:::ffff:(?=\d+\.))?(\S+)/gm;
/** The resolver's shortest timeout. A lookup that fails sooner has not timed out. */
const HUNG_AFTER_MS = 1_000;

const pendingByHost = new Map<string, Promise<readonly HostAddress[]>>();
const children = new Set<ChildProcess>();

/** The lookup does not keep the process alive; see `keepAlive`. Concurrent calls for one name share a lookup. */
export const systemResolver: Resolver = (host) => {
  const pending = pendingByHost.get(host) ?? lookUp(host).finally(() => pendingByHost.delete(host));
  pendingByHost.set(host, pending);
  return pending;
};

/** Keeps the process alive until a lookup that it needs has ended. */
export function keepAlive<T>(lookup: Promise<T>): Promise<T> {
  const timer = setInterval(() => {}, 60_000);
  return lookup.finally(() => clearInterval(timer));
}

async function lookUp(host: string): Promise<readonly HostAddress[]> {
  const startedAtMs = nodeClock.now();
  const output = await runCommand(host).catch(() => null);
  const words = Array.from((output ?? '').matchAll(ADDRESS_LINE), ([, word]) => word as string);
  let addresses = [...new Set(words)].filter((word) => isIP(word) !== 0).map((address) => ({ address }));
  if (addresses.length === 0) {
    if (output !== null && nodeClock.now() - startedAtMs >= HUNG_AFTER_MS)
      throw lookupError('EAI_AGAIN', host);
    // The commands give no reason for a failure, and getent omits an address family that only loopback has.
    addresses = await dns.promises.lookup(host, { all: true });
  }
  return addresses.sort((left, right) => isIP(left.address) - isIP(right.address));
}

function lookupError(code: string, host: string): Error {
  return Object.assign(new Error(`getaddrinfo ${code} ${host}`), { code });
}

/** Returns the command's output, or null if there is no command for this name. */
async function runCommand(host: string): Promise<string | null> {
  const [name, ...args] = COMMANDS[process.platform] ?? [];
  if (name === undefined || host === 'localhost' || !/^\w[\w.-]*$/.test(host)) return null;
  const program = findProgram(name) ?? findProgram(name, '/usr/bin');
  if (program === null) return null;
  // Imported lazily, so that commands with IP addresses start faster.
  const { spawn } = await import('node:child_process');
  return new Promise((resolve, reject) => {
    const child = spawn(program, [...args, host], { stdio: ['ignore', 'pipe', 'ignore'] }).on(
      'error',
      reject,
    );
    if (child.pid === undefined) return;
    if (children.size === 0) process.on('exit', killChildren);
    children.add(child);
    let output = '';
    child.unref();
    (child.stdout as Socket).unref().on('data', (part) => {
      output += part;
    });
    child.on('close', () => {
      children.delete(child);
      if (children.size === 0) process.off('exit', killChildren);
      resolve(output);
    });
  });
}

function killChildren(): void {
  for (const child of children) child.kill('SIGKILL');
}

/**
 * Makes all TCP connections of this process use `systemResolver`, since `fetch` has no option for that. Only the
 * bramble program calls this, never the library.
 */
export function useResolverForConnections(): void {
  const original = dns.lookup;
  const lookup = (
    host: string,
    options: dns.LookupOptions,
    callback: (...results: unknown[]) => void,
  ): void => {
    // A connection requests all addresses of both families, and tries them in turn.
    if (options?.all !== true || options.family || host === 'localhost' || isIP(host) !== 0)
      return original(host, options, callback);
    keepAlive(systemResolver(host)).then(
      (found) =>
        callback(
          null,
          found.map(({ address }) => ({ address, family: isIP(address) })),
        ),
      callback,
    );
  };
  Object.assign(dns, { lookup });
}
