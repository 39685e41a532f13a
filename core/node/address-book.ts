/**
 * A DNS cache for a server whose flags list its peers by host name.
 *
 * The server sends to a name only while that peer is unresponsive at every address that the cluster knows. During that
 * time the name is resolved every few seconds, because a restarted container or machine may have a new address.
 */

import type { Clock, Logger } from '../base/ports.ts';
import { formatAddress, isNumeric, parseAddress } from '../transport/address.ts';
import type { Address, DatagramSocket } from '../transport/interface.ts';
import { type Resolver, systemResolver } from './host-lookup.ts';

const LOOKUP_INTERVAL_MS = 2_000;

interface Entry {
  /** An IP address and port. Null while the name cannot be resolved. */
  address: Address | null;
  lookedUpAt: number;
  isUnresolved: boolean;
}

export interface AddressBookOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** True if the sending socket is IPv6-only, false if it is IPv4-only. */
  readonly isIPv6: boolean;
  readonly find?: Resolver;
}

export class AddressBook {
  readonly #options: AddressBookOptions;
  /** By host name. The size is bounded by the number of servers in the flags. */
  readonly #entries = new Map<string, Entry>();

  constructor(options: AddressBookOptions) {
    this.#options = options;
  }

  #entry(name: string): Entry {
    const existing = this.#entries.get(name);
    if (existing !== undefined) return existing;
    const entry = { address: null, lookedUpAt: Number.NEGATIVE_INFINITY, isUnresolved: false };
    this.#entries.set(name, entry);
    return entry;
  }

  /** Returns the last IP address and port found for `host:port`, or null if there is none yet. */
  cached(name: string): Address | null {
    return isNumeric(name) ? name : this.#entry(name).address;
  }

  /** Like `cached`, but also starts a lookup if one is due. */
  at(name: string): Address | null {
    if (isNumeric(name)) return name;
    void this.refresh(name, LOOKUP_INTERVAL_MS);
    return this.cached(name);
  }

  /** Looks a name up if its address is older than `ageMsMax`. A name without an address is retried sooner. */
  async refresh(name: string, ageMsMax: number): Promise<void> {
    const { address, lookedUpAt } = this.#entry(name);
    const ageMs = this.#options.clock.now() - lookedUpAt;
    if (ageMs >= (address === null ? LOOKUP_INTERVAL_MS : ageMsMax)) await this.lookUp(name);
  }

  /** Looks a name up now. The promise resolves when `at` returns the new result. */
  async lookUp(name: string): Promise<void> {
    const { isIPv6, clock, logger, find = systemResolver } = this.#options;
    const parsed = parseAddress(name);
    if (parsed === null || isNumeric(name)) return;
    const { host, port } = parsed;
    const entry = this.#entry(name);
    const startedAt = clock.now();
    // One lookup at a time: with a slow DNS server they would queue up, and delay the result that matters.
    entry.lookedUpAt = Number.POSITIVE_INFINITY;
    const lookupResult = await find(host).catch(
      (error: NodeJS.ErrnoException) => error.code ?? error.message,
    );
    entry.lookedUpAt = startedAt;
    const match =
      typeof lookupResult === 'string'
        ? undefined
        : lookupResult.find(({ address }) => address.includes(':') === isIPv6);
    if (match !== undefined) {
      entry.address = formatAddress({ host: match.address, port });
      entry.isUnresolved = false;
    } else if (!entry.isUnresolved) {
      entry.isUnresolved = true;
      const problem =
        typeof lookupResult === 'string' ? lookupResult : `it has no ${isIPv6 ? 'IPv6' : 'IPv4'} address`;
      logger.log('warn', `Cannot resolve "${host}": ${problem}`, {
        do: 'the lookup is retried until it succeeds',
      });
    }
  }
}

/** Wraps a socket so that it also takes names. A datagram to an unknown name is lost, as on a network. */
export function withNames(socket: DatagramSocket, book: AddressBook): DatagramSocket {
  return {
    address: socket.address,
    ...(socket.loopbackBytesMax === undefined ? {} : { loopbackBytesMax: socket.loopbackBytesMax }),
    send: (datagram, to) => {
      const address = book.at(to);
      if (address !== null) socket.send(datagram, address);
    },
    onDatagram: (handler) => socket.onDatagram(handler),
    close: () => socket.close(),
  };
}
