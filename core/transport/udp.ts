/**
 * The real DatagramSocket: one UDP socket.
 *
 * Invariants:
 * - Hosts are IP addresses, so sending never waits for name resolution.
 * - Errors are counted by their code and never thrown.
 * - Datagrams that the kernel does not accept immediately are queued, up to SOCKET_BUFFER_BYTES. Further ones are
 *   dropped.
 *
 * The kernel may silently grant a smaller buffer than requested. `buffers` reports the actual sizes.
 */

import { createSocket, type Socket } from 'node:dgram';
import { DISCARD_BYTES_MIN, discard } from '../base/bytes.ts';
import {
  DATAGRAM_BYTES_ACCEPTED,
  DATAGRAM_BYTES_LOOPBACK,
  FRAGMENT_BURST_MAX,
  SOCKET_BUFFER_BYTES,
} from '../base/limits.ts';
import { formatAddress, type HostPort, parseAddress } from './address.ts';
import type { Address, DatagramSocket } from './interface.ts';

/** The capacity of the cache of parsed addresses. It is cleared when full. */
const ADDRESS_CACHE_ENTRIES_MAX = 16_384;
const SOURCES_MAX = 1_024;

export interface UdpSocket extends DatagramSocket {
  readonly loopbackBytesMax: number;
  /** The buffer sizes that the kernel granted. Linux reports twice the requested size, to cover its own overhead. */
  readonly buffers: { readonly receiveBytes: number; readonly sendBytes: number };
  /** The number of errors by code, such as ENETUNREACH. `queue-full` and `bad-address` come from this file. */
  readonly errors: Readonly<Record<string, number>>;
}

/**
 * Binds a socket, and rejects if that fails (EADDRINUSE, EACCES, …). `host` must be an IP address. With port 0 the
 * system picks a free port. A caller that never reads `errors` sends faster without `countsAllErrors`.
 */
export async function openUdpSocket(bind: HostPort, { countsAllErrors = true } = {}): Promise<UdpSocket> {
  const family = bind.host.includes(':') ? 6 : 4;
  const socket = createSocket({
    type: family === 6 ? 'udp6' : 'udp4',
    // Without this, Node calls its resolver even for an IP address.
    lookup: (host, _options, callback) => callback(null, host, family),
  });
  const local = { address: bind.host, port: bind.port };
  const isWildcard = bind.host === '0.0.0.0' || bind.host === '::';
  // `bind` loads node:cluster and node:child_process, which delays every command. `bindSync` is missing in Bun and
  // Deno, and reports an invalid host differently.
  if (typeof socket.bindSync === 'function' && isWildcard) socket.bindSync(local);
  else {
    await new Promise<void>((resolve, reject) => {
      socket.once('error', reject);
      // Without `exclusive`, workers of node:cluster share one socket and take each other's datagrams.
      socket.bind({ ...local, exclusive: true }, () => {
        socket.off('error', reject);
        resolve();
      });
    });
  }
  return new BoundUdpSocket(socket, family, countsAllErrors);
}

class BoundUdpSocket implements UdpSocket {
  readonly address: Address;
  readonly buffers: { readonly receiveBytes: number; readonly sendBytes: number };
  readonly loopbackBytesMax: number;
  readonly errors: Record<string, number> = {};
  readonly #socket: Socket;
  readonly #family: 4 | 6;
  readonly #addressCache = new Map<Address, HostPort | null>();
  /** The latest sender with each port. */
  readonly #sources = new Map<number, { readonly host: string; readonly address: Address }>();
  /** Node reports an error only to a callback, and each callback costs a further tick of the event loop. */
  readonly #onSmallSent: ((error: Error | null) => void) | undefined;
  /** An upper bound of the bytes in Node's send queue, which saves asking Node for each datagram. */
  #queuedBytes = 0;
  #closing: Promise<void> | null = null;

  constructor(socket: Socket, family: 4 | 6, countsAllErrors: boolean) {
    this.#socket = socket;
    this.#family = family;
    this.#onSmallSent = countsAllErrors ? this.#countError : undefined;
    const { address, port } = socket.address();
    this.address = formatAddress({ host: address, port });
    socket.on('error', this.#countError);
    this.#trySetOption(() => socket.setRecvBufferSize(SOCKET_BUFFER_BYTES));
    this.#trySetOption(() => socket.setSendBufferSize(SOCKET_BUFFER_BYTES));
    this.buffers = { receiveBytes: socket.getRecvBufferSize(), sendBytes: socket.getSendBufferSize() };
    // Other sockets on this machine probably have the same buffer. It must hold the bursts of four senders.
    const bufferShareBytes = Math.floor(this.buffers.receiveBytes / (4 * FRAGMENT_BURST_MAX));
    this.loopbackBytesMax = Math.min(
      DATAGRAM_BYTES_ACCEPTED,
      Math.max(DATAGRAM_BYTES_LOOPBACK, bufferShareBytes),
    );
  }

  /** Linux clamps a size above its limit. Other systems reject it, and the buffer then keeps its size. */
  #trySetOption(set: () => void): void {
    try {
      set();
    } catch (error) {
      this.#countError(error as NodeJS.ErrnoException);
    }
  }

  readonly #countError = (error: Error | null): void => {
    if (error === null) return;
    this.#countErrorCode((error as NodeJS.ErrnoException).code ?? error.name);
  };

  #countErrorCode(code: string): void {
    this.errors[code] = (this.errors[code] ?? 0) + 1;
  }

  send(datagram: Uint8Array, to: Address): void {
    if (this.#closing !== null) return;
    const target = this.#target(to);
    if (target === null) return this.#countErrorCode('bad-address');
    if (!this.#reserve(datagram.length)) return this.#countErrorCode('queue-full');
    if (datagram.length < DISCARD_BYTES_MIN)
      return this.#socket.send(datagram, target.port, target.host, this.#onSmallSent);
    this.#socket.send(datagram, target.port, target.host, (error) => {
      discard(datagram);
      this.#countError(error);
    });
  }

  /** Returns false if the send queue has no room for a datagram of this size. */
  #reserve(size: number): boolean {
    if (this.#queuedBytes + size > SOCKET_BUFFER_BYTES) {
      // Deno's sockets do not report their queue.
      this.#queuedBytes = this.#socket.getSendQueueSize?.() ?? 0;
      if (this.#queuedBytes + size > SOCKET_BUFFER_BYTES) return false;
    }
    this.#queuedBytes += size;
    return true;
  }

  #target(to: Address): HostPort | null {
    const existing = this.#addressCache.get(to);
    if (existing !== undefined) return existing;
    const parsed = parseAddress(to);
    const hostPattern = this.#family === 6 ? /:/ : /^\d+\.\d+\.\d+\.\d+$/;
    const isUsable = parsed !== null && parsed.port > 0 && hostPattern.test(parsed.host);
    if (this.#addressCache.size >= ADDRESS_CACHE_ENTRIES_MAX) this.#addressCache.clear();
    this.#addressCache.set(to, isUsable ? parsed : null);
    return isUsable ? parsed : null;
  }

  onDatagram(handler: (datagram: Uint8Array, from: Address) => void): void {
    this.#socket.on('message', (bytes, from) => {
      // Make a plain Uint8Array: its `slice` copies, as the callers expect. The `slice` of a Buffer does not.
      const datagram = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
      handler(datagram, this.#source(from.address, from.port));
    });
  }

  /** A new string for each datagram would be flattened and hashed again by the first Map that looks it up. */
  #source(host: string, port: number): Address {
    const known = this.#sources.get(port);
    if (known?.host === host) return known.address;
    const address = formatAddress({ host, port });
    if (this.#sources.size >= SOURCES_MAX) this.#sources.clear();
    this.#sources.set(port, { host, address });
    return address;
  }

  close(): Promise<void> {
    this.#closing ??= new Promise((resolve) => this.#socket.close(() => resolve()));
    return this.#closing;
  }
}
