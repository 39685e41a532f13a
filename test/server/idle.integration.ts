// An idle server must not write to its disk, even with open sessions, held locks and an agent that polls it.

import { isDeepStrictEqual } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { type Client, connect, type LockHandle } from '#core/index.ts';
import { startAgent } from '../support/agents.ts';
import { Cluster } from '../support/cluster.ts';
import { diskBytesWritten } from '../support/process-counters.ts';
import { connectTo, eventually, startServer, type TestServer } from '../support/processes.ts';
import { scale } from '../support/scale.ts';

const CLIENTS = 5;
const WATCHES_MAX = 4;
const RENEWALS = scale(120);

async function counters(server: TestServer): Promise<{ lastIndex: number; written: number; syncs: number }> {
  await using client = await connect({ servers: [server.address], insecure: true });
  const metrics = (await client.status()).servers[0]?.status?.metrics ?? [];
  const value = (name: string) => metrics.find((metric) => metric.name === name)?.value ?? -1;
  return {
    lastIndex: value('last_index'),
    written: value('disk_bytes_written'),
    syncs: value('disk_syncs'),
  };
}

/** Returns the result of `sample` once it has stayed the same for a while, since files are written in the background. */
async function settled<Seen>(sample: () => Seen | Promise<Seen>): Promise<Seen> {
  let before = await sample();
  for (let quiet = 0; quiet < 3; quiet++) {
    await new Promise((resolve) => setTimeout(resolve, 300));
    const now = await sample();
    if (!isDeepStrictEqual(now, before)) quiet = -1;
    before = now;
  }
  return before;
}

/** Each client holds one exclusive lock, and shares another with all other clients. */
async function holdLocks(connected: () => Promise<Client>): Promise<LockHandle[]> {
  const handles: LockHandle[] = [];
  for (let count = 0; count < CLIENTS; count++) {
    const client = await connected();
    await client.kv.put(`key-${count}`, 'x');
    handles.push(await client.lock(`own-${count}`), await client.lock('all', { shared: true }));
  }
  return handles;
}

/** Waits until every lock has been renewed `RENEWALS` times. Returns the elapsed seconds. */
async function renewed(t: ExecutionContext, handles: readonly LockHandle[]): Promise<number> {
  const counts = new Map<LockHandle, number>();
  for (const handle of handles) handle.onRenewed(() => counts.set(handle, (counts.get(handle) ?? 0) + 1));
  const since = performance.now();
  await eventually(
    () => handles.every((handle) => (counts.get(handle) ?? 0) >= RENEWALS || !handle.held),
    `${RENEWALS} renewals of every lock`,
    RENEWALS * 500 * 4 + 60_000,
  );
  t.true(
    handles.every((handle) => handle.held),
    'every lock is held throughout',
  );
  return Math.round((performance.now() - since) / 1_000);
}

// The tests run in turn, because a teardown blocks this process, which would keep the other test's clients from renewing.
test.serial(
  'server: writes nothing to its disk while clients only keep sessions and renew locks',
  async (t) => {
    const server = await startServer(t);
    const agent = await startAgent(t, server);
    const connected = () => connectTo(t, server);
    const handles = await holdLocks(connected);
    const sample = async () => ({ ...(await counters(server)), kernel: diskBytesWritten(server.pid) });
    const before = await settled(sample);
    const seconds = await renewed(t, handles);
    const after = await sample();
    t.log(
      `${CLIENTS} sessions, ${handles.length} held locks, ${seconds} s: ${after.kernel - before.kernel} bytes written`,
    );
    t.deepEqual(after, before, 'nothing is written');
    t.is((await agent.view()).locks.length, CLIENTS + 1, 'and the agent has polled');

    const client = await connected();
    await client.kv.put('control', 'x');
    const control = diskBytesWritten(server.pid);
    if (control === after.kernel) t.log('the kernel does not count writes on this file system');
    t.true((await counters(server)).written > after.written, 'a change is written, and counted');
  },
);

test.serial(
  'three servers: renewing locks writes nothing to any disk, not even to the leader’s',
  async (t) => {
    const cluster = await Cluster.start(t, 3);
    const handles = await holdLocks(() => cluster.connect());
    const written = () => cluster.members.map(({ running }) => diskBytesWritten(running?.pid as number));
    const client = await cluster.connect();
    const term = async () => (await client.status()).term;
    const watch = async () => {
      const first = await term();
      const before = await settled(written);
      const seconds = await renewed(t, handles);
      const bytes = written().map((now, at) => now - (before[at] as number));
      return { before, seconds, bytes, hadElection: (await term()) !== first };
    };
    // On a busy machine the leader may stall for long enough to cause an election, which writes to the disk.
    let seen = await watch();
    for (let tries = 1; seen.hadElection && tries < WATCHES_MAX; tries++) seen = await watch();
    const { before, seconds, bytes } = seen;
    t.log(`three servers, ${handles.length} held locks, ${seconds} s: ${bytes.join(', ')} bytes written`);
    t.deepEqual(
      bytes,
      [0, 0, 0],
      seen.hadElection ? `elections in all ${WATCHES_MAX} watches` : 'no election',
    );
    await client.kv.put('control', 'x');
    if (isDeepStrictEqual(written(), before)) t.log('the kernel does not count writes on this file system');
  },
);
