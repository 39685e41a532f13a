// Fixtures of earlier releases' data, in test/fixtures: a data directory as after kill -9, a backup of the same moment,
// and the state after every log entry. `node test/support/old-data.ts FILE` generates one from this checkout. Each
// cluster version needs one, generated before work on the next version starts.

import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { gunzipSync, gzipSync } from 'node:zlib';
import { CLUSTER_VERSION } from '#core/base/cluster-version.ts';
import { crc32c } from '#core/base/crc32c.ts';
import { Prng } from '#core/base/prng.ts';
import { timedRecords } from '#core/base/record-page.ts';
import { nodeClock } from '#core/node/clock.ts';
import { nodeEntropy } from '#core/node/crypto.ts';
import { foundingEntry } from '#core/server/replica/initial-state.ts';
import type { Command, Operation, TransactionWrite } from '#core/state-machine/commands.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { openStorage } from '#core/storage/disk-storage.ts';
import { realFileSystem } from '#core/storage/fs/real-file-system.ts';
import type { Storage } from '#core/storage/interface.ts';
import { encodeCommand } from '#core/wire/command-codec.ts';
import { encodeSnapshotPayload, type SnapshotPayload } from '#core/wire/peer-codec.ts';
import { encodeMachine } from '#core/wire/snapshot-codec.ts';
import { writeBackup } from '#node-manager/backup/backup-file.ts';
import { acquire, nonce } from '../state-machine/kit.ts';
import { RandomCommands } from '../state-machine/random-commands.ts';

const SNAPSHOT_AT = 100;
const ENTRIES = 450;
/** Room for the scripted commands before the snapshot and before the end. */
const SCRIPTED_ENTRIES = 40;

export interface OldData {
  /** Base64 by path: those of the server under `data/`, and `backup`. */
  readonly files: Readonly<Record<string, string>>;
  /** The checksum of the encoded state after each log entry that follows the snapshot. */
  readonly states: readonly number[];
}

/** Puts the files into a folder, without the links to the logs' records, as a copy by `scp` has them. */
export function unpackOldData(fixture: URL, folder: string): OldData {
  const old = JSON.parse(gunzipSync(readFileSync(fixture)).toString()) as OldData;
  for (const [path, bytes] of Object.entries(old.files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), Buffer.from(bytes, 'base64'));
  }
  return old;
}

export function openData(directory: string): Promise<Storage> {
  const ports = { clock: nodeClock, entropy: nodeEntropy, fileSystem: realFileSystem };
  return openStorage({ directory, ...ports, logger: { log: () => {} }, reserveBytes: 0 });
}

export function stateOf(machine: Machine): number {
  return crc32c(encodeMachine(machine.image()));
}

/** Commands whose state must be in the snapshot and in the log after it, which random ones reach too rarely. */
function* scripted(machine: Machine, round: number): Generator<Command, void> {
  const name = nonce(1_000_000 + round);
  yield { type: 'open-session', nonce: name, profile: 'named-lease' };
  const session = machine.openedBy(name) as number;
  let sequence = 0;
  const request = (operation: Operation): Command => {
    const numbers = { session, sequence: ++sequence, answeredBelow: sequence };
    return { type: 'request', ...numbers, operation, unresponsive: [], timeMs: machine.timeMs };
  };
  const log = 'segmented';
  yield request({ type: 'create-log', log, guard: null, keep: { bytes: 100_000 } });
  const data = new Uint8Array(40_000).fill(round);
  for (let count = 0; count < 5; count++) yield request({ type: 'append', log, data, fence: null });
  yield request({ type: 'trim-log', log, before: (machine.log(log)?.count ?? 0) - 4 });
  yield request({ type: 'keep-log', log, keep: { bytes: 100_000, ageMs: 1e9 }, keepsAges: true });
  yield request({ type: 'new-client-id', sender: 2 });
  const key = { clientId: machine.image().clientIds.at(-1)?.clientId ?? 0, sequence: 1, sender: 2 };
  const writes = [
    { type: 'kv-put', key: `expiring/${round}`, value: 'x' },
    { type: 'kv-expire', key: `expiring/${round}`, ttlMs: 1e9 },
  ] as const;
  yield request({
    type: 'once',
    key,
    digest: '0'.repeat(32),
    operation: { type: 'batch', fence: null, writes },
  });
  yield { type: 'trim', log: machine.log(log)?.id ?? 0, before: (machine.log(log)?.count ?? 0) - 3 };
  yield* lifetimes(machine, round, request);
}

/** Each kind of write to a key that has an owner and a TTL, then the end of both, under a lock that guards a log. */
function* lifetimes(
  machine: Machine,
  round: number,
  request: (operation: Operation) => Command,
): Generator<Command, void> {
  const lock = `jobs/${round}:a`;
  yield request(acquire(lock));
  const fence = { lock, token: machine.holderOf(lock)?.token ?? 0 };
  const transaction = (...writes: TransactionWrite[]) => request({ type: 'batch', fence, writes });
  for (const key of ['added', 'put', 'swapped', 'expired', 'released'])
    yield transaction(
      { type: 'kv-put', key, value: '1' },
      { type: 'kv-bind', key },
      { type: 'kv-expire', key, ttlMs: key === 'released' ? 1e9 : 1 },
    );
  yield request({ type: 'batch', fence: null, writes: [{ type: 'kv-add', key: 'added', by: 1 }] });
  yield request({ type: 'fenced', fence, operation: { type: 'kv-put', key: 'put', value: '2' } });
  const log = 'guarded';
  yield request({ type: 'create-log', log, guard: lock });
  yield transaction(
    { type: 'kv-cas', key: 'swapped', expect: '1', value: '2' },
    { type: 'append', log, data: Uint8Array.of(1) },
  );
  yield { type: 'expire-keys', timeMs: machine.timeMs + 1 };
  yield request({ type: 'force-release', lock, upToToken: fence.token });
  yield request({ type: 'trim-log', log, before: 1 });
  yield request({ type: 'delete-log', log });
  yield request({ type: 'create-log', log: `plain-${round}`, guard: null });
  yield request({ type: 'append', log: `plain-${round}`, data: Uint8Array.of(2), fence: null });
  yield { type: 'compact' };
}

async function make(folder: string): Promise<OldData> {
  const storage = await openData(join(folder, 'data'));
  const { storageId } = storage.recovered;
  const hardState = (term: number, commitIndex: number) => ({
    term,
    commitIndex,
    votedFor: `n1/${storageId}`,
  });
  const self = { node: 'n1', storageId, address: '127.0.0.1:7700', voter: true };
  const cluster = { clusterId: '1'.repeat(32), clusterName: 'bramble', version: CLUSTER_VERSION };
  const founding = foundingEntry({ ...cluster, members: [self] });
  storage.write({ hardState: hardState(1, 0), entries: [founding] });
  const machine = new Machine();
  storage.setRetentionSource({ keep: (log) => machine.keeps.get(log) });
  let script: Iterator<Command, void> | null = null;
  const commands = new RandomCommands(new Prng(7));
  const payload = (term: number): SnapshotPayload => {
    const { logs } = machine.logsAfter('', Number.POSITIVE_INFINITY);
    const { index } = machine;
    return { index, term, configuration: founding.data, machine: encodeMachine(machine.image()), logs };
  };
  const states: number[] = [];
  let last = payload(1);
  for (let index = 2; index <= ENTRIES; index++) {
    if ([SNAPSHOT_AT, ENTRIES].includes(index + SCRIPTED_ENTRIES)) script = scripted(machine, index);
    const next = script?.next().value;
    const { term, command } = next ? { term: last.term, command: next } : commands.draw(machine);
    const entry = { index, term, type: 'command', data: encodeCommand(command) } as const;
    const isNewTerm = term > last.term;
    const written = storage.write({
      ...(isNewTerm || index === ENTRIES ? { hardState: hardState(term, index - 1) } : {}),
      entries: [entry],
    });
    storage.applyFiles(machine.apply({ index, term, command }).files);
    if (index > SNAPSHOT_AT) states.push(stateOf(machine));
    last = payload(term);
    if (index === SNAPSHOT_AT) await storage.saveSnapshot(last);
    if (index < ENTRIES) continue;
    await new Promise<void>((resolve) =>
      storage.onDurable(({ write }) => void (write >= written && resolve())),
    );
    await storage.filesWritten();
  }
  await writeBackup(join(folder, 'backup'), async (block) => {
    await block(encodeSnapshotPayload(last));
    for (const { id, start: from, count: to } of last.logs)
      for (const { data, timeMs } of timedRecords(
        await storage.readRecords(id, { from, to, bytesMax: 2 ** 20 }),
      ))
        await block(data, timeMs);
  });
  const names = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter(
      (entry) =>
        entry.isFile() && !/\/(files|lock)/.test(join(entry.parentPath, entry.name).slice(folder.length)),
    )
    .map((entry) => join(entry.parentPath, entry.name));
  const files = Object.fromEntries(
    names.map((path) => [path.slice(folder.length + 1), readFileSync(path).toString('base64')]),
  );
  await storage.close();
  return { files, states };
}

if (import.meta.main) {
  const folder = mkdtempSync(join(tmpdir(), 'old-data-'));
  writeFileSync(process.argv[2] as string, gzipSync(JSON.stringify(await make(folder)), { level: 9 }));
  rmSync(folder, { recursive: true });
}
