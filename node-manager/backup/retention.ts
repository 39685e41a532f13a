/**
 * Decides which automatic backups expire, in the node's folder and at the destination of its copies. No IO.
 *
 * Invariants:
 * - Only a scheduled backup displaces a scheduled one, so `keep` always reaches back that many scheduled runs.
 * - A cluster that replaces a lost one has the same prefix but another id. So the last backup of each other cluster stays,
 *   and so does every file whose origin is unknown.
 */

import type { BackupOrigin } from './backup-origin.ts';

/** `test` is a run of `auto-backup enable` or site.yml, and `manual` any other that the timer has not caused. */
export type RunKind = 'scheduled' | 'manual' | 'test';

export const TESTS_KEPT = 2;

export interface StoredBackup {
  /** The names of one node's backups sort by their time. */
  readonly name: string;
  readonly kind: RunKind;
  readonly origin: Pick<BackupOrigin, 'clusterId' | 'index'> | null;
}

/** How long ago each event last happened. Null if it never has, and negative if it is dated in the future. */
export interface RunAges {
  readonly successMs: number | null;
  readonly timerMs: number | null;
  readonly testMs: number | null;
}

/** A run serves the latest request that no backup has followed yet, so a retry has the kind of the run that failed. */
export function kindOfRun({ successMs, timerMs, testMs }: RunAges): RunKind {
  const known = (ageMs: number | null): number => (ageMs === null || ageMs < 0 ? Infinity : ageMs);
  const [success, timer, test] = [known(successMs), known(timerMs), known(testMs)];
  if (success <= Math.min(timer, test)) return 'manual';
  return test <= timer ? 'test' : 'scheduled';
}

/** The names to delete once the backup `newest` is stored. That one always stays, even if the clock was set back. */
export function expiredBackups(backups: readonly StoredBackup[], newest: string, keep: number): string[] {
  const newestFirst = backups.toSorted(
    (a, b) => Number(b.name === newest) - Number(a.name === newest) || (a.name < b.name ? 1 : -1),
  );
  const { scheduled = [], manual = [], test = [] } = Object.groupBy(newestFirst, ({ kind }) => kind);
  const kept = [...scheduled.slice(0, keep), ...manual.slice(0, keep), ...test.slice(0, TESTS_KEPT)];
  // No other backup outlasts the scheduled ones around it, because it holds data that the owner has since deleted.
  const horizon = scheduled[keep - 1];
  const isOutlived = (backup: StoredBackup): boolean =>
    backup.kind !== 'scheduled' &&
    horizon !== undefined &&
    newestFirst.indexOf(backup) > newestFirst.indexOf(horizon);
  const ownCluster = newestFirst[0]?.origin?.clusterId;
  const isLastOfOtherCluster = ({ name, origin }: StoredBackup): boolean => {
    if (origin?.clusterId === ownCluster) return false;
    // Files of unknown origin may each come from a different cluster.
    if (origin === null) return true;
    const ofCluster = newestFirst.filter((other) => other.origin?.clusterId === origin.clusterId);
    return ofCluster.toSorted((a, b) => (b.origin?.index ?? 0) - (a.origin?.index ?? 0))[0]?.name === name;
  };
  return newestFirst
    .filter((backup) => (!kept.includes(backup) || isOutlived(backup)) && !isLastOfOtherCluster(backup))
    .map(({ name }) => name);
}
