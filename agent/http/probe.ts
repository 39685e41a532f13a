/**
 * Lets `bramble join` test its machine's firewall. The datagram is empty, and goes only to the address that the TCP
 * handshake has verified, so the route needs no token.
 */

import { createSocket } from 'node:dgram';
import { isIPv6 } from 'node:net';
import { badRequest } from './problem.ts';
import { type HttpResponse, json } from './server.ts';

export async function sendProbe(remoteAddress: string, query: URLSearchParams): Promise<HttpResponse> {
  const port = Number(query.get('port'));
  if (query.size !== 1 || !Number.isInteger(port) || port < 1_024 || port > 65_535 || remoteAddress === '')
    throw badRequest('The only parameter is port, which must be 1024 to 65535');
  const socket = createSocket(isIPv6(remoteAddress) ? 'udp6' : 'udp4');
  const error = await new Promise((resolve) =>
    socket.on('error', resolve).send('', port, remoteAddress, resolve),
  );
  socket.close();
  return json(200, { sent: error === null });
}
