// Requests as bytes, for what `fetch` does not send.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { TestGateway } from '../support/gateways.ts';

export function connectTo({ url }: TestGateway, localAddress = '127.0.0.1'): Socket {
  const port = Number(new URL(url).port);
  return connect({ host: '127.0.0.1', port, localAddress }).on('error', () => {});
}

/**
 * Sends the bytes, closes the sending half, and resolves to all that the gateway sends. An abandoned request and its
 * close reach the gateway together.
 */
export async function sendRaw(gateway: TestGateway, request: string, isAbandoned = false): Promise<string> {
  // Otherwise the gateway may respond before this process has closed its half.
  if (isAbandoned) gateway.running.kill('SIGSTOP');
  const socket = connectTo(gateway).end(request);
  if (isAbandoned) socket.once('finish', () => gateway.running.kill('SIGCONT'));
  const parts: Buffer[] = [];
  socket.on('data', (part: Buffer) => parts.push(part));
  await once(socket, 'close');
  return Buffer.concat(parts).toString();
}

export const statusesOf = (responses: string): number[] =>
  [...responses.matchAll(/^HTTP\/1\.1 (\d+)/gm)].map(([, status]) => Number(status));
