// Real incidents beside a real agent, without a service manager.

import { join } from 'node:path';
import test from 'ava';
import type { ClusterView } from '../../agent/api.ts';
import { connect } from '../../core/index.ts';
import { findProblems, shownIn } from '../../problems/find.ts';
import { statusFacts } from '../../problems/status-facts.ts';
import { startAgent } from '../support/agents.ts';
import {
  bramble,
  eventually,
  freePort,
  startBramble,
  startServer,
  temporaryFolder,
} from '../support/processes.ts';
import { serve } from './serve.ts';

test('agent: lists a crash loop, a dead gateway, and what Prometheus does or does not say', async (t) => {
  let series: object[] | null = null;
  const prometheus = await serve(t, (_, response) => {
    if (series === null) response.destroy();
    else response.end(JSON.stringify({ data: { result: series.map((metric) => ({ metric })) } }));
  });
  let server = await startServer(t);
  const flags = ['--gateway', `http://127.0.0.1:${await freePort()}`, '--prometheus', `http://${prometheus}`];
  const agent = await startAgent(t, server, { flags });
  const read = async () => (await (await agent.get('/api/status?facts=1')).json()) as ClusterView;
  const lists = (...codes: string[]) =>
    eventually(async () => {
      const found = (await read()).problems?.map(({ code }) => code).filter((code) => code !== 'cpu-starved');
      return found?.join() === codes.join();
    }, codes.join());
  await lists('gateway-down', 'prometheus-down');
  series = [];
  await lists('gateway-down', 'prometheus-blind');
  series = [{}, { code: 'exporter-down', node: 'n1' }];
  await lists('gateway-down', 'exporter-down');

  for (const signal of ['SIGKILL', 'SIGTERM', 'SIGKILL', 'SIGKILL'] as const) {
    server.running.kill(signal);
    await server.running.ended;
    await eventually(async () => (await read()).leader === null, 'the agent misses the server');
    server = await startServer(t, { dataDir: server.dataDir, listen: server.address });
    await eventually(async () => (await read()).leader !== null, 'the agent sees the new server');
  }
  await lists('server-crashing', 'gateway-down', 'exporter-down');
  t.like((await read()).facts?.nodes[0]?.agent, { crashes: 3, reboots: 0 });
  t.regex(
    await (await agent.get('/metrics')).text(),
    /^bramble_problem\{.*code="server-crashing".*own="1".*\} 1$/m,
  );
});

test('a server with another key says so, with a code', async (t) => {
  const folder = temporaryFolder(t);
  const [n1, n2] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const keyOf = (name: string): string => join(folder, `${name}.key`);
  await Promise.all(['right', 'wrong'].map((name) => bramble(t, ['key', 'new', keyOf(name)])));
  const start = (node: string, listen: string, key: string) =>
    startBramble(t, [
      'server',
      '--node',
      node,
      '--listen',
      listen,
      '--data',
      join(folder, node),
      '--key-file',
      keyOf(key),
      '--peers',
      `n1=${n1},n2=${n2}`,
    ]);
  start('n1', n1, 'right');
  const second = start('n2', n2, 'right');
  const client = await connect({ servers: [n1], keyFile: keyOf('right') });
  t.teardown(() => client.close());
  const codes = async (): Promise<string[]> => {
    const status = await client.status().catch(() => null);
    return status === null
      ? ['no status']
      : shownIn('doctor', findProblems(statusFacts(status, null))).map(({ code }) => code);
  };
  await eventually(async () => (await codes()).length === 0, 'the cluster has formed');
  second.kill('SIGKILL');
  await second.ended;
  await eventually(async () => (await codes()).includes('no-leader'), 'n1 is alone');
  t.false((await codes()).includes('wrong-key'));
  start('n2', n2, 'wrong');
  await eventually(async () => (await codes()).includes('wrong-key'), 'n1 names the key');
});
