/** Resolves host names to IP addresses. The rest of the program sends only to IP addresses. */

import { isIP } from 'node:net';
import { UnreachableError, UsageError } from '../base/errors.ts';
import { formatAddress, type HostPort, parseAddress } from '../transport/address.ts';
import type { Address } from '../transport/interface.ts';
import { keepAlive, type Resolver, systemResolver } from './host-lookup.ts';
import { clearTimeout, setTimeout } from './real-timers.ts';

/** Once one server has an address, the other names get this long, so that the servers normally keep their order. */
const LOOKUP_GRACE_MS = 250;

/**
 * Resolves `host:port`, or a host alone, which gets the default port. If a name has both kinds of addresses, IPv4 is
 * preferred, since a socket supports only one family.
 *
 * Throws UsageError if the string is not an address, and UnreachableError if the name cannot be resolved now. A retry
 * may succeed: a name such as `pi3.local` is known only while that machine is up.
 */
export async function resolveAddress(text: string): Promise<HostPort> {
  return (await keepAlive(resolveAll(parse(text), systemResolver)))[0] as HostPort;
}

function parse(text: string): HostPort {
  const parsed = typeof text === 'string' ? parseAddress(text) : null;
  if (parsed === null) {
    throw new UsageError(
      `Cannot use address "${text}": it is not host:port, or [IPv6]:port, with a port of at most 65535`,
    );
  }
  return parsed;
}

async function resolveAll(parsed: HostPort, resolver: Resolver): Promise<HostPort[]> {
  if (isIP(parsed.host) !== 0) return [parsed];
  try {
    return (await resolver(parsed.host)).map(({ address }) => ({ host: address, port: parsed.port }));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new UnreachableError(
      `Cannot resolve "${parsed.host}" (${code ?? String(error)}): give an IP address or fix the name`,
    );
  }
}

/**
 * The IP addresses of each server of a cluster. A name may have several, and a name such as `localhost` does not say on
 * which of them the server listens. Each address is listed only once.
 */
type Servers = (readonly Address[])[];

interface Seed {
  readonly name: HostPort;
  /** The addresses that the name had last. */
  addresses: readonly Address[];
  /** Why the latest lookup that has ended failed; null if it succeeded. */
  problem: string | null;
}

/** The servers that a client was given. */
export class ServerList {
  readonly #servers: readonly Seed[];
  readonly #resolver: Resolver;
  #onLateResult: () => void = () => {};

  constructor(servers: readonly string[], resolver: Resolver = systemResolver) {
    this.#resolver = resolver;
    this.#servers = servers.map((text) => {
      const name = parse(text);
      if (name.port === 0)
        throw new UsageError(`Cannot use address "${text}": no program can be reached at port 0`);
      const problem = `Cannot resolve "${name.host}" yet: continuing with the other servers`;
      return { name, addresses: [], problem };
    });
  }

  /**
   * Looks up all names. One that fails or is slow is skipped, and `warn` gets the reason, so a machine whose name
   * disappears while it is down does not keep the client from the other servers. If no name has ever resolved, the result
   * has the names themselves, because a program may boot before the machines that it names.
   */
  async resolve(warn: (problem: string) => void = () => {}): Promise<Servers> {
    let isLate = false;
    const lookups = this.#servers.map(async (server) => {
      const found = await resolveAll(server.name, this.#resolver).catch((error: Error) => {
        server.problem = error.message;
        throw error;
      });
      server.problem = null;
      server.addresses = found.map(formatAddress);
      if (isLate) this.#onLateResult();
    });
    await Promise.any(lookups).catch(() => {});
    await new Promise((resolve) => {
      const timer = setTimeout(resolve, LOOKUP_GRACE_MS);
      void Promise.allSettled(lookups).then(() => resolve(clearTimeout(timer)));
    });
    isLate = true;
    for (const problem of this.#problems()) warn(problem);
    return this.#current();
  }

  /** Returns a client's `lookUp` option. `select` chooses the addresses that the client can use. */
  lookUp<Selected>(select: (servers: Servers) => Selected) {
    const subscribe = (listener: (servers: Selected) => void): void => {
      this.#onLateResult = () => listener(select(this.#current()));
      this.#onLateResult();
    };
    return Object.assign(() => this.resolve().then(select), { subscribe, problems: () => this.#problems() });
  }

  #problems(): string[] {
    return [...new Set(this.#servers.flatMap(({ problem }) => problem ?? []))];
  }

  #current(): Servers {
    const hasAddress = this.#servers.some(({ addresses }) => addresses.length > 0);
    const seen = new Set<Address>();
    return this.#servers
      .map(({ name, addresses }) => {
        const all = new Set(hasAddress ? addresses : [formatAddress(name)]);
        const unseen = [...all.difference(seen)];
        for (const address of unseen) seen.add(address);
        return unseen;
      })
      .filter((addresses) => addresses.length > 0);
  }
}

/** Returns `host:port` for each given host. Each host in a list may name its own port. */
export function withPorts(hostOrHosts: string | readonly string[], port: number): string[] {
  const hosts = typeof hostOrHosts === 'string' ? [hostOrHosts] : hostOrHosts;
  if (!Array.isArray(hosts) || hosts.length === 0 || hosts.some((host) => typeof host !== 'string')) {
    throw new UsageError(`Cannot connect: the server's host is ${hostOrHosts}, not a name or an address`);
  }
  return hosts.map((host) => {
    const parsed =
      typeof hostOrHosts === 'string' || isIP(host) !== 0 ? { host, port } : parseAddress(host, port);
    return parsed === null ? host : formatAddress(parsed);
  });
}
