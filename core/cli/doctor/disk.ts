/** Examines the disk below a data directory: its free space, its kind, and how long a write takes until it is safe. */

import { open, rm, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { nodeClock } from '../../node/clock.ts';
import { OtherThingsError, refuseOtherThings } from '../../storage/directory/ownership.ts';
import { rootedFileSystem } from '../../storage/fs/file-system.ts';
import { realFileSystem } from '../../storage/fs/real-file-system.ts';
import { type Finding, ok, warning, wrong } from './finding.ts';
import { type Medium, mediumOf } from './medium.ts';

const FREE_BYTES_MIN = 1e9;
const PROBES = 20;
const PROBE_BYTES = 4_096;
/** If half of all writes take longer than this, clients notice it when they append. */
const SYNC_MEDIAN_MS_MAX = 50;
/** If a write takes this long, a leader looks for another server to lead. */
const SYNC_MS_MAX = 1_000;

export async function examineDisk(dataDir: string): Promise<readonly Finding[]> {
  const there = await stat(dataDir).catch((error: NodeJS.ErrnoException) => error);
  if (there instanceof Error) {
    return there.code === 'ENOENT'
      ? [warning('data', `${dataDir} is not there`, 'start the server once; it makes it')]
      : [
          wrong(
            'data',
            `${dataDir} cannot be looked at: ${there.message}`,
            'run this as root or as the server’s user',
          ),
        ];
  }
  const { bavail, bsize, blocks } = await statfs(dataDir);
  return [
    ...(await examineOwner(dataDir)),
    judgeSpace(dataDir, bavail * bsize, blocks * bsize),
    judgeMedium(await mediumOf(dataDir)),
    await probe(dataDir),
    ...(await examineLocking(dataDir)),
  ];
}

/** Returns no finding if the directory belongs to a server, or can become a server's. */
async function examineOwner(dataDir: string): Promise<readonly Finding[]> {
  const fileSystem = rootedFileSystem(realFileSystem, dataDir, () => {});
  try {
    await refuseOtherThings(fileSystem, dataDir);
    return [];
  } catch (error) {
    // The probe reports a directory that cannot be read.
    if (!(error instanceof OtherThingsError)) return [];
    return [wrong('data', `${error.message}, so no server starts there`, 'give --data an empty directory')];
  }
}

/**
 * Examines whether the kernel can lock the directory. If it cannot, a second server in another container or on another
 * machine could use the directory at the same time.
 */
async function examineLocking(dataDir: string): Promise<readonly Finding[]> {
  const lock = await realFileSystem.lock(temporaryPath(dataDir));
  if (lock.type === 'held') await lock.release();
  if (lock.type !== 'impossible') return [];
  return [
    warning(
      'lock',
      `the kernel cannot lock ${dataDir}: ${lock.problem}`,
      'see to it that no server of another container or machine uses this directory',
    ),
  ];
}

function temporaryPath(dataDir: string): string {
  return join(dataDir, `doctor-${process.pid}.tmp`);
}

export function judgeSpace(dataDir: string, freeBytes: number, totalBytes: number): Finding {
  const text = `${gigabytes(freeBytes)} of ${gigabytes(totalBytes)} free at ${dataDir}`;
  if (freeBytes >= FREE_BYTES_MIN) return ok('space', text);
  return warning(
    'space',
    text,
    'make room: a full disk refuses appends; bramble log trim takes old records away',
  );
}

export function judgeMedium(medium: Medium): Finding {
  switch (medium) {
    case 'SD card':
      return warning(
        'medium',
        'the data lies on an SD card, which stalls now and then and wears out',
        'put it on an SSD, mounted at the data directory',
      );
    case 'memory':
      return wrong(
        'medium',
        'the data lies in memory and is gone after a restart',
        'use a directory on a disk',
      );
    case 'unknown':
      return ok('medium', 'the kind of disk cannot be told');
    default:
      return ok('medium', `the data lies on ${medium === 'hard disk' ? 'a' : 'an'} ${medium}`);
  }
}

async function probe(dataDir: string): Promise<Finding> {
  const path = temporaryPath(dataDir);
  try {
    const file = await open(path, 'wx');
    try {
      const timesMs: number[] = [];
      for (let round = 0; round < PROBES; round += 1) {
        const startedAt = nodeClock.now();
        await file.write(Buffer.alloc(PROBE_BYTES, round), 0, PROBE_BYTES, round * PROBE_BYTES);
        await file.datasync();
        timesMs.push(nodeClock.now() - startedAt);
      }
      return judgeSyncs(timesMs);
    } finally {
      await file.close();
      await rm(path, { force: true });
    }
  } catch (error) {
    const { message } = error as Error;
    return wrong(
      'writes',
      `cannot write to ${dataDir}: ${message}`,
      'run this as root or as the server’s user',
    );
  }
}

export function judgeSyncs(timesMs: readonly number[]): Finding {
  const sorted = [...timesMs].sort((left, right) => left - right);
  const median = sorted[Math.floor(sorted.length / 2)] ?? 0;
  const most = sorted.at(-1) ?? 0;
  const text = `a write is safe after ${median.toFixed(1)} ms, ${most.toFixed(1)} ms at most of ${sorted.length}`;
  if (median <= SYNC_MEDIAN_MS_MAX && most <= SYNC_MS_MAX) return ok('writes', text);
  return warning(
    'writes',
    text,
    'appends wait for that: look for other programs that write, or use a faster disk',
  );
}

function gigabytes(bytes: number): string {
  return `${(bytes / 1e9).toFixed(1)} GB`;
}
