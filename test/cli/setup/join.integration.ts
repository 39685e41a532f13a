// A client joins a real server, and an agent provides what a joining node needs.

import { once } from 'node:events';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import test from 'ava';
import { formatKeyFile } from '#core/wire/keys.ts';
import { deriveKeyFile } from '#host/installation/files.ts';
import { encodeInvitation } from '#node-manager/setup/invitation.ts';
import { probeInbound } from '#node-manager/setup/ports.ts';
import { sendProbe } from '../../../agent/http/probe.ts';
import { startAgent } from '../../support/agents.ts';
import { bramble, eventually, freePort, startServer, temporaryFolder } from '../../support/processes.ts';

test('a client joins from stdin or a file, needs no flags afterwards, and keeps its key', async (t) => {
  const server = await startServer(t, { secure: true });
  const folder = temporaryFolder(t);
  const run = (args: string[], input = '') =>
    bramble(t, args, { folder, input, environment: { XDG_CONFIG_HOME: folder } });
  const invite = (key: string) => encodeInvitation({ type: 'client', servers: [server.address], key });
  const line = invite(deriveKeyFile(readFileSync(server.environment.BRAMBLE_KEY_FILE!, 'utf8'), 'client')!);
  t.like(await run(['join'], line), { code: 0 });
  t.is(statSync(join(folder, 'bramble/client.key')).mode & 0o777, 0o600);
  writeFileSync(join(folder, 'invitation.txt'), `\ufeff${line}\r\n`);
  t.like(await run(['join', 'invitation.txt']), { code: 0 });
  const foreign = invite(formatKeyFile({ role: 'client', bytes: new Uint8Array(32).fill(1) }));
  t.regex((await run(['join'], foreign)).stderr, /another cluster/);
  t.like(await run(['status', '--json']), { code: 0, stderr: '' });
});

test('the firewall test waits for an agent that is restarting', async (t) => {
  const port = await freePort();
  await using agent = createServer((_request, response) => {
    void sendProbe('127.0.0.1', new URLSearchParams(`port=${port}`)).then(() => response.end());
  });
  agent.once('connection', (socket) => socket.destroy());
  await once(agent.listen(0, '127.0.0.1'), 'listening');
  t.is(await probeInbound(`127.0.0.1:${port}`, `127.0.0.1:${(agent.address() as AddressInfo).port}`), 'open');
});

test('an agent records the members, and sends a probe to its caller', async (t) => {
  const server = await startServer(t);
  const path = join(temporaryFolder(t), 'members');
  const agent = await startAgent(t, server, { flags: ['--members-file', path] });
  await eventually(() => existsSync(path), 'the file is written');
  t.is(readFileSync(path, 'utf8'), `${server.address}\n`);
  const port = await freePort();
  t.is(await probeInbound(`127.0.0.1:${port}`, new URL(agent.url).host), 'open');
  for (const query of ['', 'port=0', `port=${port}&host=localhost`])
    t.is((await agent.get(`/api/probe?${query}`)).status, 400);
});
