// A smoke test of each main feature with real processes: three servers, the command line, the library, a gateway and an
// agent.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { connect } from '#core/index.ts';
import type { LabDescription } from '../../lab/local/cluster.ts';
import { startAgent } from '../support/agents.ts';
import { Cluster } from '../support/cluster.ts';
import { startGateway } from '../support/gateways.ts';
import {
  bramble,
  ENTRY,
  eventually,
  freePort,
  sharedServer,
  startBramble,
  startServer,
  temporaryFolder,
  WAIT_TIMEOUT_MS,
} from '../support/processes.ts';

const server = sharedServer(test, { secure: true });

/** Runs a command that must succeed, and returns its output. */
async function output(t: ExecutionContext, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await server().run([...args, '--timeout', `${WAIT_TIMEOUT_MS}ms`]);
  t.is(code, 0, stderr);
  return stdout.toString();
}

test.serial('command line: a lock excludes others, and its command appends to the guarded log', async (t) => {
  const holder = await server().hold('files');
  t.is((await server().run(['lock', 'files', '--try'])).code, 1);
  const job = server().start(['lock', 'files', '--', process.execPath, ENTRY, 'append', 'file_0', 'hello']);
  holder.kill('SIGINT');
  const { code, stderr } = await job.ended;
  t.is(code, 0, stderr);
  t.is(await output(t, 'read', 'file_0'), 'hello\n');
});

test.serial('command line: a key survives backup and restore into a new cluster', async (t) => {
  const folder = temporaryFolder(t);
  const [file, dataDir] = [join(folder, 'backup'), join(folder, 'data')];
  await output(t, 'kv', 'put', 'colour', 'red');
  await output(t, 'backup', file);
  const listen = `127.0.0.1:${await freePort()}`;
  const { code, stderr } = await bramble(t, ['restore', file, '--data', dataDir, '--listen', listen]);
  t.is(code, 0, stderr);
  const restored = await startServer(t, { dataDir, listen });
  t.is((await restored.run(['kv', 'get', 'colour'])).stdout.toString(), 'red\n');
});

test.serial('agent: reports its server as the leader and exports metrics', async (t) => {
  const agent = await startAgent(t, server());
  await eventually(async () => (await agent.view()).leader === 'n1', 'the agent sees the leader');
  t.regex(await (await agent.get('/metrics')).text(), /^bramble_\w+(?:\{.*\})? \d/m);
});

test.serial('three servers: a lock, a record and a key survive kill -9 of the leader', async (t) => {
  const cluster = await Cluster.start(t, 3);
  const client = await cluster.connect();
  const lock = await client.lock('files', { ttlMs: 60_000 });
  await client.append('file_0', 'before', { lock });
  await client.kv.put('colour', 'red');
  await cluster.kill(await cluster.leader(client));
  await client.append('file_0', 'after', { lock });
  const { records } = await client.read('file_0');
  t.deepEqual(
    records.map(({ text }) => text),
    ['before', 'after'],
  );
  t.is((await client.kv.get('colour'))?.value, 'red');
  await lock.release();
  t.true((await client.lock('files')).token > lock.token);
});

test.serial('gateway: the library reads a key that was written over HTTP', async (t) => {
  const { address } = await startServer(t);
  const gateway = await startGateway(t, [address]);
  t.is((await gateway.ask('/kv/greeting', { method: 'PUT', body: 'hello' })).status, 200);
  t.is(await (await gateway.ask('/kv/greeting')).text(), 'hello');
  const client = await connect({ servers: [address], insecure: true, timeoutMs: WAIT_TIMEOUT_MS });
  t.is((await client.kv.get('greeting'))?.value, 'hello');
  await client.close();
});

test.serial('lab: starts, serves the console, and stops on Ctrl-C', async (t) => {
  const lab = startBramble(t, ['lab', '--nodes', '1', '--no-workload', '--json']);
  const { console: url, keyFile, historyFile } = JSON.parse(await lab.line(/^\{"servers"/)) as LabDescription;
  t.regex(await (await fetch(url)).text(), /<title>.*bramble/i);
  t.true(existsSync(keyFile));
  t.is(readFileSync(historyFile, 'utf8'), '', 'there is no workload, so the history is empty');
  lab.kill('SIGINT');
  t.is((await lab.ended).code, 0, lab.stderr);
  t.false(existsSync(keyFile), 'the temporary folder is removed');
});
