/** Reduces what a failed backup has reported to a cause of one line, and names its remedy. */

import { join } from 'node:path';
import type { BackupStep } from '../../host/installation/backups.ts';

export interface BackupFailure {
  /** Empty if it is unknown. */
  readonly cause: string;
  /** Absent if the journal is the best place to start. */
  readonly remedy?: string;
}

const RETRY = 'sudo systemctl start bramble-backup';

/**
 * A failed copy has sftp's messages, which end with the cause. Before it, there may be a framed warning, the
 * destination's banner, or an error for each folder that exists already. sftp has no exit code for a changed host key.
 */
export function explainFailure(step: BackupStep, message: string, stateFolder: string): BackupFailure {
  if (step === 'local' || message === '') return { cause: message.split('\n')[0] ?? '' };
  const [action, ...output] = message.split(': ');
  const lines = output
    .join(': ')
    .split(/[\r\n]+/)
    .filter((line) => !/^(@|Connection closed\.?\s*$|\s*$)/.test(line));
  if (!lines.some((line) => /host key for .* has changed/i.test(line)))
    return { cause: [action, lines.slice(-2).join(' ')].filter(Boolean).join(': ') };
  return {
    cause: `${action}: its SSH host key has changed`,
    remedy: `if you have reinstalled or replaced that machine, trust its new key with sudo rm ${join(stateFolder, 'known_hosts')} && ${RETRY}. Otherwise another machine has its address, and must not get your backups`,
  };
}
