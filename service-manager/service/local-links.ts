/** The links between the members of a group on one machine, as JSON lines over Linux's abstract Unix sockets. */

import { hash } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import process from 'node:process';
import { parseValue } from '../../core/client/recipes/layout.ts';
import { untilAborted } from '../../host/process/stop-signal.ts';
import { DISMISSALS, type Link, type LinkMessage, type LocalLinks } from '../life-cycle/group-link.ts';

/** Any process on the machine can connect. */
const LINE_CHARACTERS_MAX = 256;

const pathOf = (address: string): string => `\0bramble-group-${hash('sha256', address)}`;

function isValid(message: LinkMessage): boolean {
  if (message.type === 'up') return Number.isFinite(message.remainingMs);
  return message.type !== 'stop' || DISMISSALS.includes(message.reason);
}

function linkOver(socket: Socket): Link {
  // An error also closes the socket.
  socket.unref().on('error', () => {});
  return {
    listen(onMessage, onClose) {
      let rest = '';
      socket.setEncoding('utf8').on('close', onClose);
      socket.on('data', (text: string) => {
        const lines = (rest + text).split('\n');
        rest = lines.pop() as string;
        for (const value of lines) {
          const message = parseValue<LinkMessage>({ value }, { type: 'string' });
          if (message !== null && isValid(message)) onMessage(message);
        }
        if (rest.length > LINE_CHARACTERS_MAX) socket.destroy();
      });
    },
    send: (message) => void socket.write(`${JSON.stringify(message)}\n`),
    close: () => socket.destroySoon(),
  };
}

/** Null on a system without abstract sockets. */
export const localLinks: LocalLinks | null =
  process.platform !== 'linux'
    ? null
    : {
        async listen(address, signal, onLink) {
          const server = createServer((socket) => onLink(linkOver(socket))).unref();
          server.on('error', () => {}).listen(pathOf(address));
          const isListening = await once(server, 'listening').then(
            () => true,
            () => false,
          );
          if (isListening) void untilAborted(signal).then(() => server.close());
          return isListening;
        },
        connect(address) {
          const socket = connect(pathOf(address));
          return once(socket, 'connect').then(
            () => linkOver(socket),
            () => null,
          );
        },
      };
