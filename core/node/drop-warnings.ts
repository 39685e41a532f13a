/**
 * What the network says about servers that do not answer: nothing listens on the port, or there is no way to the host.
 *
 * A socket for many addresses is not told of this. So while an address is silent, an empty datagram goes there from a
 * socket of its own, which is connected to it (udp(7)). Linux keeps even from such a socket that the host is gone, and
 * tells it only to TCP. So a TCP connection is tried, too, and given up at once if the host answers in any way.
 */

import { createSocket } from 'node:dgram';
import { connect } from 'node:net';
import { SERVERS_MAX } from '../base/limits.ts';
import { parseAddress } from '../transport/address.ts';
import type { Address } from '../transport/interface.ts';

/**
 * An address is silent if it has sent nothing for this long, and so many datagrams went there. A new leader
 * answers sooner. A single datagram, such as the acknowledgement of an answer, gets no answer.
 */
const SILENT_MS = 1_000;
const SILENT_AFTER = 3;
/** The network needs up to 3 s to find out that a host is gone. */
const ASK_MS = 4_000;

const WORDS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'no program listens there (ECONNREFUSED). Start the server, or correct the address',
  /** So Windows calls the same. */
  ECONNRESET: 'no program listens there (ECONNRESET). Start the server, or correct the address',
  EHOSTUNREACH: 'no way leads to that machine (EHOSTUNREACH). Is it on, and is the address right?',
  EHOSTDOWN: 'that machine does not answer (EHOSTDOWN). Is it on, and is the address right?',
  ENETUNREACH: 'no way leads to that network (ENETUNREACH). Is this machine connected?',
  EACCES: 'this machine may not send there (EACCES). Does its firewall allow it?',
  EPERM: 'this machine may not send there (EPERM). Does its firewall allow it?',
};

/** What only TCP is told, about the host and not about its ports. */
const ABOUT_HOSTS: readonly (string | undefined)[] = ['EHOSTUNREACH', 'EHOSTDOWN', 'ENETUNREACH'];

/** macOS 15 reports this also while the program that started this one may not use the local network. */
const ON_MACS = {
  EHOSTUNREACH:
    'macOS found no way to that machine (EHOSTUNREACH). Allow your terminal the local network in System Settings, Privacy & Security, Local Network; then start the terminal anew. If it is allowed already, is the machine on, and the address right?',
};

/** Says in words what an error of a datagram socket means, and what to do about it. */
export function inWords(code: string, platform: NodeJS.Platform = process.platform): string {
  const words: Readonly<Record<string, string>> = platform === 'darwin' ? { ...WORDS, ...ON_MACS } : WORDS;
  return words[code] ?? `the network says ${code}`;
}

interface Correspondent {
  /** When the first datagram went there that has no answer; null: none is open. */
  waitingSince: number | null;
  /** How many datagrams went there since then. */
  unanswered: number;
  /** What the network last said about it. */
  code: string | null;
  /** Ends the question to the network that is under way. */
  end: (() => void) | null;
}

export class Complaints {
  readonly #correspondents = new Map<Address, Correspondent>();

  /** What the network last said about an address that is silent; null if it said nothing. */
  about(to: Address): string | null {
    const code = this.#correspondents.get(to)?.code ?? null;
    return code === null ? null : inWords(code);
  }

  onSent(to: Address): void {
    let known = this.#correspondents.get(to);
    if (known === undefined) {
      if (this.#correspondents.size >= 4 * SERVERS_MAX) return;
      known = { waitingSince: null, unanswered: 0, code: null, end: null };
      this.#correspondents.set(to, known);
    }
    const now = performance.now();
    known.waitingSince ??= now;
    known.unanswered += 1;
    const isSilent = known.unanswered >= SILENT_AFTER && now - known.waitingSince >= SILENT_MS;
    if (isSilent && known.end === null) this.#ask(to, known);
  }

  onHeard(from: Address): void {
    const known = this.#correspondents.get(from);
    if (known === undefined) return;
    known.waitingSince = null;
    known.unanswered = 0;
    known.code = null;
    known.end?.();
  }

  #ask(to: Address, about: Correspondent): void {
    const parsed = parseAddress(to);
    if (parsed === null) return;
    const socket = createSocket(parsed.host.includes(':') ? 'udp6' : 'udp4');
    const probe = connect(parsed.port, parsed.host);
    const end = (): void => {
      if (about.end !== end) return;
      clearTimeout(timer);
      about.end = null;
      socket.close();
      probe.destroy();
    };
    const hear = (error: Error | null | undefined): void => {
      const code = (error as NodeJS.ErrnoException | null | undefined)?.code;
      if (code === undefined || about.end !== end) return;
      about.code = code;
      end();
    };
    const timer = setTimeout(() => {
      about.code = null;
      end();
    }, ASK_MS);
    timer.unref();
    about.end = end;
    socket.on('error', hear);
    socket.unref();
    probe.unref();
    probe.on('error', (error: NodeJS.ErrnoException) => {
      if (ABOUT_HOSTS.includes(error.code)) hear(error);
    });
    probe.on('connect', () => probe.destroy());
    socket.connect(parsed.port, parsed.host, (error?: Error) => {
      if (error !== undefined && error !== null) hear(error);
      else if (about.end === end) socket.send(new Uint8Array(0), hear);
    });
  }

  close(): void {
    for (const { end } of this.#correspondents.values()) end?.();
    this.#correspondents.clear();
  }
}
