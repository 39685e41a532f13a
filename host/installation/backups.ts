/** Reads the results of a node's backup timer. */

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { compactDuration } from '../parsing/durations.ts';
import { thisNode } from './node-config.ts';
import type { BackupSettings } from './schema.ts';

export const TIMER = 'bramble-backup.timer';
export const PACKAGED_TIMER = `/usr/lib/systemd/system/${TIMER}`;
/** `auto-backup enable` and site.yml give this file the present time before they start a run that tests the settings. */
export const TEST_REQUEST = '/run/bramble-backup-test';
export const ENABLE_COMMAND = 'sudo bramble auto-backup enable';

export interface NodeBackups {
  readonly folder: string;
  /** The age of the newest backup, or null if there is none. */
  readonly ageMs: number | null;
  /** Null if the node makes no copies. */
  readonly copyTo: string | null;
  readonly copyAgeMs: number | null;
}

export function readNodeBackups(settings: BackupSettings, nowMs = Date.now()): NodeBackups {
  const { folder, state, copy_to: copyTo } = settings;
  const newestAge = (paths: readonly string[]): number | null => {
    const ages = paths.flatMap((path) => fileAgeMs(path, nowMs) ?? []);
    return ages.length === 0 ? null : Math.min(...ages);
  };
  return {
    folder,
    ageMs: newestAge(listBackups(settings) ?? [join(state, 'local')]),
    copyTo: copyTo || null,
    copyAgeMs: copyTo ? newestAge([join(state, 'remote')]) : null,
  };
}

/** `local` stores a backup, and `remote` copies it. */
export type BackupStep = 'local' | 'remote';

/** A file may seem this far in the future merely because the clock was corrected. */
const CLOCK_STEP_MS = 60_000;

/** Null if the file does not exist. Negative if it is dated in the future, so that its age is unknown. */
export function fileAgeMs(path: string, nowMs = Date.now()): number | null {
  const time = statSync(path, { throwIfNoEntry: false })?.mtimeMs;
  if (time === undefined) return null;
  const ageMs = Math.round(nowMs - time);
  return ageMs < -CLOCK_STEP_MS ? ageMs : Math.max(0, ageMs);
}

/** The step at which the last run has failed, or null. Only root can read the message, which is otherwise empty. */
export function readFailure({
  state,
  copy_to: copyTo,
}: BackupSettings): { step: BackupStep; message: string } | null {
  const timeOf = (name: string) => statSync(join(state, name), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const steps: BackupStep[] = copyTo ? ['local', 'remote'] : ['local'];
  // A power cut can leave the file after a success.
  const step = steps.find((each) => timeOf(`${each}.failed`) > timeOf(each));
  if (step === undefined) return null;
  try {
    return { step, message: readFileSync(join(state, `${step}.failed`), 'utf8').trim() };
  } catch {
    return { step, message: '' };
  }
}

export const isBackupName = (name: string, prefix: string | undefined): boolean =>
  prefix !== undefined && /^(.+)-\d{8}T\d{6}Z\.backup$/.exec(name)?.[1] === prefix;

/** Null if this user may not read the folder. The time stamps in `state` are public. */
function listBackups({ folder, prefix }: BackupSettings): string[] | null {
  try {
    return readdirSync(folder)
      .filter((name) => isBackupName(name, prefix))
      .map((name) => join(folder, name));
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES' ? null : [];
  }
}

/** Null unless this machine is one of these members, and its files can be read. */
export function backupOfNode(
  { cluster, members }: { cluster: string; members: readonly { id: string; address: string }[] },
  config = thisNode,
): NodeBackups | null {
  try {
    const server = config.read('server');
    const isMember = members.some(({ id, address }) => id === server?.node && address === server.listen);
    if (!isMember) return null;
    return readNodeBackups({ prefix: `${cluster}-${server?.node}`, ...config.backupSettings() });
  } catch {
    // `doctor` reports a damaged file, which must not hide the cluster's status.
    return null;
  }
}

const describeAge = (ageMs: number, word: string): string =>
  ageMs < 0 ? `${compactDuration(-ageMs)} ahead of this clock` : `${compactDuration(ageMs)} ${word}`;

export function describeBackup({ folder, ageMs, copyTo, copyAgeMs }: NodeBackups): string {
  if (ageMs === null) return `this node has no backup in ${folder}`;
  const copy =
    copyTo === null
      ? 'not copied to another machine'
      : copyAgeMs === null
        ? `never copied to ${copyTo}`
        : `last copied to ${copyTo} ${describeAge(copyAgeMs, 'ago')}`;
  return `this node’s newest backup is ${describeAge(ageMs, 'old')}, in ${folder}; ${copy}`;
}
