// Receivers for Alertmanager's notifications, on the controller's address in the test network.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { eventually, freePort, startProgram, type Teardown } from '../processes.ts';
import { CACHE } from './image.ts';

export interface Receiver {
  /** A URL, or HOST:PORT for SMTP. */
  readonly address: string;
  messages(): Promise<readonly string[]>;
}

async function listen(t: Teardown, server: Server, host: string): Promise<string> {
  await once(server.listen(0, host), 'listening');
  t.teardown(() => void server.close());
  return `${host}:${(server.address() as AddressInfo).port}`;
}

export async function startWebhook(t: Teardown, host: string): Promise<Receiver> {
  const bodies: string[] = [];
  const server = createHttpServer(async (request, response) => {
    bodies.push(await text(request));
    response.setHeader('connection', 'close').end();
  });
  return { address: `http://${await listen(t, server, host)}/hook`, messages: async () => bodies };
}

/** An SMTP server that accepts every message, without TLS or authentication. */
export async function startMailbox(t: Teardown, host: string): Promise<Receiver> {
  const mails: string[] = [];
  const server = createServer((socket) => {
    let mail: string | null = null;
    socket.write('220 ready\r\n');
    const lines = createInterface(socket).on('error', () => {});
    lines.on('line', (line) => {
      if (mail !== null && line !== '.') mail += `${line}\n`;
      else if (line === 'QUIT') socket.end('221 bye\r\n');
      else {
        if (mail !== null) mails.push(mail);
        mail = line === 'DATA' ? '' : null;
        socket.write(mail === null ? '250 ok\r\n' : '354 continue\r\n');
      }
    });
  });
  return { address: await listen(t, server, host), messages: async () => mails };
}

/** A real ntfy server, from conda-forge. Its messages have the form `TITLE: TEXT`. */
export async function startNtfy(t: Teardown, host: string): Promise<Receiver> {
  const prefix = join(CACHE, 'ntfy');
  const program = join(prefix, 'bin', 'ntfy');
  if (!existsSync(program)) {
    const create = ['create', '--yes', '--quiet', '--prefix', prefix, '--channel', 'conda-forge', 'ntfy'];
    await promisify(execFile)('micromamba', create);
  }
  const at = `${host}:${await freePort()}`;
  // The test polls more often than the default rate limit allows.
  startProgram(t, program, ['serve', '--listen-http', at, '--visitor-request-limit-burst', '1000000']);
  const address = `http://${at}/alerts`;
  const messages = async (): Promise<string[]> => {
    const lines = (await (await fetch(`${address}/json?poll=1`)).text()).split('\n').filter(Boolean);
    return lines.map((line) => JSON.parse(line)).map(({ title, message }) => `${title}: ${message}`);
  };
  await eventually(() => messages().then(Boolean, () => false), 'ntfy listens');
  return { address, messages };
}
