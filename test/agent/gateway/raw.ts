// Requests as bytes, for what `fetch` does not send.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { TestGateway } from '../../support/gateways.ts';

export function connectTo({ url }: TestGateway, localAddress = '127.0.0.1'): Socket {
  const port = Number(new URL(url).port);
  return connect({ host: '127.0.0.1', port, localAddress }).on('error', () => {});
}

/** Sends the bytes, closes the sending half, and resolves to all that the gateway sends. */
export async function sendRaw(gateway: TestGateway, request: string): Promise<string> {
  const socket = connectTo(gateway).end(request);
  const parts: Buffer[] = [];
  socket.on('data', (part: Buffer) => parts.push(part));
  await once(socket, 'close');
  return Buffer.concat(parts).toString();
}

export const statusesOf = (responses: string): number[] =>
  [...responses.matchAll(/^HTTP\/1\.1 (\d+)/gm)].map(([, status]) => Number(status));
