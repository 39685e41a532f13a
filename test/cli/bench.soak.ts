// `bramble bench` leaves a cluster's data as it found it, however the command ends.

import test, { type ExecutionContext } from 'ava';
import type { BenchResult } from '#cli/benchmark/run.ts';
import { connectTo, eventually, type ServerOptions, startServer } from '../support/processes.ts';

async function startWithData(t: ExecutionContext, options: ServerOptions = {}) {
  const server = await startServer(t, options);
  const client = await connectTo(t, server);
  await client.kv.put('bench-mine', 'kept');
  await client.logs.create('bench');
  const contents = async () => ({
    logs: (await client.logs.list()).map(({ name }) => name),
    keys: (await client.kv.snapshot('')).entries.map(({ key }) => key),
    locks: await client.locks.list(),
  });
  const before = await contents();
  /** Starts a workload that does not end by itself, and waits until it has changed the cluster. */
  const startEndless = async (workload: string, kind: keyof typeof before, ...flags: string[]) => {
    const running = server.start([
      'bench',
      '--workloads',
      workload,
      '--clients',
      '3',
      '--duration',
      '1h',
      ...flags,
    ]);
    await eventually(async () => (await contents())[kind].length > before[kind].length, `new ${kind}`);
    return running;
  };
  return { server, client, contents, before, startEndless };
}

test.serial('bench: reports every workload and removes its data', async (t) => {
  const { server, contents, before } = await startWithData(t);
  const workloads = ['lock', 'contended', 'append', 'get', 'put'];
  const flags = ['--workloads', workloads.join(), '--clients', '3', '--duration', '100ms', '--json'];
  const { code, stdout, stderr } = await server.run(['bench', ...flags]);
  t.is(code, 0, stderr);
  const results = String(stdout)
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as BenchResult);
  t.deepEqual(
    results.map(({ workload }) => workload),
    workloads,
  );
  for (const { clients, operations, perSecond, p50Ms, p99Ms, maxMs } of results) {
    t.is(clients, 3);
    t.true(operations >= 3 && perSecond > 0 && p50Ms > 0 && p50Ms <= p99Ms && p99Ms <= maxMs);
  }
  t.deepEqual(await contents(), before);
});

test.serial(
  'bench: removes its data after a signal, a closed stdout or an error, or says how to',
  async (t) => {
    const { server, client, contents, before, startEndless } = await startWithData(t);
    for (const [workload, kind, signal] of [
      ['append', 'logs', 'SIGINT'],
      ['put', 'keys', 'SIGTERM'],
      ['contended', 'locks', 'SIGINT'],
    ] as const) {
      const running = await startEndless(workload, kind);
      running.kill(signal);
      t.like(await running.ended, { signal, stderr: '' });
      t.deepEqual(await contents(), before);
    }

    const piped = server.start([
      'bench',
      '--workloads',
      'append,get',
      '--clients',
      '1',
      '--duration',
      '50ms',
    ]);
    piped.child.stdout?.destroy();
    t.is((await piped.ended).code, 0);
    t.deepEqual(await contents(), before);

    const refused = await startEndless('append', 'logs');
    await client.logs.delete((await contents()).logs.find((name) => !before.logs.includes(name)) as string);
    t.is((await refused.ended).code, 4);
    t.notRegex((await refused.ended).stderr, /may remain/);

    const orphaned = await startEndless('append', 'logs', '--timeout', '2s');
    await server.kill();
    const { code, stderr } = await orphaned.ended;
    t.true(code === 3 || code === 5, stderr);
    t.regex(stderr, /Remove it with: bramble log delete bench-[0-9a-f]{12}/);
  },
);
