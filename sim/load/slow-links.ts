/** More bulk data than a server's network interface can send. Heartbeats and renewals must not wait behind it. */

import type { Client } from '../../core/client/client.ts';
import { downloadBackup } from '../api/backups.ts';
import { SendQueue } from '../world/send-queue.ts';
import type { LoadStage } from './stage.ts';

/** 10 Mbit/s, as on weak Wi-Fi. */
const BYTES_PER_MS = 1_250;
const READERS = 4;
const RECORDS = 30;
const RECORD_BYTES = 60_000;
const READ_MS = 8_000;
/** Holding bulk data back must not leave the link idle. */
const USED_FRACTION_MIN = 0.6;
/** The other transfer shares the link with the readers, and needs 1.5 s alone. */
const TRANSFER_MS_MAX = 30_000;

async function fillLog(writer: Client): Promise<void> {
  await writer.logs.create('log');
  for (let count = 0; count < RECORDS; count++) await writer.append('log', new Uint8Array(RECORD_BYTES));
}

/** Clients read the log again and again, beside holders, a writer and the transfer that `other` starts. */
async function readBeside(stage: LoadStage, other: (() => Promise<unknown>) | null): Promise<void> {
  const { cluster } = stage;
  for (const { host } of cluster.servers) cluster.network.sendQueues.set(host, new SendQueue(BYTES_PER_MS));
  stage.recordFault('slow-interfaces');
  const requireStable = await stage.holdLocks(5);
  const writer = stage.newClient();
  void stage.repeat(() => writer.kv.put('key', 'value').then(() => stage.pause(500)));
  await stage.pause(stage.prng.between(1_000, 4_000));
  let [readBytes, isReading] = [0, true];
  for (let count = 0; count < READERS; count++, await stage.pause(20)) {
    const reader = stage.newClient();
    const read = async (): Promise<void> => {
      for await (const { data } of reader.tail('log')) {
        readBytes += data.length;
        if (!isReading) return;
      }
    };
    void stage.repeat(read, () => isReading);
  }
  const startedAt = stage.now;
  let transferMs = Number.POSITIVE_INFINITY;
  const transfer = async (): Promise<void> => {
    await other?.();
    transferMs = stage.now - startedAt;
  };
  const isPending = (): boolean => transferMs === Number.POSITIVE_INFINITY;
  void stage.repeat(transfer, isPending);
  await stage.pause(READ_MS);
  await stage.until(() => !isPending() || stage.now - startedAt > TRANSFER_MS_MAX);
  const movedBytes = readBytes + (other === null || isPending() ? 0 : RECORDS * RECORD_BYTES);
  stage.atLeast('kB/s of bulk data', movedBytes / (stage.now - startedAt), USED_FRACTION_MIN * BYTES_PER_MS);
  if (other !== null) stage.atMost('ms for the other transfer', transferMs, TRANSFER_MS_MAX);
  isReading = false;
  await stage.pause(2_000);
  const idleAt = stage.now;
  await stage.retry(() => stage.connect().client.kv.put('key', 'value'));
  stage.atMost('ms for a write after the overload', stage.now - idleAt, 100);
  requireStable();
}

export async function readLogs(stage: LoadStage): Promise<void> {
  await stage.form();
  await fillLog(stage.newClient());
  await readBeside(stage, null);
}

export async function readBesideBackup(stage: LoadStage): Promise<void> {
  await stage.form();
  const client = stage.newClient();
  await fillLog(client);
  await readBeside(stage, () => downloadBackup(client));
}

/** A follower has missed the whole log, and the leader has compacted its entries. */
export async function readBesideSnapshot(stage: LoadStage): Promise<void> {
  const { cluster, prng } = stage;
  const snapshotAfterEntries = 40;
  for (const server of cluster.servers) server.snapshotAfterEntries = snapshotAfterEntries;
  await stage.form();
  const laggard = prng.pick(cluster.servers.filter((server) => server !== cluster.leader));
  stage.recordFault('needs-snapshot', laggard.node);
  laggard.kill();
  const writer = stage.newClient();
  await fillLog(writer);
  for (let count = 0; count < 3 * snapshotAfterEntries; count++) await writer.kv.put('key', 'value');
  const { commitIndex } = cluster.leader!.raft!;
  await readBeside(stage, () => {
    laggard.start();
    return stage.until(() => (laggard.server?.inside.appliedIndex ?? 0) >= commitIndex);
  });
}
