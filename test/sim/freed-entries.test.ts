// A server frees a large entry once nothing needs it, and the simulator fails on any later use.

import test from 'ava';
import type { ServerProcess } from '#sim/world/server-process.ts';
import { inCluster, type Scene } from '../support/simulated.ts';

const RECORD_BYTES = 4_000;
const RECORDS = 24;
/** The log in memory then holds few entries. */
const SHORT_LOG = { snapshotAfterEntries: 8 } as const;

const record = (offset: number): Uint8Array => new Uint8Array(RECORD_BYTES).fill(offset + 1);

function newestEntry({ raft }: ServerProcess): Uint8Array {
  return raft!.log.slice(raft!.log.lastIndex, raft!.log.lastIndex + 1)[0]!.data;
}

/** Resolves to the first record's entry on each server, and then appends enough for a compaction. */
async function appendAll({ cluster, a, until }: Scene): Promise<Uint8Array[]> {
  await a.logs.create('log');
  await a.append('log', record(0));
  await until(() =>
    cluster.servers.every(({ raft }) => raft!.log.lastIndex === cluster.leader!.raft!.log.lastIndex),
  );
  const entries = cluster.servers.map(newestEntry);
  for (let offset = 1; offset < RECORDS; offset++) await a.append('log', record(offset));
  return entries;
}

const isFreed = ({ byteLength }: Uint8Array): boolean => byteLength === 0;

test('the leader and its followers free a large entry after a compaction, and still serve its record', (t) =>
  inCluster(async (scene) => {
    const entries = await appendAll(scene);
    await scene.until(() => entries.every(isFreed));
    for (const { node } of scene.cluster.servers) {
      await scene.a.members.transferLeader(node);
      const { records } = await scene.a.read('log');
      t.deepEqual(
        records.map(({ data }) => [data.length, data[0], data.at(-1)]),
        Array.from({ length: RECORDS }, (_, offset) => [RECORD_BYTES, offset + 1, offset + 1]),
      );
    }
  }, SHORT_LOG));

test('a read of a record that is not written yet returns a copy, which outlives the entry', (t) =>
  inCluster(async (scene) => {
    const { cluster, a, until } = scene;
    const { id } = await a.logs.create('early');
    await a.append('early', record(0));
    const entry = newestEntry(cluster.leader!);
    const [copy] = (
      await cluster.leader!.storage!.readRecords(id, { from: 0, to: 1, bytesMax: RECORD_BYTES })
    ).records;
    await appendAll(scene);
    await until(() => isFreed(entry));
    t.deepEqual(copy, record(0));
  }, SHORT_LOG));

test('the simulator fails when a freed entry is used', async (t) => {
  const useAfterFree = async (scene: Scene): Promise<number> => {
    const [entry] = await appendAll(scene);
    await scene.until(() => isFreed(entry!));
    return entry!.length;
  };
  await t.throwsAsync(inCluster(useAfterFree, SHORT_LOG), { message: /used after it had been freed/ });
});
