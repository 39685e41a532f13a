// Data and backups that earlier releases wrote. If one of these tests fails, a format or the meaning of the replicated
// log has changed, and servers would diverge in a rolling upgrade. Such a change needs a new cluster version.

import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import test from 'ava';
import { snapshotMachine } from '#core/server/replica/initial-state.ts';
import { decodeCommand } from '#core/wire/command-codec.ts';
import { decodeMachine } from '#core/wire/snapshot-codec.ts';
import { readPayload } from '#node-manager/backup/backup.ts';
import { BackupReader } from '#node-manager/backup/backup-file.ts';
import { collect } from '../support/collect.ts';
import { openData, stateOf, unpackOldData } from '../support/old-data.ts';
import { bramble, connectTo, eventually, startServer, temporaryFolder } from '../support/processes.ts';

/** Each is a cluster version. A second fixture of a version also names the release that wrote it. */
const FIXTURES = ['1', '2', '3', '4', '5', '5-0.15.0', '6'];

async function boundKeysOf(backup: string): Promise<Set<string>> {
  const file = await BackupReader.open(backup);
  const image = decodeMachine(readPayload(await file.block()).machine);
  await file.close();
  return new Set(image.ok ? image.value.ephemeralKeys.map(({ key }) => key) : []);
}

for (const name of FIXTURES) {
  const fixture = new URL(`../fixtures/cluster-version-${name}.json.gz`, import.meta.url);

  test(`openStorage: a log of cluster version ${name} gives the same state after each entry as it did then`, async (t) => {
    const folder = temporaryFolder(t);
    const { states } = unpackOldData(fixture, folder);
    const storage = await openData(join(folder, 'data'));
    t.teardown(() => storage.close());
    const machine = snapshotMachine(storage.recovered);
    storage.setRetentionSource({ keep: (log) => machine.keeps.get(log) });
    const { entries } = storage.recovered;
    t.is(entries.length, states.length);
    for (const [at, { index, term, data }] of entries.entries()) {
      const command = decodeCommand(data);
      if (!command.ok) return t.fail(`entry ${index}: ${command.problem}`);
      storage.applyFiles(machine.apply({ index, term, command: command.value }).files);
      t.is(stateOf(machine), states[at] as number, `entry ${index}: ${JSON.stringify(command.value)}`);
    }
    const logs = machine.logsAfter('', Number.POSITIVE_INFINITY).logs;
    for (const { id, count, chain } of logs) t.like(storage.fileState(id), { count, chain });
  });

  test(`bramble server, restore: accept the data and the backup of cluster version ${name}, with equal content`, async (t) => {
    const folder = temporaryFolder(t);
    unpackOldData(fixture, folder);
    const restored = join(folder, 'restored');
    const { code, stderr } = await bramble(t, ['restore', join(folder, 'backup'), '--data', restored]);
    t.is(code, 0, stderr);
    const bound = await boundKeysOf(join(folder, 'backup'));
    const clients = await Promise.all(
      [join(folder, 'data'), restored].map(async (dataDir) => {
        const server = await startServer(t, { dataDir });
        const client = await connectTo(t, server);
        return client;
      }),
    );
    const read = () =>
      Promise.all(
        clients.map(async (client) => {
          const logs = (await client.logs.list()).filter(({ start, count }) => start < count);
          // Leave out the cursors, which differ in a new cluster.
          const records = logs.map(async ({ name, start }) => [
            name,
            (await client.read(name, { from: start })).records,
          ]);
          // A restore renumbers the revisions and deletes the ephemeral keys.
          const entries = await collect(client.kv.list());
          const keys = entries.filter(({ key }) => !bound.has(key)).map(({ key, value }) => [key, value]);
          return { keys, records: await Promise.all(records) };
        }),
      );
    // Retention is due in some fixtures, and the two servers do not trim at the same moment.
    let contents: Awaited<ReturnType<typeof read>> = [];
    await eventually(async () => {
      contents = await read().catch(() => []);
      return contents.length > 0 && isDeepStrictEqual(contents[0], contents[1]);
    }, 'equal content');
    const [was, is] = contents;
    t.true((was?.records.length ?? 0) > 2);
    t.true((was?.keys.length ?? 0) > 0);
    t.deepEqual(was, is);
  });
}
