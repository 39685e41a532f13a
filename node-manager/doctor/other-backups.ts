/** Lists the backups of other clusters. Retention never deletes the newest of each, so their owner must decide. */

import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { readJson } from '../../host/installation/files.ts';
import type { BackupSettings } from '../../host/installation/schema.ts';
import { formatSize } from '../../host/parsing/sizes.ts';
import { readOrigin } from '../backup/backup-origin.ts';
import { type Finding, ok } from './finding.ts';

interface OtherBackup {
  readonly name: string;
  readonly bytes: number;
  /** Null if it is unknown. */
  readonly clusterId: string | null;
}

/** `clusterId` is that of this node's cluster, or null if its server does not respond. */
export async function listOtherBackups(
  settings: BackupSettings,
  clusterId: string | null,
): Promise<Finding[]> {
  const places = [
    [`in ${settings.folder}`, clusterId === null ? [] : await readLocal(settings.folder, clusterId)],
    [`at ${settings.copy_to}, as of the last copy`, readRemote(settings)],
  ] as const;
  return places.flatMap(([place, files]) => {
    if (files.length === 0) return [];
    const total = formatSize(files.reduce((sum, { bytes }) => sum + bytes, 0));
    const list = files.map(describe).join(', ');
    return ok(
      'backups',
      `${total} of backups of other clusters ${place}: ${list}; the newest of each cluster stays until you delete it`,
    );
  });
}

function describe({ name, bytes, clusterId }: OtherBackup): string {
  return `${name} (${formatSize(bytes)}, ${clusterId === null ? 'unknown origin' : `cluster ${clusterId.slice(0, 8)}`})`;
}

async function readLocal(folder: string, ownId: string): Promise<OtherBackup[]> {
  const files: OtherBackup[] = [];
  for (const name of unlessUnreadable(() => readdirSync(folder))?.sort() ?? []) {
    const path = join(folder, name);
    const status = unlessUnreadable(() => statSync(path));
    if (!status?.isFile()) continue;
    const clusterId = (await readOrigin(path).catch(() => null))?.clusterId ?? null;
    if (clusterId === null ? name.endsWith('.backup') : clusterId !== ownId)
      files.push({ name, bytes: status.size, clusterId });
  }
  return files;
}

/** An automatic backup writes this file after each copy. */
function readRemote({ state, copy_to: copyTo }: BackupSettings): OtherBackup[] {
  const path = join(state, 'other-copies.json');
  const copies = unlessUnreadable(() => readJson<{ copyTo: string; files: OtherBackup[] }>(path));
  return copies?.copyTo === copyTo ? (copies.files ?? []) : [];
}

/** Only root can read these files, and the backup's disk may not be mounted. */
function unlessUnreadable<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}
