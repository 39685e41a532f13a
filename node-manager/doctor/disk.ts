/** Checks the disk that holds a data directory: free space, medium and fsync latency. */

import { open, rm, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { nodeClock } from '../../core/node/clock.ts';
import { assertNoForeignFiles, ForeignFilesError } from '../../core/storage/directory/ownership.ts';
import { diskSpace } from '../../core/storage/fs/disk-space.ts';
import { isNoSpace, rootedFileSystem } from '../../core/storage/fs/file-system.ts';
import { realFileSystem } from '../../core/storage/fs/real-file-system.ts';
import { formatSize } from '../../host/parsing/sizes.ts';
import { LIMITS } from '../../problems/limits.ts';
import { isDiskSlow } from '../../problems/rules/nodes.ts';
import { remedyForFullDisk, remedyForReadOnlyDisk } from '../../service-manager/status/remedies.ts';
import { isDiskFailure } from '../server/read-only-disk.ts';
import { type Finding, ok, warning, wrong } from './finding.ts';
import { detectMedium, type Medium } from './medium.ts';

const PROBE_WRITES = 20;
const PROBE_BYTES = 4_096;

export async function checkDisk(dataDir: string): Promise<readonly Finding[]> {
  const stats = await stat(dataDir).catch((error: NodeJS.ErrnoException) => error);
  if (stats instanceof Error) {
    return stats.code === 'ENOENT'
      ? [warning('data', `${dataDir} does not exist`, 'start the server, which creates it')]
      : [assessDiskError('data', `cannot access ${dataDir}`, stats)];
  }
  const { freeBytes, totalBytes } = diskSpace(await statfs(dataDir));
  const writes = await probeSyncLatency(dataDir);
  return [
    ...(await checkForeignFiles(dataDir)),
    assessSpace(dataDir, freeBytes, totalBytes),
    assessMedium(await detectMedium(dataDir)),
    writes,
    // The lock needs a new file too, and would fail for the same reason.
    ...(writes.state === 'wrong' ? [] : await checkLocking(dataDir)),
  ];
}

/** Reports a data directory that contains another program's files, in which a server would refuse to start. */
async function checkForeignFiles(dataDir: string): Promise<readonly Finding[]> {
  const fileSystem = rootedFileSystem(realFileSystem, dataDir, () => {});
  try {
    await assertNoForeignFiles(fileSystem, dataDir);
    return [];
  } catch (error) {
    // If the directory cannot be read, the fsync latency probe reports that.
    if (!(error instanceof ForeignFilesError)) return [];
    return [
      wrong('data', `${error.message}, so a server cannot start there`, 'set --data to an empty directory'),
    ];
  }
}

/**
 * Checks that the kernel can lock the directory. Otherwise, a server in another container or on another machine could
 * use it concurrently.
 */
async function checkLocking(dataDir: string): Promise<readonly Finding[]> {
  const lock = await realFileSystem.lock(temporaryPath(dataDir));
  if (lock.type === 'held') await lock.release();
  if (lock.type !== 'impossible') return [];
  return [
    warning(
      'lock',
      `the kernel cannot lock ${dataDir}: ${lock.problem}`,
      'make sure that no server in another container or on another machine uses this directory',
    ),
  ];
}

function temporaryPath(dataDir: string): string {
  return join(dataDir, `doctor-${process.pid}.tmp`);
}

export function assessSpace(dataDir: string, freeBytes: number, totalBytes: number): Finding {
  const text = `${formatSize(freeBytes)} of ${formatSize(totalBytes)} free at ${dataDir}`;
  if (freeBytes >= LIMITS.freeShare * totalBytes) return ok('space', text);
  return warning('space', text, `writes fail on a full disk, so ${remedyForFullDisk('this node')}`);
}

export function assessMedium(medium: Medium): Finding {
  switch (medium) {
    case 'SD card':
      return warning(
        'medium',
        'the data is on an SD card, which stalls occasionally and wears out',
        'put it on an SSD, mounted at the data directory',
      );
    case 'memory':
      return wrong(
        'medium',
        'the data is in memory and does not survive a reboot',
        'use a directory on a disk',
      );
    case 'unknown':
      return ok('medium', 'unknown disk type');
    default:
      return ok('medium', `the data is on ${medium === 'hard disk' ? 'a' : 'an'} ${medium}`);
  }
}

async function probeSyncLatency(dataDir: string): Promise<Finding> {
  const path = temporaryPath(dataDir);
  try {
    const file = await open(path, 'wx');
    try {
      const timesMs: number[] = [];
      for (let round = 0; round < PROBE_WRITES; round += 1) {
        const startedAt = nodeClock.now();
        await file.write(Buffer.alloc(PROBE_BYTES, round), 0, PROBE_BYTES, round * PROBE_BYTES);
        await file.datasync();
        timesMs.push(nodeClock.now() - startedAt);
      }
      return assessSyncLatency(timesMs);
    } finally {
      await file.close();
      await rm(path, { force: true });
    }
  } catch (error) {
    return assessDiskError('writes', `cannot write to ${dataDir}`, error as Error);
  }
}

export function assessDiskError(
  about: string,
  action: string,
  error: NodeJS.ErrnoException,
  isRoot = process.getuid?.() === 0,
): Finding {
  const text = `${action}: ${error.message}`;
  if (isDiskFailure(error))
    return wrong(about, `the disk is read-only or has failed; ${text}`, remedyForReadOnlyDisk('this node'));
  if (isNoSpace(error)) return wrong(about, `the disk is full; ${text}`, remedyForFullDisk('this node'));
  const mayNeedRights = !isRoot && (error.code === 'EACCES' || error.code === 'EPERM');
  return wrong(
    about,
    text,
    mayNeedRights
      ? 'run this as root or as the server’s user'
      : 'check the path and its mount, and read sudo dmesg',
  );
}

export function assessSyncLatency(timesMs: readonly number[]): Finding {
  const sorted = [...timesMs].sort((left, right) => left - right);
  const median = sorted[Math.floor(sorted.length / 2)] ?? 0;
  const max = sorted.at(-1) ?? 0;
  const text = `fsync latency: median ${median.toFixed(1)} ms, maximum ${max.toFixed(1)} ms in ${sorted.length} writes`;
  const slowSyncs = sorted.filter((ms) => ms > LIMITS.disk.slowMs).length;
  const meanMs = sorted.reduce((sum, ms) => sum + ms, 0) / sorted.length;
  if (!isDiskSlow(slowSyncs, meanMs) && max <= LIMITS.disk.alertStalledMs) return ok('writes', text);
  return warning(
    'writes',
    text,
    'every append waits for an fsync: check for other programs that write heavily, or use a faster disk',
  );
}
