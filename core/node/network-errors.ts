/**
 * Diagnoses unresponsive servers from network errors, such as a closed port or no route to the host.
 *
 * An unconnected UDP socket does not receive these errors. So while an address is unresponsive, a separate connected
 * socket sends it an empty datagram (udp(7)). Linux reports an unreachable host only to TCP, so the probe also opens a
 * TCP connection, and closes it as soon as the host responds.
 */

import { createSocket } from 'node:dgram';
import { connect } from 'node:net';
import { SERVERS_MAX } from '../base/limits.ts';
import { parseAddress } from '../transport/address.ts';
import type { Address } from '../transport/interface.ts';
import { nodeClock } from './clock.ts';
import { clearTimeout, setTimeout } from './real-timers.ts';

/**
 * An address is unresponsive after this time and this many datagrams without a reply. A new leader responds sooner, and
 * a single datagram, such as an acknowledgement, expects no reply.
 */
const UNRESPONSIVE_MS = 1_000;
const UNRESPONSIVE_DATAGRAMS = 3;
/** The network needs up to 3 s to report an unreachable host. */
const PROBE_TIMEOUT_MS = 4_000;

const DESCRIPTIONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'no program listens there (ECONNREFUSED). Start the server, or correct the address',
  /** The Windows equivalent of ECONNREFUSED. */
  ECONNRESET: 'no program listens there (ECONNRESET). Start the server, or correct the address',
  EHOSTUNREACH: 'no route to that machine (EHOSTUNREACH). Is it on, and is the address right?',
  EHOSTDOWN: 'that machine is down (EHOSTDOWN). Is it on, and is the address right?',
  ENETUNREACH: 'no route to that network (ENETUNREACH). Is this machine connected?',
  EACCES: 'this machine may not send there (EACCES). Does its firewall allow it?',
  EPERM: 'this machine may not send there (EPERM). Does its firewall allow it?',
};

/** The errors about a host, as opposed to a port, that only TCP receives. */
const HOST_ERRORS: readonly (string | undefined)[] = ['EHOSTUNREACH', 'EHOSTDOWN', 'ENETUNREACH'];

/** macOS 15 also reports EHOSTUNREACH if the parent application lacks the Local Network permission. */
const MACOS_DESCRIPTIONS = {
  EHOSTUNREACH:
    'macOS found no route to that machine (EHOSTUNREACH). Allow your terminal to use the local network in System Settings, Privacy & Security, Local Network; then restart the terminal. If it is already allowed, is the machine on, and the address right?',
};

/** Explains a socket error and suggests a fix. */
export function describeSocketError(code: string, platform: NodeJS.Platform = process.platform): string {
  const descriptions: Readonly<Record<string, string>> =
    platform === 'darwin' ? { ...DESCRIPTIONS, ...MACOS_DESCRIPTIONS } : DESCRIPTIONS;
  return descriptions[code] ?? `network error ${code}`;
}

interface Destination {
  /** When the oldest unanswered datagram was sent; null if there is none. */
  waitingSince: number | null;
  /** The number of datagrams sent since then. */
  unansweredDatagrams: number;
  /** The last network error for this address. */
  code: string | null;
  /** Cancels the probe in flight. */
  cancelProbe: (() => void) | null;
}

export class NetworkErrors {
  readonly #destinations = new Map<Address, Destination>();

  /** Describes the last network error for an unresponsive address; null if there was none. */
  describe(to: Address): string | null {
    const code = this.#destinations.get(to)?.code ?? null;
    return code === null ? null : describeSocketError(code);
  }

  onSent(to: Address): void {
    let destination = this.#destinations.get(to);
    if (destination === undefined) {
      if (this.#destinations.size >= 4 * SERVERS_MAX) return;
      destination = { waitingSince: null, unansweredDatagrams: 0, code: null, cancelProbe: null };
      this.#destinations.set(to, destination);
    }
    const now = nodeClock.now();
    destination.waitingSince ??= now;
    destination.unansweredDatagrams += 1;
    const isUnresponsive =
      destination.unansweredDatagrams >= UNRESPONSIVE_DATAGRAMS &&
      now - destination.waitingSince >= UNRESPONSIVE_MS;
    if (isUnresponsive && destination.cancelProbe === null) this.#probe(to, destination);
  }

  onReceived(from: Address): void {
    const destination = this.#destinations.get(from);
    if (destination === undefined) return;
    destination.waitingSince = null;
    destination.unansweredDatagrams = 0;
    destination.code = null;
    destination.cancelProbe?.();
  }

  #probe(to: Address, about: Destination): void {
    const parsed = parseAddress(to);
    if (parsed === null) return;
    const socket = createSocket(parsed.host.includes(':') ? 'udp6' : 'udp4');
    const probe = connect(parsed.port, parsed.host);
    const end = (): void => {
      if (about.cancelProbe !== end) return;
      clearTimeout(timer);
      about.cancelProbe = null;
      socket.close();
      probe.destroy();
    };
    const onError = (error: Error | null | undefined): void => {
      const code = (error as NodeJS.ErrnoException | null | undefined)?.code;
      if (code === undefined || about.cancelProbe !== end) return;
      about.code = code;
      end();
    };
    const timer = setTimeout(() => {
      about.code = null;
      end();
    }, PROBE_TIMEOUT_MS);
    timer.unref();
    about.cancelProbe = end;
    socket.on('error', onError);
    socket.unref();
    probe.unref();
    probe.on('error', (error: NodeJS.ErrnoException) => {
      if (HOST_ERRORS.includes(error.code)) onError(error);
    });
    probe.on('connect', () => probe.destroy());
    socket.connect(parsed.port, parsed.host, (error?: Error) => {
      if (error !== undefined && error !== null) onError(error);
      else if (about.cancelProbe === end) socket.send(new Uint8Array(0), onError);
    });
  }

  close(): void {
    for (const { cancelProbe: end } of this.#destinations.values()) end?.();
    this.#destinations.clear();
  }
}
