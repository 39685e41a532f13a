// The least that a request can cost: two processes exchange datagrams and do nothing else. `server` answers each
// datagram with a smaller one. `client` keeps a given number of requests in flight, several in a datagram, and counts
// the answers.
//
// Datagrams are sealed as in bramble, by ChaCha20-Poly1305 with a counter as nonce. Nothing else of bramble is used.

import { createCipheriv, createDecipheriv } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';

export interface EchoOrder {
  readonly port: number;
  readonly seconds: number;
  readonly isSealed: boolean;
  readonly inFlight: number;
  readonly perDatagram: number;
}

/** The sizes of an append of 100 bytes and of its answer, headers included. */
const REQUEST_BYTES = 150;
const ANSWER_BYTES = 50;
const ALGORITHM = 'chacha20-poly1305';
const TAG = { authTagLength: 16 } as const;
const key = Buffer.alloc(32, 7);

let counter = 0;
function seal(plaintext: Buffer, isSealed: boolean): Buffer[] {
  if (!isSealed) return [plaintext];
  const nonce = Buffer.alloc(12);
  nonce.writeUIntLE(++counter, 0, 6);
  const cipher = createCipheriv(ALGORITHM, key, nonce, TAG);
  const sealed = cipher.update(plaintext);
  cipher.final();
  return [nonce, sealed, cipher.getAuthTag()];
}

function open(datagram: Buffer, isSealed: boolean): Buffer {
  if (!isSealed) return datagram;
  const decipher = createDecipheriv(ALGORITHM, key, datagram.subarray(0, 12), TAG);
  decipher.setAuthTag(datagram.subarray(-16));
  const plaintext = decipher.update(datagram.subarray(12, -16));
  decipher.final();
  return plaintext;
}

const { port, seconds, isSealed, inFlight, perDatagram } = JSON.parse(process.argv.at(-1) ?? '') as EchoOrder;
const socket = createSocket({ type: 'udp4', recvBufferSize: 1 << 20 }).bind(0, '127.0.0.1');
await once(socket, 'listening');
if (process.argv[2] === 'server') {
  socket.on('message', (datagram, from) => {
    const requests = open(datagram, isSealed).length / REQUEST_BYTES;
    socket.send(seal(Buffer.alloc(requests * ANSWER_BYTES), isSealed), from.port);
  });
  process.stdout.write(`${socket.address().port}\n`);
} else {
  const ask = (): void =>
    socket.send(seal(Buffer.alloc(perDatagram * REQUEST_BYTES), isSealed), port, '127.0.0.1');
  let answers = 0;
  socket.on('message', (datagram) => {
    answers += open(datagram, isSealed).length / ANSWER_BYTES;
    ask();
  });
  for (let asked = 0; asked < inFlight; asked += perDatagram) ask();
  setTimeout(() => {
    process.stdout.write('begin\n');
    const before = { answers, cpu: process.cpuUsage(), at: performance.now() };
    setTimeout(() => {
      process.stdout.write('end\n');
      const { user, system } = process.cpuUsage(before.cpu);
      const operations = answers - before.answers;
      const perSecond = (operations * 1_000) / (performance.now() - before.at);
      const result = { operations, perSecond, cpuSeconds: (user + system) / 1e6 };
      process.stdout.write(`${JSON.stringify(result)}\n`, () => process.exit(0));
    }, seconds * 1_000);
  }, 500);
}
