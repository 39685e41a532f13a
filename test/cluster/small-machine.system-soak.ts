// Three nodes, each with a server, an agent and a gateway, carry ordinary load within the limits of a small board.
// A release checks the memory for a minute. `npm run bench:small-machine` measures slow cores, and needs an idle machine.

import { chmodSync, writeFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { connect } from '#core/index.ts';
import { TOKEN } from '../support/agents.ts';
import { programFor } from '../support/build.ts';
import { limited } from '../support/cgroup.ts';
import { bramble, freePort, type Running, temporaryFolder } from '../support/processes.ts';
import { isSearch } from '../support/scale.ts';

const MEMORY_BYTES = 256_000_000;
const SYNC_MS = 30;

async function runLoad(t: ExecutionContext, cores: number, loadMs: number) {
  t.timeout(loadMs + 600_000);
  const folder = temporaryFolder(t);
  const program = await programFor();
  const [keyFile, tokenFile] = [join(folder, 'cluster.key'), join(folder, 'agent.token')];
  await bramble(t, ['key', 'new', keyFile]);
  writeFileSync(tokenFile, TOKEN, { mode: 0o600 });
  const address = async () => `127.0.0.1:${await freePort()}`;
  const nodes = [];
  for (const id of ['n1', 'n2', 'n3'])
    nodes.push({
      id,
      server: await address(),
      agent: await address(),
      gateway: await address(),
      group: limited(t, id, { cores, bytes: MEMORY_BYTES }),
    });
  const servers = nodes.map(({ server }) => server);
  const peers = nodes.map(({ id, server }) => `${id}=${server}`).join();
  const agents = nodes.map(({ agent }) => agent).join();
  const processes: Running[] = [];
  const started = nodes.map(async ({ id, server, agent, gateway, group }) => {
    const data = join(folder, id);
    // Each node has its own copy of the program, whose pages count against its limit.
    await group.start('dd', [`if=${program}`, `of=${data}.bin`, 'bs=1M', 'conv=fsync']).ended;
    chmodSync(`${data}.bin`, 0o755);
    for (const line of [
      `server --node ${id} --listen ${server} --data ${data} --peers ${peers} --allow-fault-injection`,
      `gateway --listen ${gateway} --servers ${servers.join()} --open`,
      `agent --node ${id} --listen ${agent} --data ${data}-agent --server ${server} --agents ${agents} --gateway http://${gateway} --token-file ${tokenFile}`,
    ]) {
      const running = group.start(`${data}.bin`, [...line.split(' '), '--key-file', keyFile]);
      processes.push(running);
      // As in the server's unit.
      if (line.startsWith('server')) setPriority(running.pid, -10);
      await running.line(/"event":"listening"/);
    }
  });
  await Promise.all(started);
  const request = async (host: string, path: string, options: RequestInit = {}) => {
    const response = await fetch(`http://${host}${path}`, options);
    const text = await response.text();
    if (!response.ok) throw new Error(`${path}: ${text}`);
  };
  const newClient = async () => {
    const client = await connect({ servers, keyFile, timeoutMs: 60_000 });
    t.teardown(() => client.close());
    return client;
  };
  const client = await newClient();
  await client.logs.create('events');
  const body = JSON.stringify({ kind: 'slow-disk', delayMs: SYNC_MS, ttlSeconds: 1_200 });
  for (const { agent } of nodes)
    await request(agent, '/api/faults', {
      method: 'POST',
      body,
      headers: { authorization: `Bearer ${TOKEN}` },
    });
  const locks = [];
  while (locks.length < 10) locks.push(await (await newClient()).lock(`held-${locks.length}`));
  const { term } = await client.status();

  const endsAt = performance.now() + loadMs;
  const every = async (intervalMs: number, act: () => unknown) => {
    while (performance.now() < endsAt) await Promise.all([act(), sleep(intervalMs)]);
  };
  // The writers rest for half of each minute, so that the cluster also becomes idle and compacts its heaps.
  const whileBusy = (act: () => Promise<unknown>) => () => performance.now() % 60_000 < 30_000 && act();
  let peakBytes = 0;
  await Promise.all([
    every(
      100,
      whileBusy(() => client.append('events', 'x'.repeat(200))),
    ),
    every(
      500,
      whileBusy(async () => (await client.lock('job')).release()),
    ),
    ...nodes.flatMap(({ id, agent, gateway, group }) => [
      every(
        500,
        whileBusy(async () => {
          await request(gateway, `/v1/kv/${id}`, { method: 'PUT', body: 'value' });
          await request(gateway, `/v1/kv/${id}`);
        }),
      ),
      every(5_000, () => request(agent, '/metrics')),
      every(1_000, () => {
        peakBytes = Math.max(peakBytes, group.privateBytes());
      }),
    ]),
  ]);
  t.log(`a node's private memory peaked at ${Math.round(peakBytes / 1e6)} MB`);
  return {
    elections: (await client.status()).term - term,
    lost: locks.filter(({ held }) => !held).length,
    ended: processes.filter(({ hasEnded }) => hasEnded).map(({ stderr }) => stderr),
    logs: processes.map(({ stderr }) => stderr).join(''),
  };
}

test.serial('a node’s three processes fit into 256 MB, and lose no lock', async (t) => {
  const { logs, lost, ended } = await runLoad(t, 1, 60_000);
  t.deepEqual({ lost, ended }, { lost: 0, ended: [] }, logs);
});

if (isSearch) {
  test.serial('half a core per node: no election, lost lock or killed process in ten minutes', async (t) => {
    const { logs, ...outcome } = await runLoad(t, 0.5, 600_000);
    t.deepEqual(outcome, { elections: 0, lost: 0, ended: [] }, logs);
  });

  // With this share, one garbage collection in the leader can outlast the election timeout.
  test.serial('a quarter of a core per node: no lost lock or killed process in ten minutes', async (t) => {
    const { logs, elections, ...outcome } = await runLoad(t, 0.25, 600_000);
    t.log(`elections: ${elections}`);
    t.deepEqual(outcome, { lost: 0, ended: [] }, logs);
  });
}
