// A load generator process: concurrent callers run one workload in a closed loop. Its argument is a Target in JSON, and
// each input line is a LoadRequest. It prints `begin` and `end` around the measured interval, then a Result in JSON.
// Like a real application, it keeps running between requests. It exits when its input ends.
//
// It drives bramble through the client library, or etcd through its Node client if the first argument is `--etcd3`.

import { createInterface } from 'node:readline';
import { connectWithCounters } from './client.ts';
import { type LoadRequest, quantile, type Result, type Target, type Workload } from './works.ts';

/** Runs one operation for the caller with this index. */
type Operation = (caller: number) => Promise<void>;

interface LoadDriver {
  /** Creates the logs or keys that a workload needs, and returns its operation. */
  prepare(work: Workload): Promise<Operation>;
  datagrams?(): number;
  close(): Promise<void>;
}

async function brambleDriver({ servers, keyFile }: Target): Promise<LoadDriver> {
  const { client, datagrams } = await connectWithCounters(servers, keyFile);
  const prepare = async (work: Workload): Promise<Operation> => {
    if (work.type === 'lock') {
      return async (caller) => {
        const lock = await client.lock(work.shared ? 'bench' : `bench-${caller}`);
        await lock.release();
      };
    }
    if (work.type === 'append') {
      const data = new Uint8Array(Math.max(1, work.size)).fill(120);
      const exists = (await client.logs.list()).some((log) => log.name === 'bench');
      if (!exists) await client.logs.create('bench');
      return async () => void (await client.append('bench', data));
    }
    await client.kv.put('bench', 'x'.repeat(work.size));
    return async () => void (await client.kv.get('bench'));
  };
  return { prepare, datagrams, close: () => client.close() };
}

async function etcdDriver({ servers }: Target): Promise<LoadDriver> {
  const { Etcd3, EtcdLockFailedError } = await import('etcd3');
  const client = new Etcd3({ hosts: servers.map((server) => `http://${server}`) });
  const prepare = async (work: Workload): Promise<Operation> => {
    const value = Buffer.alloc(work.size, 120);
    if (work.type !== 'lock') {
      await client.put('bench').value(value);
      if (work.type === 'read') return async () => void (await client.get('bench').buffer());
      return async (caller) => void (await client.put(`bench-${caller}`).value(value));
    }
    return async (caller) => {
      // etcd's locks are keys too, so their names must differ from the keys that other workloads write.
      const name = work.shared ? 'lock' : `lock-${caller}`;
      for (;;) {
        // This client does not wait for a lock, so a caller that does not get it tries again.
        const lock = await client
          .lock(name)
          .ttl(10)
          .acquire()
          .catch((error) => (error instanceof EtcdLockFailedError ? null : Promise.reject(error)));
        if (lock !== null) return lock.release();
      }
    };
  };
  return { prepare, close: async () => client.close() };
}

const printLine = (line: string): void => void process.stdout.write(`${line}\n`);
const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Runs the workload until V8 has optimized it. With few callers V8 would still be compiling for a minute. */
async function warmUp(operation: Operation, { work, warmUpSeconds }: LoadRequest): Promise<void> {
  const until = performance.now() + warmUpSeconds * 1_000;
  const callers = work.size > 1_000 ? work.clients : Math.max(64, work.clients);
  const repeat = async (_: unknown, caller: number): Promise<void> => {
    while (performance.now() < until) await operation(caller);
  };
  await Promise.all(Array.from({ length: callers }, repeat));
}

async function measure(
  operation: Operation,
  { work, seconds }: LoadRequest,
  datagrams: () => number = () => 0,
): Promise<Result> {
  const latencies: number[] = [];
  let state: 'warming' | 'measuring' | 'over' = 'warming';
  const callers = Array.from({ length: work.clients }, async (_, caller) => {
    while (state !== 'over') {
      const startedAt = performance.now();
      await operation(caller);
      if (state === 'measuring') latencies.push(performance.now() - startedAt);
    }
  });
  await sleep(seconds * 100);
  const before = { cpu: process.cpuUsage(), datagrams: datagrams(), at: performance.now() };
  state = 'measuring';
  printLine('begin');
  await Promise.race([sleep(seconds * 1_000), Promise.all(callers)]);
  state = 'over';
  printLine('end');
  const elapsedSeconds = (performance.now() - before.at) / 1_000;
  const { user, system } = process.cpuUsage(before.cpu);
  const datagramsSent = datagrams() - before.datagrams;
  await Promise.all(callers);
  latencies.sort((a, b) => a - b);
  return {
    operations: latencies.length,
    perSecond: latencies.length / elapsedSeconds,
    p50Ms: quantile(latencies, 0.5),
    p99Ms: quantile(latencies, 0.99),
    cpuSeconds: (user + system) / 1e6,
    datagrams: datagramsSent,
  };
}

const target = JSON.parse(process.argv.at(-1) ?? '') as Target;
const load = await (process.argv[2] === '--etcd3' ? etcdDriver(target) : brambleDriver(target));
for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line) as LoadRequest;
  const operation = await load.prepare(request.work);
  await warmUp(operation, request);
  printLine(JSON.stringify(await measure(operation, request, load.datagrams)));
}
await load.close();
process.exit(0);
