/**
 * Finds out whether an address belongs to a member of an existing cluster, before an empty server founds its own there.
 *
 * The first server of a cluster that has grown is configured without peers. On a new disk, only the other members still
 * know that it has any. Each of them sends a hello to an unresponsive member with every housekeeping, with or without
 * a leader. A hello names no cluster, and a server that waits to join sends it too, so each caller gets a query.
 *
 * Invariant: no hello is answered. To clients and joining servers, this server has not started yet.
 */

import { PEERS_KNOWN_MAX } from '../../../base/limits.ts';
import type { Timer } from '../../../base/ports.ts';
import { CALLER_REPLY_MS_MAX, FOUNDER_LISTENS_MS, PROBE_EVERY_MS } from '../../../base/timeouts.ts';
import type { ServerId } from '../../../raft/types.ts';
import type { Address, DatagramSocket, Endpoint, Remote } from '../../../transport/interface.ts';
import { decodeHeader } from '../../../wire/frame.ts';
import { decodePeerMessage, encodePeerMessage } from '../../../wire/peer-codec.ts';
import type { RealTime } from '../../pause-aware-clock.ts';

/** A member of an existing cluster that calls this server's address. */
export interface CallingMember {
  readonly node: string;
  readonly address: Address;
  readonly clusterName: string;
}

export interface CallersOptions {
  readonly self: ServerId;
  readonly socket: DatagramSocket;
  /** Opens an endpoint that belongs to no cluster. */
  readonly openEndpoint: (socket: DatagramSocket) => Endpoint;
  readonly clock: RealTime;
}

export class Callers {
  /** Null if no member has called. */
  readonly result: Promise<CallingMember | null>;
  readonly #options: CallersOptions;
  readonly #endpoint: Endpoint;
  /** Whether the reply of each caller is worth a longer wait. Without keys, a caller may be a client. */
  readonly #isAwaited = new Map<Address, boolean>();
  #resolve: (member: CallingMember | null) => void = () => {};
  #timer: Timer | null = null;

  constructor(options: CallersOptions) {
    const { socket } = options;
    this.#options = options;
    this.result = new Promise((resolve) => {
      this.#resolve = resolve;
    });
    this.#endpoint = options.openEndpoint({
      address: socket.address,
      send: (datagram, to) => socket.send(datagram, to),
      close: () => socket.close(),
      onDatagram: (handler) =>
        socket.onDatagram((datagram, from) => {
          const header = decodeHeader(datagram);
          if (typeof header === 'string') return;
          if (header.kind !== 'hello-request') return handler(datagram, from);
          if (isServer(header)) this.#onCall(from, header.keyClass === 'peer');
        }),
    });
    this.#endpoint.onMessage((remote, message) => this.#onMessage(remote, message));
    this.#tick(0);
  }

  /** Also closes the socket. */
  close(): Promise<void> {
    this.#timer?.cancel();
    return this.#endpoint.close();
  }

  /** Counts intervals instead of reading the clock, so that a pause of this process does not count as listening. */
  #tick(listenedMs: number): void {
    const isReplyDue = [...this.#isAwaited.values()].includes(true);
    if (listenedMs >= FOUNDER_LISTENS_MS + (isReplyDue ? CALLER_REPLY_MS_MAX : 0)) return this.#resolve(null);
    for (const address of this.#isAwaited.keys()) this.#query(address);
    this.#timer = this.#options.clock.after(PROBE_EVERY_MS, () => this.#tick(listenedMs + PROBE_EVERY_MS));
  }

  #onCall(address: Address, isAwaited: boolean): void {
    if (this.#isAwaited.has(address) || this.#isAwaited.size >= PEERS_KNOWN_MAX) return;
    this.#isAwaited.set(address, isAwaited);
    this.#query(address);
  }

  #query(address: Address): void {
    this.#endpoint.send(address, encodePeerMessage({ type: 'who', from: this.#options.self, peers: [] }));
  }

  #onMessage(remote: Remote, message: Uint8Array): void {
    const decoded = decodePeerMessage(message);
    if (!isServer(remote) || !decoded.ok || decoded.value.type !== 'am') return;
    const { from, clusterName, clusterId } = decoded.value;
    const { address } = remote;
    if (clusterId !== '') this.#resolve({ node: from.node, address, clusterName });
    else if (this.#isAwaited.has(address)) this.#isAwaited.set(address, false);
  }
}

function isServer({ keyClass }: Pick<Remote, 'keyClass'>): boolean {
  return keyClass === 'peer' || keyClass === 'insecure';
}
