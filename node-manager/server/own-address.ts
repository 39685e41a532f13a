/**
 * Determines the address that this server advertises. If it has peers, this is an IP address, even if --peers uses a
 * host name.
 *
 * A server that listens on all interfaces has to choose. Its own host name is a poor guide: Debian maps it to
 * 127.0.1.1, and mDNS to any interface. The source address of the route to its peers is the one that they see.
 */

import { createSocket } from 'node:dgram';
import { BlockList } from 'node:net';
import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Logger } from '../../core/base/ports.ts';
import type { AddressBook } from '../../core/node/address-book.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { formatAddress, type HostPort, isNumeric, parseAddress } from '../../core/transport/address.ts';
import type { Address } from '../../core/transport/interface.ts';
import type { ServerConfig } from './server-config.ts';

const CHOICE_INTERVAL_MS = 2_000;
/** A peer that has moved is usually on the same network, so an old address still shows the route. */
const LOOKUP_INTERVAL_MS = 60_000;
const LOOKUP_WAIT_MS = 500;

/** Returns the addresses of the other servers in --peers and --join. */
export function peerAddresses(config: ServerConfig): readonly string[] {
  const peers = (config.peers ?? []).filter((peer) => peer.id !== config.node).map((peer) => peer.address);
  return [...peers, ...(config.join ?? [])];
}

/** Warns if --listen has the machine's own name, and that name means Debian's loopback address. */
export function warnIfUnreachable(config: ServerConfig, listenAddress: Address, logger: Logger): void {
  const { host, port } = parseAddress(listenAddress) as HostPort;
  if (host !== '127.0.1.1' || config.listen.startsWith(host)) return;
  logger.log('warn', `--listen ${config.listen} resolves to ${host}, which other machines cannot reach`, {
    do: `pass --listen 0.0.0.0:${port}, or this machine’s IP address`,
  });
}

export class OwnAddress {
  readonly #book: AddressBook;
  readonly #listen: HostPort;
  /** This server's entry in --peers, if it has one. */
  readonly #ownNames: readonly string[];
  readonly #peers: readonly string[];
  /** --advertise, or else this server's IP address in --peers, or else its listen address unless that is a wildcard. */
  readonly #configured: Address | null;
  #chosen: Address | null = null;
  #chosenAt = Number.NEGATIVE_INFINITY;

  constructor(config: ServerConfig, listenAddress: Address, book: AddressBook) {
    this.#book = book;
    this.#listen = parseAddress(listenAddress) as HostPort;
    this.#ownNames = (config.peers ?? [])
      .filter(({ id }) => id === config.node)
      .map(({ address }) => address);
    this.#peers = peerAddresses(config);
    this.#configured =
      config.advertise ??
      this.#ownNames.find((name) => isNumeric(name) || config.peers?.length === 1) ??
      (['0.0.0.0', '::'].includes(this.#listen.host) ? null : listenAddress);
  }

  /** Null while nothing shows which interface the peers reach, so that a guess never replaces a published address. */
  known(): Address | null {
    if (nodeClock.now() - this.#chosenAt >= CHOICE_INTERVAL_MS) void this.refresh().catch(() => {});
    return this.#configured ?? this.#chosen;
  }

  /** The known address, or else the machine's first. */
  best(): Address {
    const loopback = this.#listen.host === '::' ? '::1' : '127.0.0.1';
    return (
      this.known() ?? formatAddress({ ...this.#listen, host: this.#interfaces()[0]?.address ?? loopback })
    );
  }

  async refresh(): Promise<void> {
    if (this.#configured !== null) return;
    this.#chosenAt = nodeClock.now();
    const host = (await this.#choose())?.address;
    this.#chosen = host === undefined ? null : formatAddress({ ...this.#listen, host });
  }

  #interfaces(): NetworkInterfaceInfo[] {
    return Object.values(networkInterfaces())
      .flatMap((addresses) => addresses ?? [])
      .filter(
        ({ internal, family }) => !internal && family === (this.#listen.host === '::' ? 'IPv6' : 'IPv4'),
      );
  }

  async #choose(): Promise<NetworkInterfaceInfo | undefined> {
    const interfaces = this.#interfaces();
    if (interfaces.length < 2) return interfaces[0];
    const [[own], peers] = await Promise.all([this.#resolve(this.#ownNames), this.#resolve(this.#peers)]);
    const sources = await Promise.all(peers.map(sourceAddress));
    const named = interfaces.filter(({ address }) => address === own?.host);
    const routed = sources.flatMap((source) => interfaces.filter(({ address }) => address === source));
    const candidates = [...named, ...routed];
    return (
      candidates.find((candidate) => peers.some(({ host }) => isOnLink(candidate, host))) ?? candidates[0]
    );
  }

  /** Leaves out the names that do not resolve in time. */
  async #resolve(names: readonly string[]): Promise<HostPort[]> {
    const lookups = names.map((name) => this.#book.refresh(name, LOOKUP_INTERVAL_MS));
    await Promise.race([Promise.all(lookups), sleep(LOOKUP_WAIT_MS)]);
    return names.flatMap((name) => parseAddress(this.#book.cached(name) ?? '') ?? []);
  }
}

function isOnLink({ address, cidr, family }: NetworkInterfaceInfo, host: string): boolean {
  if (cidr === null) return false;
  const type = family === 'IPv6' ? 'ipv6' : 'ipv4';
  const subnet = new BlockList();
  subnet.addSubnet(address, Number(cidr.split('/')[1]), type);
  return subnet.check(host, type);
}

/** Null if there is no route. Connecting a UDP socket selects the route, and sends nothing. */
function sourceAddress({ host, port }: HostPort): Promise<string | null> {
  const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4');
  return new Promise<string | null>((resolve) => {
    socket.on('error', () => resolve(null)).on('connect', () => resolve(socket.address().address));
    socket.connect(port, host);
  }).finally(() => socket.close());
}
