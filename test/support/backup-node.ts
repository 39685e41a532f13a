// A node's automatic backups in a temporary folder, without a cluster. It keeps two scheduled ones.

import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { BACKUP_DEFAULTS } from '#host/installation/schema.ts';
import { AutomaticRun, type BackupTools, type RunRequest } from '#node-manager/backup/automatic-run.ts';
import { writeBackupOf } from './backup-files.ts';
import { type Teardown, temporaryFolder } from './processes.ts';

/** The name of a backup from 03:00 on this day of January 2027. */
export const nameOf = (day: number): string => `c-n1-202701${String(day).padStart(2, '0')}T030000Z.backup`;

export function backupNode(t: Teardown, copyTo = '') {
  const root = temporaryFolder(t);
  const at = (...names: string[]): string => join(root, ...names);
  for (const name of ['local', 'state', 'nas']) mkdirSync(at(name));
  const folders = { data: at('state'), folder: at('local'), state: at('state') };
  const settings = {
    ...BACKUP_DEFAULTS,
    ...folders,
    prefix: 'c-n1',
    servers: '',
    key_file: '',
    keep: 2,
    copy_to: copyTo,
  };
  return {
    at,
    days: (folder: string): number[] => readdirSync(at(folder)).map((name) => Number(name.slice(11, 13))),
    /** `cluster` is one hexadecimal digit. */
    run(day: number, options: Partial<BackupTools & RunRequest> & { cluster?: string } = {}): Promise<void> {
      const tools: BackupTools = {
        backUp: async (path) => void (await writeBackupOf(path, options.cluster ?? 'a', 100 * day)),
        restore: async () => {},
        syncFileSystem: async () => {},
        sftp: async () => '',
        ...options,
      };
      const request = {
        kind: 'scheduled',
        timeMs: Date.UTC(2027, 0, day, 3),
        isRetry: false,
        report() {},
      } as const;
      return new AutomaticRun(settings, tools).run({ ...request, ...options });
    },
  };
}
