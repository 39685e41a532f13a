/**
 * Finds the members of another cluster that call this server as one of theirs.
 *
 * Such a member repeats its hello for as long as it runs, because each reply names the wrong cluster. So does a server
 * that merely has this address in its --join, and a distant client. Only the caller's own list of members proves the
 * claim, so a persistent caller gets a request for its status.
 */

import { networkInterfaces } from 'node:os';
import { canonicalAddress } from '../../core/base/addresses.ts';
import { PEERS_KNOWN_MAX } from '../../core/base/limits.ts';
import { type OtherServer, relationOf, traitsOf } from '../../core/base/other-cluster.ts';
import type { Clock } from '../../core/base/ports.ts';
import type { MetricSample } from '../../core/server/telemetry.ts';
import { formatAddress, type HostPort, parseAddress } from '../../core/transport/address.ts';
import type { Address } from '../../core/transport/interface.ts';
import type { ServerStatus } from '../../core/wire/client-messages.ts';

/** A member sends this many hellos within a second. A handshake that succeeds needs fewer. */
const PERSISTENT_HELLOS = 5;
/** A caller is forgotten after this time without a hello. */
const CALLER_GONE_MS = 5_000;
/** The interval between the queries of a caller that keeps calling. */
const QUERY_EVERY_MS = 30_000;

export interface OtherCallersOptions {
  readonly clock: Clock;
  /** The address of this server's socket. */
  readonly listenAddress: Address;
  readonly ownStatus: () => ServerStatus;
  /** Resolves to null if the server does not respond, or has no cluster. */
  readonly queryStatus: (address: Address) => Promise<ServerStatus | null>;
  readonly onFound: (caller: OtherServer) => void;
}

interface Caller {
  hellos: number;
  calledAt: number;
  queriedAt: number;
  /** Null unless its cluster has this server's address as a member. */
  found: OtherServer | null;
}

export class OtherCallers {
  readonly #options: OtherCallersOptions;
  readonly #callers = new Map<Address, Caller>();

  constructor(options: OtherCallersOptions) {
    this.#options = options;
  }

  /** Call this for each hello that may come from a server. */
  onHello(address: Address): void {
    const now = this.#options.clock.now();
    this.#forgetSilent(now);
    const caller = this.#callers.get(address) ?? {
      hellos: 0,
      calledAt: now,
      queriedAt: -Infinity,
      found: null,
    };
    // Without keys, clients fill the table. A member is back in it with its next hello.
    this.#callers.delete(address);
    if (this.#callers.size >= PEERS_KNOWN_MAX)
      this.#callers.delete(this.#callers.keys().next().value as Address);
    this.#callers.set(address, caller);
    caller.calledAt = now;
    if (++caller.hellos < PERSISTENT_HELLOS || now - caller.queriedAt < QUERY_EVERY_MS) return;
    caller.queriedAt = now;
    void this.#examine(address, caller);
  }

  /** The name carries the caller, because a metric's value is a number. problems/server-facts.ts reads it. */
  metrics(): MetricSample[] {
    this.#forgetSilent(this.#options.clock.now());
    return [...this.#callers.values()].flatMap(({ found }): MetricSample[] =>
      found === null ? [] : [[`other_caller.${found.relation}.${found.node}.${found.address}`, 1]],
    );
  }

  async #examine(address: Address, caller: Caller): Promise<void> {
    const { listenAddress, ownStatus, queryStatus, onFound } = this.#options;
    if (ownStatus().members.some((member) => member.address === address)) return;
    const status = await queryStatus(address);
    if (status === null) {
      // The response may have been lost, so the next hellos cause another query.
      caller.queriedAt = this.#options.clock.now() - QUERY_EVERY_MS + CALLER_GONE_MS;
      return;
    }
    const own = ownStatus();
    const published = own.members.filter(({ id }) => id === own.node).map((member) => member.address);
    const isClaim = claims(status, own.clusterId, [...published, ...socketAddresses(listenAddress)]);
    const relation = relationOf(traitsOf(status), traitsOf(own));
    caller.found = isClaim ? { node: status.node, address, relation } : null;
    if (caller.found !== null) onFound(caller.found);
  }

  #forgetSilent(now: number): void {
    for (const [address, { calledAt }] of this.#callers) {
      if (now - calledAt < CALLER_GONE_MS) return;
      this.#callers.delete(address);
    }
  }
}

/** Whether `status` comes from another cluster than `clusterId`, with a member at one of these addresses. */
export function claims(status: ServerStatus, clusterId: string, addresses: readonly Address[]): boolean {
  const isClaimed = status.members.some(
    ({ id, address }) => id !== status.node && addresses.includes(canonicalAddress(address)),
  );
  return isClaimed && status.clusterId !== clusterId;
}

/** The addresses at which a socket receives datagrams. */
export function socketAddresses(listenAddress: Address): Address[] {
  const { host, port } = parseAddress(listenAddress) as HostPort;
  if (host !== '0.0.0.0' && host !== '::') return [listenAddress];
  const interfaces = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  return interfaces.map(({ address }) => canonicalAddress(formatAddress({ host: address, port })));
}
