// Measures the minimum cost of a request: two processes exchange datagrams and do nothing else. `server` replies to
// each datagram with a smaller one. `client` keeps a given number of requests in flight, several per datagram, and
// counts the responses.
//
// Datagrams are encrypted as in bramble, with ChaCha20-Poly1305 and a counter as the nonce. No bramble code is used.

import { createCipheriv, createDecipheriv } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';

export interface EchoOptions {
  readonly port: number;
  readonly seconds: number;
  readonly isEncrypted: boolean;
  readonly inFlight: number;
  readonly perDatagram: number;
}

/** The sizes of a 100-byte append request and its response, including headers. */
const REQUEST_BYTES = 150;
const RESPONSE_BYTES = 50;
const ALGORITHM = 'chacha20-poly1305';
const CIPHER_OPTIONS = { authTagLength: 16 } as const;
const key = Buffer.alloc(32, 7);

let nonceCounter = 0;
function seal(plaintext: Buffer, isEncrypted: boolean): Buffer[] {
  if (!isEncrypted) return [plaintext];
  const nonce = Buffer.alloc(12);
  nonce.writeUIntLE(++nonceCounter, 0, 6);
  const cipher = createCipheriv(ALGORITHM, key, nonce, CIPHER_OPTIONS);
  const sealed = cipher.update(plaintext);
  cipher.final();
  return [nonce, sealed, cipher.getAuthTag()];
}

function open(datagram: Buffer, isEncrypted: boolean): Buffer {
  if (!isEncrypted) return datagram;
  const decipher = createDecipheriv(ALGORITHM, key, datagram.subarray(0, 12), CIPHER_OPTIONS);
  decipher.setAuthTag(datagram.subarray(-16));
  const plaintext = decipher.update(datagram.subarray(12, -16));
  decipher.final();
  return plaintext;
}

const { port, seconds, isEncrypted, inFlight, perDatagram } = JSON.parse(
  process.argv.at(-1) ?? '',
) as EchoOptions;
const socket = createSocket({ type: 'udp4', recvBufferSize: 1 << 20 }).bind(0, '127.0.0.1');
await once(socket, 'listening');
if (process.argv[2] === 'server') {
  socket.on('message', (datagram, from) => {
    const requests = open(datagram, isEncrypted).length / REQUEST_BYTES;
    socket.send(seal(Buffer.alloc(requests * RESPONSE_BYTES), isEncrypted), from.port);
  });
  process.stdout.write(`${socket.address().port}\n`);
} else {
  const sendRequests = (): void =>
    socket.send(seal(Buffer.alloc(perDatagram * REQUEST_BYTES), isEncrypted), port, '127.0.0.1');
  let responses = 0;
  socket.on('message', (datagram) => {
    responses += open(datagram, isEncrypted).length / RESPONSE_BYTES;
    sendRequests();
  });
  for (let sent = 0; sent < inFlight; sent += perDatagram) sendRequests();
  setTimeout(() => {
    process.stdout.write('begin\n');
    const before = { responses, cpu: process.cpuUsage(), at: performance.now() };
    setTimeout(() => {
      process.stdout.write('end\n');
      const { user, system } = process.cpuUsage(before.cpu);
      const operations = responses - before.responses;
      const perSecond = (operations * 1_000) / (performance.now() - before.at);
      const result = { operations, perSecond, cpuSeconds: (user + system) / 1e6 };
      process.stdout.write(`${JSON.stringify(result)}\n`, () => process.exit(0));
    }, seconds * 1_000);
  }, 500);
}
