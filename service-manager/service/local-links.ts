/**
 * The links between the members of a group on one machine, as lines over Linux's abstract Unix sockets. Such a socket
 * has no owner, so both ends first prove that they have the same key:
 *
 *   dependent   the time before it connected, and a nonce
 *   primary     a nonce, and its proof
 *   dependent   its proof
 *
 * The primary responds only if it has had the address ever since that time. No other process can then stand between
 * the two, so the messages that follow need no proof.
 */

import { createHmac, hash, randomBytes, randomUUID, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import process from 'node:process';
import { parseValue } from '../../core/client/recipes/layout.ts';
import { nodeCrypto } from '../../core/node/crypto.ts';
import { readKeyFile } from '../../core/node/keys-file.ts';
import { clientKeyRing } from '../../core/wire/keys.ts';
import { KEY_BYTES } from '../../core/wire/seal.ts';
import type { Context } from '../../host/parsing/command.ts';
import { readInsecure } from '../../host/parsing/insecure.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { untilAborted } from '../../host/process/stop-signal.ts';
import { DISMISSALS, type Link, type LinkMessage, type LocalLinks } from '../life-cycle/group-link.ts';

/** Any process on the machine can connect. */
const LINE_CHARACTERS_MAX = 256;
const UNPROVEN_MAX = 64;
const RESPONSE_MS_MAX = 10_000;

export const pathOf = (address: string): string => `\0bramble-group-${hash('sha256', address)}`;

/** All processes of a machine share this clock. */
const machineTime = (): number => Number(process.hrtime.bigint());

function isValid(message: LinkMessage): boolean {
  if (message.type === 'up') return Number.isFinite(message.remainingMs);
  return message.type !== 'stop' || DISMISSALS.includes(message.reason);
}

const isEqual = (a: string, b: string): boolean =>
  timingSafeEqual(hash('sha256', a, 'buffer'), hash('sha256', b, 'buffer'));

class SocketLink implements Link {
  readonly #socket: Socket;
  #onLine: (line: string) => void = () => {};
  #onClose: () => void = () => {};

  constructor(socket: Socket) {
    this.#socket = socket;
    let rest = '';
    // An error also closes the socket.
    socket.unref().on('error', () => {});
    socket.setEncoding('utf8').on('close', () => this.#onClose());
    socket.on('data', (text: string) => {
      const lines = (rest + text).split('\n');
      rest = lines.pop() as string;
      for (const line of lines) this.#onLine(line);
      if (rest.length > LINE_CHARACTERS_MAX) socket.destroy();
    });
  }

  /** Resolves to null if the socket closes first. */
  readLine(): Promise<string | null> {
    const { promise, resolve } = Promise.withResolvers<string | null>();
    this.#onLine = resolve;
    this.#onClose = () => resolve(null);
    const timer = setTimeout(() => this.destroy(), RESPONSE_MS_MAX).unref();
    return promise.finally(() => clearTimeout(timer));
  }

  writeLine(line: string): void {
    this.#socket.write(`${line}\n`);
  }

  listen(onMessage: (message: LinkMessage) => void, onClose: () => void): void {
    this.#onClose = onClose;
    this.#onLine = (value) => {
      const message = parseValue<LinkMessage>({ value }, { type: 'string' });
      if (message !== null && isValid(message)) onMessage(message);
    };
  }

  send(message: LinkMessage): void {
    this.writeLine(JSON.stringify(message));
  }

  close(): void {
    this.#socket.destroySoon();
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

type Prover = (role: 'primary' | 'dependent', greeting: string, nonce: string) => string;

function proverOf(key: Uint8Array, address: string): Prover {
  return (...exchange) =>
    createHmac('sha256', key)
      .update(JSON.stringify(['bramble group', address, ...exchange]))
      .digest('hex');
}

/** The primary's part. It has the address from `since` until `signal` is aborted. */
async function challenge(
  link: SocketLink,
  prove: Prover,
  since: number,
  signal: AbortSignal,
): Promise<boolean> {
  const greeting = await link.readLine();
  if (greeting === null || signal.aborted || !(Number.parseFloat(greeting) > since)) return false;
  const nonce = randomUUID();
  link.writeLine(`${nonce} ${prove('primary', greeting, nonce)}`);
  return isEqual((await link.readLine()) ?? '', prove('dependent', greeting, nonce));
}

export class SocketLinks implements LocalLinks {
  readonly #key: Promise<Uint8Array>;
  readonly #warn: (text: string) => void;
  #hasWarned = false;

  constructor(key: Promise<Uint8Array>, warn: (text: string) => void) {
    this.#key = key;
    this.#warn = warn;
  }

  async listen(address: string, signal: AbortSignal, onLink: (link: Link) => void): Promise<boolean> {
    const prove = proverOf(await this.#key, address);
    const unproven = new Set<SocketLink>();
    const server = createServer(async (socket) => {
      const link = new SocketLink(socket);
      // The oldest gives way, so that idle connections keep no dependent out.
      const [oldest] = unproven.add(link);
      if (unproven.size > UNPROVEN_MAX && unproven.delete(oldest as SocketLink)) oldest?.destroy();
      const isProven = await challenge(link, prove, since, signal);
      if (unproven.delete(link) && isProven) onLink(link);
      else link.destroy();
    }).unref();
    server.on('error', () => {}).listen(pathOf(address));
    const since = machineTime();
    const isListening = await once(server, 'listening').then(
      () => true,
      () => false,
    );
    if (isListening) void untilAborted(signal).then(() => server.close());
    return isListening;
  }

  async connect(address: string): Promise<Link | null> {
    const prove = proverOf(await this.#key, address);
    const greeting = `${machineTime()} ${randomUUID()}`;
    const link = new SocketLink(connect(pathOf(address)));
    link.writeLine(greeting);
    const response = await link.readLine();
    if (response === null) return null;
    const [nonce = '', proof = ''] = response.split(' ');
    if (isEqual(proof, prove('primary', greeting, nonce))) {
      link.writeLine(prove('dependent', greeting, nonce));
      this.#hasWarned = false;
      return link;
    }
    link.destroy();
    if (!this.#hasWarned)
      this.#warn(
        'Warning: the process that responds for the service in --with has another key, so it is ignored. If the key has changed, restart both services.',
      );
    this.#hasWarned = true;
    return null;
  }
}

/** The key of the client, which has just connected with it. Without encryption, every process may join a group. */
async function readKey({ settings, folder }: Context): Promise<Uint8Array> {
  if (readInsecure(settings)) return new Uint8Array();
  const path = fromFolder(folder, settings.text('key-file') as string);
  const { key } = await readKeyFile(path, ['client', 'observer', 'gateway', 'cluster']);
  const { sends, classKeys } = clientKeyRing(nodeCrypto, key);
  return classKeys.get(sends)?.[0] as Uint8Array;
}

/** Null on a system without abstract sockets. */
export function openLocalLinks(context: Context): LocalLinks | null {
  if (process.platform !== 'linux') return null;
  const key = readKey(context).catch((error: Error) => {
    context.output.message(`Warning: the service cannot be part of a group. ${error.message}`);
    return randomBytes(KEY_BYTES);
  });
  return new SocketLinks(key, context.output.message);
}
