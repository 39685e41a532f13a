/** Takes a backup during the workload, and restores it onto a simulated disk as `bramble restore` does on a real one. */

import { hex, utf8Text } from '../../core/base/bytes.ts';
import { crc32c } from '../../core/base/crc32c.ts';
import { SILENT_LOGGER } from '../../core/base/ports.ts';
import type { TimedRecord } from '../../core/base/record-page.ts';
import type { Client } from '../../core/client/client.ts';
import { decodeConfiguration, encodeConfiguration } from '../../core/raft/configuration.ts';
import type { LogInfo } from '../../core/state-machine/commands.ts';
import type { MachineImage } from '../../core/state-machine/image.ts';
import { restoredImage } from '../../core/state-machine/restore.ts';
import { openStorage } from '../../core/storage/disk-storage.ts';
import { decodeSnapshotPayload } from '../../core/wire/peer-codec.ts';
import { decodeMachine, encodeMachine } from '../../core/wire/snapshot-codec.ts';
import { mount } from '../world/mounted.ts';
import { DATA, EPOCH_MS, type ServerProcess } from '../world/server-process.ts';
import { mismatch, NEVER } from './history.ts';
import { latestStart, Model } from './model.ts';
import { entriesDiffer, modelEntries } from './operations/reads.ts';
import { recordExpiry } from './operations/writes.ts';
import type { User } from './user.ts';
import type { Workload } from './workload.ts';

export interface Backup {
  readonly index: number;
  readonly term: number;
  readonly version: number;
  readonly image: MachineImage;
  /** For each log in `image.logs`, its records from the log's start offset on. */
  readonly records: readonly (readonly TimedRecord[])[];
}

export async function downloadBackup(client: Client): Promise<Backup> {
  const payload = decodeSnapshotPayload(await client.state());
  if (!payload.ok) throw new Error(`a backup cannot be read: ${payload.problem}`);
  const { index, term, logs } = payload.value;
  const [image, configuration] = [
    decodeMachine(payload.value.machine),
    decodeConfiguration(payload.value.configuration),
  ];
  if (!image.ok || !configuration.ok) throw new Error('the state in a backup cannot be read');
  const records: TimedRecord[][] = [];
  for (const { id, name, start, count } of logs) {
    const logRecords: TimedRecord[] = [];
    while (start + logRecords.length < count) {
      const page = await client.timedRecordsOf(index, { id, from: start + logRecords.length });
      if (page.length === 0) throw new Error(`a backup lacks records of log ${name}`);
      logRecords.push(...page);
    }
    records.push(logRecords);
    const [last] = start < count ? await client.recordsOf(index, { id, from: count - 1 }) : [];
    if (last?.length !== logRecords.at(-1)?.data.length)
      throw new Error(`the last record of log ${name} differs`);
    const times = image.value.recordTimes.find(({ log }) => log === name);
    const lastMs = times?.writers?.lastMs ?? times?.spans.at(-1)?.maxMs;
    if (start < count && logRecords.at(-1)?.timeMs !== lastMs)
      throw new Error(`a backup lacks times of log ${name}`);
  }
  return { index, term, version: configuration.value.version, image: image.value, records };
}

/** Takes a backup and checks that it is a consistent snapshot of all keys and logs. Returns null if the call fails. */
export async function takeBackup(user: User): Promise<Backup | null> {
  const { isFaultFree } = user.workload;
  let backup: Backup | null = null;
  const run = async (): Promise<number> => {
    backup = await downloadBackup(user.client);
    return backup.index;
  };
  const call = await user.call(['backup'], run, { refusals: isFaultFree ? [] : ['history-trimmed'] });
  if (backup === null) return null;
  const { image, records } = backup as Backup;
  user.observe(call, (model) => {
    const bound = [...model.keys].flatMap(([key, { token }]) => (token === 0 ? [] : key)).sort();
    const problem =
      mismatch(model.revision, image.revision) ??
      entriesDiffer(modelEntries(model, ''), image.entries) ??
      mismatch(
        bound,
        image.ephemeralKeys.map(({ key }) => key),
      ) ??
      mismatch(
        [...model.logs.keys()].sort(),
        image.logs.map(({ name }) => name),
      );
    if (problem !== null) return problem;
    for (const [at, { name, start, count }] of image.logs.entries()) {
      const log = model.logs.get(name)!;
      if (count !== log.records.length || start < log.startMin || start > latestStart(log, call.toMs))
        return `log ${name} cannot have the offsets ${start} to ${count}`;
      if (records[at]!.some(({ data }, from) => utf8Text(data) !== log.records[start + from]?.text))
        return `log ${name} has unexpected records`;
    }
    return null;
  });
  return backup;
}

/** Restores the backup onto the disk of the workload's only server. Returns the model of the restored state. */
export async function restore(workload: Workload, backup: Backup): Promise<Model> {
  const { cluster, runner } = workload;
  const { index, term, version, records } = backup;
  const { node, address, disk } = cluster.servers[0] as ServerProcess;
  const entropy = runner.prng.fork();
  const fileSystem = mount(disk, cluster.newLife('restore'));
  const storage = await openStorage({
    directory: DATA,
    clock: cluster.clock,
    entropy,
    logger: SILENT_LOGGER,
    fileSystem,
    reserveBytes: 16_384,
  });
  const image = restoredImage(backup.image, 1_000 * EPOCH_MS + Math.floor(1_000 * runner.events.now));
  const logs = image.logs.map((log, at): LogInfo => {
    const { id, name, start } = log;
    let [bytes, chain] = [start, 0];
    storage.stage([{ type: 'begin', id, name, start, bytes, chain }]);
    for (const { data, timeMs } of records[at] ?? []) {
      [bytes, chain] = [bytes + data.length, crc32c(data, chain)];
      storage.stage([{ type: 'record', id, data, timeMs }]);
    }
    return { ...log, bytes, chain };
  });
  const members = [{ node, address, storageId: storage.recovered.storageId, voter: true }];
  const configuration = encodeConfiguration({
    clusterId: hex(entropy.bytes(16)),
    clusterName: 'bramble',
    version,
    members,
  });
  const durable = new Promise<void>((resolve) => storage.onDurable(() => resolve()));
  storage.write({ hardState: { term, votedFor: null, commitIndex: index } });
  await durable;
  await storage.saveSnapshot({
    index,
    term,
    configuration,
    logs,
    machine: encodeMachine({ ...image, logs }),
  });
  await storage.close();
  for (const { key } of backup.image.keyExpiries) recordExpiry(workload, key, 0, NEVER);
  return restoredModel(backup, image);
}

/** Builds the model from the backup. Only the revisions come from `restored`, because a restore assigns new ones. */
function restoredModel({ image, records }: Backup, restored: MachineImage): Model {
  const model = new Model();
  model.revision = restored.revision;
  for (const { key, value } of image.entries) {
    const revision = restored.entries.find((entry) => entry.key === key)?.revision ?? 0;
    const expiry = image.keyExpiries.some((item) => item.key === key) ? { expiresMs: 0 } : {};
    if (!image.ephemeralKeys.some((bound) => bound.key === key))
      model.keys.set(key, { value, revision, token: 0, ...expiry });
  }
  for (const [at, { name, guard, start }] of image.logs.entries()) {
    const texts = [
      ...Array<string>(start).fill(''),
      ...records[at]!.map(({ data }) => utf8Text(data) as string),
    ];
    const keep = image.keeps.find(({ log }) => log === name)?.keep ?? {};
    const all = texts.map((text) => ({ text, atMs: Number.NEGATIVE_INFINITY }));
    model.logs.set(name, { guard, keep: {}, records: all, startMin: start, startMax: start });
    model.keepLog(name, keep, 0);
  }
  return model;
}
