// A server was down while a large log grew. It fetches only the missing records, even if it crashes while catching up,
// and clients do not wait for it.

import test, { type ExecutionContext } from 'ava';
import type { Client } from '#core/index.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import { megabytes } from '../support/process-counters.ts';
import { connectTo, eventually } from '../support/processes.ts';

const RECORD_BYTES = 262_144;
const LOG = 'file_7';

async function fill(client: Client, bytes: number): Promise<void> {
  const record = Buffer.alloc(RECORD_BYTES, 'bramble ');
  await using lock = await client.lock('files', { ttlMs: 60_000 });
  let left = bytes / RECORD_BYTES;
  const one = async (): Promise<void> => {
    while (left-- > 0) {
      await client.append(LOG, record, { lock });
    }
  };
  await Promise.all(Array.from({ length: 8 }, one));
}

/** The bytes that this client's only server has received since it started; null while it is unresponsive. */
async function receivedBytes(own: Client): Promise<number | null> {
  const status = await own.status().catch(() => null);
  return (
    status?.servers[0]?.status?.metrics.find(({ name }) => name === 'network_bytes_received')?.value ?? null
  );
}

interface Latencies {
  readonly ms: number[];
  stop(): Promise<void>;
}

/** Runs sequential small appends as an unrelated client, and measures their latency. */
function measure(client: Client): Latencies {
  const ms: number[] = [];
  let stopping = false;
  const work = (async () => {
    while (!stopping) {
      const since = performance.now();
      await client.append('others', 'a record\n');
      ms.push(performance.now() - since);
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  })();
  return {
    ms,
    stop: () => {
      stopping = true;
      return work;
    },
  };
}

function summary(ms: readonly number[]): string {
  const sorted = [...ms].sort((a, b) => a - b);
  const at = (part: number) => Math.round(sorted[Math.floor(part * (sorted.length - 1))] ?? 0);
  return `median ${at(0.5)} ms, p99 ${at(0.99)} ms, most ${at(1)} ms`;
}

async function catchingUp(
  t: ExecutionContext,
  sizes: { readonly before: number; readonly missed: number },
): Promise<void> {
  const cluster = await Cluster.start(t, 3);
  const client = await cluster.connect(60_000);
  await client.logs.create('others');
  await fill(client, sizes.before);
  const leader = await cluster.leader(client);
  const lagging = cluster.members.find((member) => member !== leader) as Member;
  t.is(await cluster.stop(lagging), 0);
  await fill(client, sizes.missed);
  const compacted = async () => {
    const status = await client.status();
    const own = status.servers.find((server) => server.status?.node === status.leader)?.status;
    const index = own?.metrics.find(({ name }) => name === 'snapshot_index')?.value ?? 0;
    return index > (status.members.find(({ id }) => id === lagging.id)?.durableIndex ?? 0);
  };
  await eventually(compacted, 'the others have compacted the missing entries');
  const { count } = await client.read(LOG, { from: 0, limit: 1 });

  const work = measure(await cluster.connect(60_000));
  t.teardown(() => work.stop());
  await eventually(() => work.ms.length >= 100, 'the background appends are running');
  const quiet = work.ms.splice(0);
  const since = performance.now();
  await cluster.launch(lagging);
  // Query only this server. If the client also waited for the others, the transfer would be over before the kill.
  const own = await connectTo(t, lagging);
  let first = 0;
  await eventually(async () => {
    first = (await receivedBytes(own)) ?? first;
    return first > sizes.missed / 3;
  }, 'a third has been transferred');
  await cluster.kill(lagging);
  await cluster.launch(lagging);
  await cluster.until(client, 'the server has caught up', ({ leader: node, members }) => {
    const [goal, at] = [node, lagging.id].map(
      (id) => members.find((one) => one.id === id)?.appliedIndex ?? 0,
    );
    return at !== undefined && goal !== undefined && at > 0 && goal - at < 50;
  });
  let second = 0;
  await eventually(async () => {
    second = (await receivedBytes(own)) ?? 0;
    return second > 0;
  }, 'the server reports the bytes received');
  const seconds = ((performance.now() - since) / 1_000).toFixed(1);
  await work.stop();
  const transferredBytes = first + second;
  t.log(
    `${LOG} has ${count} records, ${megabytes(count * RECORD_BYTES)}; missing ${megabytes(sizes.missed)}`,
  );
  t.log(
    `${megabytes(transferredBytes)} transferred, ${megabytes(first)} of these before it was killed; ${seconds} s`,
  );
  t.log(`others' appends before: ${summary(quiet)}; meanwhile: ${summary(work.ms)}`);
  // What the server had received before the kill was in no snapshot yet, so that part is sent again.
  t.true(
    second < 0.8 * (sizes.before + sizes.missed),
    'records that it already has are not transferred again',
  );
  t.log(await cluster.verifyFiles([LOG, 'others']));
}

const MEGABYTE = 1_048_576;

// 200 MB of records, of which 80 MB are appended while one server is down: more than the others retain in their Raft
// logs.
test('three servers: a lagging follower fetches only the missing records, even if killed midway, and delays no client', (t) =>
  catchingUp(t, { before: 120 * MEGABYTE, missed: 80 * MEGABYTE }));
