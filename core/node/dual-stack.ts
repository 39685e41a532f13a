/**
 * A dual-stack socket, built on one system socket for each address family. Clients need both: a name such as localhost
 * has addresses of both families even on a single-stack machine, and a name may later resolve to the other family.
 */

import { UsageError } from '../base/errors.ts';
import type { HostPort } from '../transport/address.ts';
import type { Address, DatagramSocket } from '../transport/interface.ts';
import { openUdpSocket, type UdpSocket } from '../transport/udp.ts';
import { NetworkErrors } from './network-errors.ts';

export const isIPv6 = (address: Address): boolean => address.startsWith('[');
const wildcardHost = (address: Address): string => (isIPv6(address) ? '::' : '0.0.0.0');

export function cannotBind({ host, port }: HostPort): (error: NodeJS.ErrnoException) => never {
  return (error) => {
    throw new UsageError(`Cannot bind ${host}:${port}: ${error.code ?? error.message}`);
  };
}

export class DualStackSocket implements DatagramSocket {
  readonly #openAttempts = new Map<string, Promise<UdpSocket>>();
  readonly #openSockets = new Map<string, UdpSocket>();
  readonly #networkErrors = new NetworkErrors();
  #handler: Parameters<DatagramSocket['onDatagram']>[0] = () => {};
  #closed = false;

  /** Opens a socket for each family of these addresses. Rejects if none could be opened. */
  async open(towards: readonly Address[]): Promise<void> {
    const results = await Promise.allSettled(
      [...new Set(towards.map(wildcardHost))].map((host) => this.#open(host)),
    );
    if (this.#openSockets.size === 0) throw (results[0] as PromiseRejectedResult).reason;
  }

  #open(host: string): Promise<UdpSocket> {
    const existing = this.#openAttempts.get(host);
    if (existing !== undefined) return existing;
    const local = { host, port: 0 };
    const opening = openUdpSocket(local, { countsAllErrors: false }).catch(cannotBind(local));
    this.#openAttempts.set(host, opening);
    return opening.then((socket) => {
      this.#openSockets.set(host, socket);
      socket.onDatagram((datagram, from) => {
        this.#networkErrors.onReceived(from);
        this.#handler(datagram, from);
      });
      return this.#closed ? socket.close().then(() => socket) : socket;
    });
  }

  get address(): Address {
    return (this.#openSockets.values().next().value as UdpSocket).address;
  }

  get loopbackBytesMax(): number {
    return Math.min(...Array.from(this.#openSockets.values(), ({ loopbackBytesMax }) => loopbackBytesMax));
  }

  send(datagram: Uint8Array, to: Address): void {
    const host = wildcardHost(to);
    const socket = this.#openSockets.get(host);
    if (!this.#closed) this.#networkErrors.onSent(to);
    if (socket !== undefined) socket.send(datagram, to);
    // Datagrams are dropped until the socket is open, and always if the machine does not support this family.
    else if (!this.#closed) this.#open(host).catch(() => {});
  }

  diagnose(to: Address): string | null {
    return this.#networkErrors.describe(to);
  }

  onDatagram(handler: Parameters<DatagramSocket['onDatagram']>[0]): void {
    this.#handler = handler;
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#networkErrors.close();
    await Promise.all(Array.from(this.#openSockets.values(), (socket) => socket.close()));
  }
}
