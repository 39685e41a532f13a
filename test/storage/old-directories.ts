// Every distinct directory that a power cut can leave while a release's storage runs the steps TRIMS.
// `node test/storage/old-directories.ts VERSION` records them with that release's real storage, from git history.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import { Prng } from '#core/base/prng.ts';
import type { StorageOptions } from '#core/storage/disk-storage.ts';
import type { Storage } from '#core/storage/interface.ts';
import { extractRelease } from '#sim/cli/releases.ts';
import { RELEASES } from '#sim/release-list.ts';
import { CRASH_STATES, FaultyFileSystem, type StoredInode } from '../support/faulty-file-system.ts';
import { abandonedClock, DIRECTORY, TEST_RESERVE_BYTES, TestLogger } from '../support/storage-kit.ts';
import { TINY } from './record-kit.ts';
import { run, TRIMS } from './steps.ts';

export const PLAN = { steps: TRIMS, snapshotsAfter: [7, 10] };

export type Open = (fileSystem: FaultyFileSystem, logsCheckedMax: number) => Promise<Storage>;

/** The storage of the release in `sources`. All its logs have retention. */
export async function storageOf(sources: string): Promise<Open> {
  const { openStorage } = (await import(join(sources, 'core/storage/disk-storage.ts'))) as {
    openStorage(options: StorageOptions): Promise<Storage>;
  };
  return async (fileSystem, logsCheckedMax) => {
    const ports = { fileSystem, clock: abandonedClock, entropy: new Prng(1), logger: new TestLogger() };
    const options = { directory: DIRECTORY, reserveBytes: TEST_RESERVE_BYTES, logsCheckedMax, ...TINY };
    const storage = await openStorage({ ...options, ...ports });
    const source = { version: () => 5, keep: () => ({ bytes: 100 }) };
    storage.setRetentionSource?.(source);
    // Up to 0.15.0, a read returned only the records.
    const readRecords = storage.readRecords.bind(storage);
    storage.readRecords = async (id, range) => {
      const page = await readRecords(id, range);
      return Array.isArray(page) ? { records: page, times: [] } : page;
    };
    return storage;
  };
}

export interface Remains {
  readonly disk: FaultyFileSystem;
  /** How many steps the storage had reported durable. */
  readonly durable: number;
}

/** Cuts the power at every `stride`th call, in each of the ways in which a disk may lose what is not synced. */
export async function* powerCuts(open: Open, stride = 1): AsyncGenerator<Remains> {
  const whole = new FaultyFileSystem();
  await run(await open(whole, 100), PLAN, { durable: 0 });
  for (let crashAt = whole.calls + 1; crashAt > 0; crashAt -= stride) {
    const disk = new FaultyFileSystem();
    disk.crashAt = crashAt;
    const progress = { durable: 0 };
    await Promise.race([disk.crashed, open(disk, 100).then((storage) => run(storage, PLAN, progress))]);
    for (const left of CRASH_STATES) yield { disk: disk.powerCut(left), durable: progress.durable };
  }
}

type Stored = readonly (readonly [durable: number, inodes: readonly StoredInode[]])[];

const fixtureOf = (version: string): URL =>
  new URL(`../fixtures/power-cuts-${version}.json.br`, import.meta.url);

export function recordedPowerCuts(version: string): Remains[] {
  const stored = JSON.parse(brotliDecompressSync(readFileSync(fixtureOf(version))).toString()) as Stored;
  return stored.map(([durable, inodes]) => ({ disk: FaultyFileSystem.from(inodes), durable }));
}

if (import.meta.main) {
  const { version, commit } = RELEASES.find((release) => release.version === process.argv[2])!;
  const distinct = new Set<string>();
  for await (const { disk, durable } of powerCuts(await storageOf(extractRelease(commit)))) {
    // The reserve is random bytes, and the storage recreates it.
    const inodes = disk.inodes().filter(([, , path]) => !path?.startsWith(`${DIRECTORY}/reserve`));
    distinct.add(JSON.stringify([durable, inodes]));
  }
  writeFileSync(
    fixtureOf(version),
    brotliCompressSync(`[${[...distinct].join()}]`, { params: { [constants.BROTLI_PARAM_QUALITY]: 9 } }),
  );
}
