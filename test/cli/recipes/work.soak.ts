// A work queue at full size, with real processes.

import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import type { Client } from '#core/index.ts';
import { Cluster } from '../../support/cluster.ts';
import {
  bramble,
  connectTo,
  eventually,
  startBramble,
  startProgram,
  startServer,
} from '../../support/processes.ts';

const JOB = 'sleep 0.05; echo "$1 $(echo "$1" | sha256sum)"';
const sortedLines = (output: Buffer): string[] => output.toString().split('\n').sort();

test.serial(
  '1,000 shell jobs give the results of xargs -P, although workers and servers are killed',
  async (t) => {
    const cluster = await Cluster.start(t, 3);
    const { environment } = cluster;
    const input = Array.from({ length: 1_000 }, (_, at) => `${at + 1}\n`).join('');
    const expected = await startProgram(t, 'xargs', ['-P', '12', '-n', '1', 'sh', '-c', JOB, 'job'], {
      input,
    }).ended;
    await bramble(t, ['log', 'create', 'jobs'], { environment });
    await bramble(t, ['append', 'jobs', '--lines'], { environment, input });
    const flags = '--name hash --results out --concurrency 4 --attempts 20 --ttl 3s'.split(' ');
    const start = () =>
      startBramble(t, ['work', 'jobs', ...flags, '--', 'sh', '-c', `set -- "$(cat)"; ${JOB}`], {
        environment,
      });
    const workers = [start(), start(), start()];
    const waiting = startBramble(t, ['work', 'wait', 'jobs', '--name', 'hash'], { environment });
    const client = await connectTo(
      t,
      { address: cluster.addresses[0] as string },
      { servers: cluster.addresses },
    );
    const countResults = () =>
      client.read('out', { limit: 0 }).then(
        ({ count }) => count,
        () => 0,
      );
    const prng = new Prng(1);
    for (let fault = 1; fault <= 12; fault++) {
      await eventually(async () => (await countResults()) >= 75 * fault, `${75 * fault} results`);
      const at = fault % workers.length;
      const worker = workers[at] as ReturnType<typeof start>;
      if (fault % 4 === 0) {
        const { leader } = await client.status();
        const member = cluster.members.find(({ id }) => id === leader) ?? prng.pick(cluster.members);
        await cluster.kill(member);
        await cluster.launch(member);
      } else if (fault === 5) {
        worker.kill('SIGSTOP');
        void sleep(5_000).then(() => worker.kill('SIGCONT'));
      } else {
        worker.kill(fault === 2 ? 'SIGTERM' : 'SIGKILL');
        workers[at] = start();
      }
    }
    t.is((await waiting.ended).code, 0, waiting.stderr);
    const { stdout } = await bramble(t, ['read', 'out'], { environment });
    t.is(sortedLines(stdout).length, 1_001);
    t.deepEqual(sortedLines(stdout), sortedLines(expected.stdout));
  },
);

/** Runs 1,000 jobs. Returns the most keys that the cluster had, and what the worker read and wrote. */
async function runJobs(client: Client, observer: Client, log: string) {
  const cost = { keys: 0, requests: 0, records: 0 };
  const [read, write, snapshot] = [client.read, client.write, client.kv.snapshot];
  client.read = async (...args) => {
    const result = await read.apply(client, args);
    cost.requests += 1;
    cost.records += result.records.length;
    return result;
  };
  client.write = (...args) => {
    cost.requests += 1;
    return write.apply(client, args);
  };
  client.kv.snapshot = async (...args) => {
    const result = await snapshot.apply(client.kv, args);
    cost.requests += 1;
    cost.keys = Math.max(cost.keys, result.entries.length);
    return result;
  };
  const stop = new AbortController();
  const startedAt = performance.now();
  await client.queues
    .work(log, 'q', ({ offset }) => offset === 999 && stop.abort(), { signal: stop.signal })
    .catch((error: unknown) => error === stop.signal.reason || Promise.reject(error));
  const [{ waiting = 0 } = {}] = await observer.queues.list(log);
  return { cost, waiting, msPerJob: (performance.now() - startedAt) / 1_000 };
}

test.serial(
  'a job’s requests, records and keys are bounded, whether the backlog is a thousand or a million',
  async (t) => {
    const server = await startServer(t);
    const client = await connectTo(t, server);
    const runs = [];
    for (const count of [1_000, 1_000_000]) {
      const log = `jobs-${count}`;
      await client.logs.create(log);
      const batch = Array.from({ length: 125 }, () => ({ append: log, data: 'frame' }));
      for (let at = 0; at < count; at += 8 * batch.length)
        await Promise.all(Array.from({ length: 8 }, () => client.write(batch)));
      const run = await runJobs(await connectTo(t, server), client, log);
      t.log(count, JSON.stringify(run));
      t.is(run.waiting, count - 1_000);
      runs.push(run.cost);
    }
    // How many jobs a turn reserves depends on their measured times, so the two runs need not be equal.
    for (const { keys, records, requests } of runs) t.true(keys < 100 && records < 1_500 && requests < 2_500);
  },
);
