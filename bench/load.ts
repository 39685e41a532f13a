// The load generator for bramble's library and for both systems' HTTP gateways. etcd/load.go and nats/load.go are
// those for the other systems' own protocols.
// Argument: a Target. It runs one round for each RoundRequest on stdin, and exits when stdin closes.

import { randomBytes } from 'node:crypto';
import { Agent, request } from 'node:http';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '#core/client/client.ts';
import { cipherLibrary } from '#core/node/crypto.ts';
import { type CountedClient, connectWithCounters } from './client.ts';
import { nextRecord, randomText } from './payloads.ts';
import { quantile } from './results.ts';
import type { RoundRequest, RoundResult, Target, Workload } from './workloads.ts';

/** Performs one operation as the client with this index. */
type Operation = (index: number) => Promise<unknown>;
/** Sends an HTTP request as that client. Resolves to the response's body, if the workload needs it. */
type Send = (index: number, method: string, path: string, body?: string) => Promise<string>;

const { servers, keyFile } = JSON.parse(process.argv.at(-1) ?? '') as Target;
const connections: CountedClient[] = [];
const agents: Agent[] = [];
let hasWatches = false;
let endRound: (() => Promise<unknown>) | null = null;
let onChange = (): void => {};

/** Opens the watches for this and all later rounds. */
async function openWatches({
  count,
  connections: width,
  idle,
}: NonNullable<Workload['watches']>): Promise<void> {
  hasWatches = true;
  for (let first = 0; first < width; first++) {
    const { client } = await connectWithCounters(servers, keyFile);
    const { revision: since } = await client.kv.snapshot('idle/');
    const watch = async (prefix: string): Promise<void> => {
      for await (const _ of client.kv.watch(prefix, { since, keys: [] })) onChange();
    };
    for (let index = first; index < count; index += width) void watch(idle ? `idle/${index}/` : 'bench-0');
  }
}

function changes(count: number): Promise<void> {
  let remaining = count;
  return new Promise((resolve) => {
    onChange = () => --remaining === 0 && resolve();
  });
}

/** Reads the next record of a log, and starts over after the last. */
async function scanOperation(client: Client, { sizeBytes, records = 0 }: Workload): Promise<Operation> {
  const log = `scan-${sizeBytes}`;
  if (!(await client.logs.list()).some(({ name }) => name === log)) {
    await client.logs.create(log);
    let remaining = records;
    const fill = async (): Promise<void> => {
      while (remaining-- > 0) await client.append(log, nextRecord(sizeBytes));
    };
    await Promise.all(Array.from({ length: 16 }, fill));
  }
  let iterator = client.tail(log);
  return async () => {
    while ((await iterator.next()).done) iterator = client.tail(log);
  };
}

/** Resolves to the name of a log in which the workload's jobs wait. */
async function fillQueue({ sizeBytes, records = 0, jobMs = 0 }: Workload): Promise<string> {
  connections[0] ??= await connectWithCounters(servers, keyFile);
  const { client } = connections[0];
  const log = `work-${jobMs}`;
  if (!(await client.logs.list()).some(({ name }) => name === log)) await client.logs.create(log);
  const [{ waiting = 0 } = {}] = await client.queues.list(log);
  const batch = Array.from({ length: 125 }, () => ({ append: log, data: randomText(sizeBytes) }));
  for (let count = waiting; count < records; count += batch.length) await client.write(batch);
  return log;
}

/** Each client is a worker until the round ends. An operation lasts from one of its commits to the next. */
async function workOperation(clients: readonly Client[], workload: Workload): Promise<Operation> {
  const { jobMs = 0 } = workload;
  const log = await fillQueue(workload);
  const stop = new AbortController();
  const commits = clients.map(() => Promise.withResolvers<void>());
  const workers = clients.map((client, index) =>
    client.queues
      .work(
        log,
        'bench',
        async (_record, { commit }) => {
          if (jobMs > 0) await sleep(jobMs);
          await commit();
          commits[index]?.resolve();
          commits[index] = Promise.withResolvers();
        },
        { signal: stop.signal },
      )
      .catch((error: unknown) => error === stop.signal.reason || Promise.reject(error)),
  );
  endRound = () => {
    stop.abort();
    return Promise.all(workers);
  };
  return async (index) => commits[index]?.promise;
}

async function libraryOperation(workload: Workload, clients: number): Promise<Operation> {
  const count = workload.connection === 'shared' ? 1 : clients;
  while (connections.length < count) connections.push(await connectWithCounters(servers, keyFile));
  const client = (index: number) => (connections[index % count] as CountedClient).client;
  const value = randomText(workload.sizeBytes);
  switch (workload.type) {
    case 'lock':
      return async (index) =>
        (await client(index).lock(workload.contended ? 'bench' : `bench-${index}`)).release();
    case 'append': {
      if (!(await client(0).logs.list()).some(({ name }) => name === 'bench'))
        await client(0).logs.create('bench');
      return (index) => client(index).append('bench', nextRecord(workload.sizeBytes));
    }
    case 'put': {
      const { watches } = workload;
      if (watches !== undefined && !hasWatches) await openWatches(watches);
      const put: Operation = (index) => client(index).kv.put(`bench-${index}`, value);
      return watches?.idle === false ? (index) => Promise.all([changes(watches.count), put(index)]) : put;
    }
    case 'scan':
      return scanOperation(client(0), workload);
    case 'work':
      return workOperation(
        Array.from({ length: clients }, (_, index) => client(index)),
        workload,
      );
    case 'read':
      await client(0).kv.put('bench', value);
      return (index) => client(index).kv.get('bench');
  }
}

/** Each client is a worker until the round ends. An operation claims a job and completes it. */
async function gatewayWorkOperation(workload: Workload, send: Send): Promise<Operation> {
  const queue = `/v1/queues/${await fillQueue(workload)}/bench`;
  const workers = Array.from(
    { length: workload.clients },
    () => `${queue}/workers/${randomBytes(16).toString('hex')}`,
  );
  const sendAll = (method: string) => Promise.all(workers.map((path, index) => send(index, method, path)));
  await sendAll('PUT');
  endRound = () => sendAll('DELETE');
  return async (index) => {
    let claim: string | undefined;
    while (claim === undefined)
      ({ claim } = JSON.parse(await send(index, 'POST', `${workers[index]}/claim`)));
    await send(index, 'POST', `${queue}/claims/${claim}/complete`);
  };
}

async function gatewayOperation(workload: Workload, gateway: string): Promise<Operation> {
  const { type, sizeBytes } = workload;
  const [host, port] = gateway.split(':');
  const send: Send = (index, method, path, body) =>
    new Promise((resolve, reject) => {
      agents[index] ??= new Agent({ keepAlive: true, maxSockets: 1 });
      request({ agent: agents[index], host, port, method, path }, (response) => {
        const { statusCode = 0 } = response;
        if (statusCode >= 300) reject(new Error(`${method} ${path} returned status ${statusCode}`));
        let text = '';
        if (type === 'work') response.on('data', (chunk) => (text += chunk));
        response
          .on('end', () => resolve(text))
          .on('error', reject)
          .resume();
      })
        .on('error', reject)
        .end(body);
    });
  if (type === 'work') return gatewayWorkOperation(workload, send);
  const value = randomText(sizeBytes);
  const isEtcd = keyFile === null;
  const put = (index: number, key: string): Promise<string> =>
    isEtcd
      ? send(index, 'POST', '/v3/kv/put', JSON.stringify({ key: btoa(key), value: btoa(value) }))
      : send(index, 'PUT', `/v1/kv/${key}`, value);
  if (type === 'put') return (index) => put(index, `bench-${index}`);
  await put(0, 'bench');
  const range = JSON.stringify({ key: btoa('bench') });
  return (index) =>
    isEtcd ? send(index, 'POST', '/v3/kv/range', range) : send(index, 'GET', '/v1/kv/bench');
}

async function runRound({ workload, seconds, warmUpSeconds, gateway }: RoundRequest): Promise<RoundResult> {
  const operation = await (gateway === null
    ? libraryOperation(workload, workload.clients)
    : gatewayOperation(workload, gateway));
  // Handshakes and new sessions must not use up the warm-up.
  await Promise.all(Array.from({ length: workload.clients }, (_, index) => operation(index)));
  const datagramsSent = (): number => connections.reduce((sum, each) => sum + each.datagrams(), 0);
  const latenciesMs: number[] = [];
  let allOperations = workload.clients;
  const firstSample = Promise.withResolvers<void>();
  let phase: 'warm-up' | 'measuring' | 'done' = 'warm-up';
  const loops = Promise.all(
    Array.from({ length: workload.clients }, async (_, index) => {
      // A worker is in the middle of a job by now, and the rest of that job would count as a whole one.
      if (workload.jobMs) await operation(index);
      while (phase !== 'done') {
        if (workload.pauseMs) await sleep(workload.pauseMs);
        const startedAt = performance.now();
        await operation(index);
        allOperations += 1;
        if (phase !== 'measuring') continue;
        latenciesMs.push(performance.now() - startedAt);
        firstSample.resolve();
      }
    }),
  );
  await Promise.race([sleep(warmUpSeconds * 1_000), loops]);
  const before = { cpu: process.cpuUsage(), datagrams: datagramsSent(), at: performance.now() };
  phase = 'measuring';
  process.stdout.write('begin\n');
  // On a slow machine, one operation can outlast a short round, which would then have no figure.
  await Promise.race([Promise.all([sleep(seconds * 1_000), firstSample.promise]), loops]);
  phase = 'done';
  process.stdout.write('end\n');
  const elapsedSeconds = (performance.now() - before.at) / 1_000;
  const { user, system } = process.cpuUsage(before.cpu);
  const datagrams = datagramsSent() - before.datagrams;
  await loops;
  await endRound?.();
  endRound = null;
  latenciesMs.sort((a, b) => a - b);
  return {
    operations: latenciesMs.length,
    allOperations,
    perSecond: latenciesMs.length / elapsedSeconds,
    meanMs: latenciesMs.reduce((sum, each) => sum + each, 0) / latenciesMs.length,
    p50Ms: quantile(latenciesMs, 0.5),
    p99Ms: quantile(latenciesMs, 0.99),
    cpuSeconds: (user + system) / 1e6,
    ...(gateway === null ? { datagrams, cipher: cipherLibrary() } : {}),
  };
}

for await (const line of createInterface({ input: process.stdin })) {
  process.stdout.write(`${JSON.stringify(await runRound(JSON.parse(line) as RoundRequest))}\n`);
}
await Promise.all(connections.map(({ client }) => client.close()));
process.exit(0);
