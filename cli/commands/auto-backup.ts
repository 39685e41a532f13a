/** `bramble auto-backup enable` and `disable` configure a node's backup timer, whose service runs `auto-backup run`. */

import type { Command, Flag } from '../../host/parsing/command.ts';
import { JSON_FLAG, QUIET_FLAG } from '../../host/parsing/flags.ts';
import { EXIT } from '../../host/process/exit.ts';

const AUTO_BACKUP = {
  family: 'local',
  positionals: [],
  exits: [EXIT.no],
} as const;

const SETTING_FLAGS: readonly Flag[] = [
  {
    name: 'copy-to',
    type: 'text',
    placeholder: 'USER@HOST:FOLDER',
    help: 'also copy each backup to this SFTP server',
  },
  { name: 'copy-port', type: 'integer', placeholder: 'PORT', help: 'its SSH port (initially 22)' },
  { name: 'no-copy', type: 'switch', help: 'stop copying' },
  {
    name: 'keep',
    type: 'integer',
    placeholder: 'N',
    help: 'how many scheduled backups to keep, here and at the destination (initially 7)',
  },
  {
    name: 'folder',
    type: 'text',
    placeholder: 'DIR',
    help: 'where to store them (initially /var/backups/bramble)',
  },
  {
    name: 'schedule',
    type: 'text',
    placeholder: 'WHEN',
    help: 'a systemd calendar expression (initially 03:00); a backup starts up to an hour later',
  },
  {
    name: 'max-age',
    type: 'text',
    placeholder: 'TIME',
    help: 'the age of the newest backup at which doctor warns and the alert fires (initially 36h)',
  },
];

export const AUTO_BACKUP_ENABLE: Command = {
  ...AUTO_BACKUP,
  words: ['auto-backup', 'enable'],
  summary: 'Enable or configure this node’s nightly backups',
  details: [
    'Needs root and the Debian package. Saves the given settings, keeps the others, enables bramble-backup.timer, and takes a backup to test them. bramble init and bramble join already enable the timer.',
    'With --copy-to, the node gets an SSH key of its own. Until the destination accepts that key, the command fails and prints the line for its authorized_keys.',
    'If Ansible manages the cluster, use its variables instead, because site.yml overwrites these settings. With --json, it prints {"enabled","folder","keep","copyTo"}.',
  ],
  flags: [...SETTING_FLAGS.map((flag) => ({ ...flag, isFlagOnly: true })), JSON_FLAG, QUIET_FLAG],
  exitNotes: [
    '1 the backup or its copy failed; the settings are saved nevertheless, except a folder that got no backup.',
  ],
  examples: [
    'sudo bramble auto-backup enable',
    'sudo bramble auto-backup enable --copy-to backup@nas.local:bramble',
  ],
  run: async (context) => (await import('../../node-manager/backup/automatic.ts')).enableCommand(context),
};

export const AUTO_BACKUP_DISABLE: Command = {
  ...AUTO_BACKUP,
  words: ['auto-backup', 'disable'],
  summary: 'Disable this node’s nightly backups',
  details: [
    'Disables bramble-backup.timer, and removes the metrics, so that the alert does not fire. The backups and the settings stay. With --json, it prints {"enabled"}.',
  ],
  flags: [JSON_FLAG, QUIET_FLAG],
  exitNotes: ['1 systemd refused.'],
  examples: ['sudo bramble auto-backup disable'],
  run: async (context) => (await import('../../node-manager/backup/automatic.ts')).disableCommand(context),
};

export const AUTO_BACKUP_RUN: Command = {
  ...AUTO_BACKUP,
  words: ['auto-backup', 'run'],
  hidden: true,
  summary: 'Take, verify and copy one automatic backup, and delete the expired ones',
  details: ['bramble-backup.service runs this command. FILE has the settings.'],
  positionals: [{ name: 'FILE' }],
  flags: [],
  exitNotes: ['1 the backup or its copy failed.'],
  examples: ['bramble auto-backup run /etc/bramble/backup.json'],
  run: async (context) => (await import('../../node-manager/backup/run-command.ts')).runCommand(context),
};
