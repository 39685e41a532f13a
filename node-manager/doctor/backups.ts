/** Checks the automatic backups of a node with the Debian package. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import {
  describeBackup,
  ENABLE_COMMAND,
  type NodeBackups,
  PACKAGED_TIMER,
  readFailure,
  readNodeBackups,
  TIMER,
} from '../../host/installation/backups.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { CommandError } from '../../host/process/exit.ts';
import { queryTool } from '../../host/process/system-tool.ts';
import type { ServerConfig } from '../server/server-config.ts';
import { type BackupFailure, explainFailure } from './backup-failure.ts';
import { type Finding, ok, warning } from './finding.ts';
import { listOtherBackups } from './other-backups.ts';
import { localClusterId } from './servers.ts';

export interface BackupState extends NodeBackups {
  readonly isEnabled: boolean;
  readonly hasFailed: boolean;
  /** What the failed run has reported, if that is known. */
  readonly failure?: BackupFailure | null;
  /** Whether a run has ever stored a backup. */
  readonly hasStored: boolean;
  readonly ageMsMax: number;
}

export async function checkBackups(server: ServerConfig): Promise<readonly Finding[]> {
  if (!existsSync(PACKAGED_TIMER)) return [];
  const succeeds = async (...args: string[]) => (await queryTool('systemctl', args, 5_000)).problem === null;
  try {
    const settings = { prefix: `${server.cluster}-${server.node}`, ...thisNode.backupSettings() };
    const failure = readFailure(settings);
    const state = {
      ...readNodeBackups(settings),
      isEnabled: (await succeeds('is-enabled', TIMER)) && (await succeeds('is-active', TIMER)),
      // systemd forgets a failure at a reboot.
      hasFailed: failure !== null || (await succeeds('is-failed', 'bramble-backup.service')),
      failure: failure && explainFailure(failure.step, failure.message, settings.state),
      hasStored: existsSync(join(settings.state, 'local')),
      ageMsMax: settings.max_age_seconds * 1_000,
    };
    return [assessBackups(state), ...(await listOtherBackups(settings, await localClusterId(server)))];
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    return [warning('backups', error.message, 'correct that file')];
  }
}

export function assessBackups(state: BackupState): Finding {
  const { ageMs, copyAgeMs, copyTo, ageMsMax } = state;
  if (!state.isEnabled)
    return warning(
      'backups',
      'this node takes none; unless another node does, a mistaken deletion or the loss of all nodes is final',
      `${ENABLE_COMMAND}, or with Ansible set bramble_backup: true and run site.yml`,
    );
  const remedy =
    'journalctl -u bramble-backup shows the cause; retry with sudo systemctl start bramble-backup';
  const cause = state.failure?.cause ? ` (${state.failure.cause})` : '';
  if (state.hasFailed)
    return warning(
      'backups',
      `the last run failed${cause}; ${describeBackup(state)}`,
      state.failure?.remedy ?? remedy,
    );
  // A unit whose disk cannot be mounted does not start, so it has not failed either.
  if (ageMs === null && state.hasStored)
    return warning(
      'backups',
      `${state.folder} no longer has this node’s backups`,
      'check that its disk is mounted, and run sudo systemctl start bramble-backup',
    );
  if (ageMs === null) return ok('backups', 'enabled; the first one has not been taken yet');
  if (Math.min(ageMs, copyAgeMs ?? 0) < 0)
    return warning(
      'backups',
      `their age is unknown: ${describeBackup(state)}`,
      'check the clock with timedatectl. If it is right, the backup was taken under a wrong one, so delete that file',
    );
  const isOverdue = ageMs > ageMsMax || (copyTo !== null && (copyAgeMs ?? Infinity) > ageMsMax);
  return isOverdue
    ? warning('backups', `overdue: ${describeBackup(state)}`, remedy)
    : ok('backups', describeBackup(state));
}
