// Cuts a server's power at every byte of an in-flight batch, and checks what clients read after the restart.

import test, { type ExecutionContext } from 'ava';
import { Prng } from '#core/base/prng.ts';
import { DATA } from '#sim/world/server-process.ts';
import { scale } from '../support/scale.ts';
import { recordsOf } from '../support/segment.ts';
import { visibleState, type WholeServer, withWholeServer } from '../support/whole-server.ts';

const SEGMENT = `${DATA}/wal/0000000000000001.wal`;

interface Stalled extends WholeServer {
  /** The requests in the batch that never became durable. */
  readonly pending: Promise<unknown>[];
  /** The end of the last completed sync, and the WAL including the batch after it. */
  readonly durableBytes: number;
  readonly log: Buffer;
}

const ACKNOWLEDGED = {
  logs: { file_0: ['guarded\n'], file_1: [], open: ['one\n', 'two\n', 'the last acknowledged one\n'] },
  keys: { colour: 'red' },
  locks: [{ lock: 'files', tokens: [1], waiters: 0 }],
};
const LARGE = 'large '.repeat(200);
const WITH_BATCH = {
  logs: {
    file_0: ['guarded\n', 'guarded and torn\n'],
    file_1: [],
    open: [...ACKNOWLEDGED.logs.open, 'torn\n', LARGE],
  },
  keys: { colour: 'green', taste: 'sweet' },
  locks: [
    { lock: 'files', tokens: [1], waiters: 0 },
    { lock: 'other', tokens: [2], waiters: 0 },
  ],
};

/** Builds the acknowledged state, then writes one batch of six commands whose sync never returns. */
async function stallInBatch(whole: WholeServer): Promise<Stalled> {
  const { disk, client, server } = whole;
  const lock = await client.lock('files', { ttlMs: 60_000 });
  await client.logs.create('open');
  await client.append('open', 'one\n');
  await client.append('file_0', 'guarded\n', { lock });
  await client.append('open', 'two\n');
  await client.kv.put('colour', 'red');
  const { durableBytes, pending } = await fillBatch(whole, [
    () => client.append('open', 'torn\n'),
    () => client.append('file_0', 'guarded and torn\n', { lock }),
    () => client.append('open', LARGE),
    () => client.kv.cas('colour', 'red', 'green'),
    () => client.kv.put('taste', 'sweet'),
    () => client.lock('other', { ttlMs: 60_000 }),
  ]);
  server.kill();
  return { ...whole, pending, durableBytes, log: Buffer.from(recordsOf(disk.get(SEGMENT))) };
}

/** Acknowledges one more record, and delays its sync so that the writes of `work` queue up as one batch. */
async function fillBatch(
  { disk, client, server, until }: WholeServer,
  work: readonly (() => Promise<unknown>)[],
): Promise<{ durableBytes: number; pending: Promise<unknown>[] }> {
  const { promise: held, resolve: resumeClients } = Promise.withResolvers<void>();
  let syncs = 0;
  disk.intercept = ({ operation, path }) => {
    if (operation !== 'sync' || path !== SEGMENT) return;
    syncs += 1;
    return syncs === 1 ? held : new Promise<void>(() => {});
  };
  const logBytes = (): number => recordsOf(disk.get(SEGMENT)).length;
  const before = logBytes();
  const last = client.append('open', 'the last acknowledged one\n');
  await until(() => logBytes() > before);
  const index = server.server!.status().members[0]?.commitIndex ?? 0;
  const pending: Promise<unknown>[] = [];
  for (const one of work) {
    // Send sequentially, so that their order in the WAL is known.
    const wanted = index + 1 + pending.length + 1;
    pending.push(one());
    const lastIndex = () => server.server!.status().metrics.find(({ name }) => name === 'last_index')?.value;
    await until(() => lastIndex() === wanted);
  }
  const durableBytes = logBytes();
  resumeClients();
  await last;
  await until(() => syncs === 2);
  return { durableBytes, pending };
}

/** What a power cut may leave of the log: it ends at `cut`, or has zeros or garbage from there on. */
function crashStates(log: Buffer, cut: number, prng: Prng): Buffer[] {
  const zeros = Buffer.from(log).fill(0, cut);
  const garbage = Buffer.concat([log.subarray(0, cut), prng.bytes(log.length - cut)]);
  return [log.subarray(0, cut), zeros, garbage].filter((one) => !one.equals(log));
}

/**
 * First leaves the batch intact and lets its clients continue. Then truncates the batch at every `stride`th byte, and
 * at its last one.
 */
async function cutPowerAtBytes(t: ExecutionContext, whole: WholeServer, stride: number): Promise<void> {
  const stalled = await stallInBatch(whole);
  const { disk, durableBytes, log } = stalled;
  // This comes first, while the clients still wait.
  await resumeClients(t, stalled, log.length);
  const prng = new Prng(stride);
  const cuts = [log.length - 1];
  for (let cut = durableBytes; cut < log.length - 1; cut += stride) cuts.push(cut);
  let starts = 0;
  for (const cut of cuts) {
    for (const [which, bytes] of crashStates(log, cut, prng).entries()) {
      starts += 1;
      // Unsynced data in other files survives every second time.
      const image = disk.powerCut({ names: 'all', data: starts % 2 === 0 ? 'all' : 'synced' });
      image.put(SEGMENT, bytes);
      const about = `cut at ${cut} of ${durableBytes} to ${log.length}, variant ${which}`;
      await whole.restart(image);
      await using client = whole.cluster.connect().client;
      t.deepEqual(await visibleState(client), ACKNOWLEDGED, about);
    }
  }
  t.log(
    `${log.length - durableBytes} bytes after the last sync, ${starts} starts, each with exactly the acknowledged state`,
  );
}

/** The clients that waited for the torn batch must continue transparently with the restarted server. */
async function resumeClients(t: ExecutionContext, stalled: Stalled, cut: number): Promise<void> {
  const { disk, client, pending, durableBytes, log } = stalled;
  const image = disk.powerCut({ names: 'synced', data: 'synced' });
  image.put(SEGMENT, log.subarray(0, cut));
  await stalled.restart(image);
  await Promise.all(pending);
  const state = (await visibleState(client)) as typeof WITH_BATCH;
  // Each client resends by its own timer, so the records may come in any order. Each must be there once.
  for (const records of Object.values(state.logs)) records.sort();
  const expected = structuredClone(WITH_BATCH);
  for (const records of Object.values(expected.logs)) records.sort();
  t.deepEqual(state, expected, `cut at ${cut} of ${durableBytes} to ${log.length}`);
  await client.close();
}

async function resumeAfterPowerCut(t: ExecutionContext, whole: WholeServer, part: number): Promise<void> {
  const stalled = await stallInBatch(whole);
  const { durableBytes, log } = stalled;
  const cut = durableBytes + Math.floor(part * (log.length - durableBytes));
  await resumeClients(t, stalled, cut);
}

test('server: a power cut inside a batch leaves exactly what was acknowledged', async (t) => {
  await withWholeServer((whole) => cutPowerAtBytes(t, whole, scale(10) < 10 ? 80 : 1));
});

for (const part of [0, 0.5]) {
  test(`client: requests in a batch of which ${part * 100} % was written are executed once by the next server`, async (t) => {
    await withWholeServer((whole) => resumeAfterPowerCut(t, whole, part));
  });
}
