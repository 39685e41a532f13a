/**
 * Lets a server that cannot start on a read-only disk tell its agent so. It can write no file, and responds to no
 * request, so it connects to an abstract socket (unix(7)), which only Linux has. The connection is the whole message.
 */

import { connect, createServer } from 'node:net';
import { portOf } from '../installation/addresses.ts';

const socketOf = (node: string, address: string): string => `\0bramble/read-only/${node}/${portOf(address)}`;

/** Resolves whether or not an agent listens. */
export function sendReadOnlyNotice(node: string, address: string): Promise<void> {
  return new Promise((resolve) => {
    const socket = connect(socketOf(node, address), () => socket.destroy());
    socket.on('error', () => {}).on('close', () => resolve());
  });
}

/** Listens until the process exits. Without the socket, such a server shows only as down. */
export function onReadOnlyNotice(node: string, address: string, listener: () => void): void {
  createServer((socket) => {
    socket.destroy();
    listener();
  })
    .on('error', () => {})
    .listen(socketOf(node, address))
    .unref();
}
