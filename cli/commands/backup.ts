/**
 * `bramble backup` saves the cluster's data to a file. `bramble restore` creates a single-server cluster from that
 * file.
 */

import { CLIENT_COMMAND, CONNECTION_EXITS } from '../../host/connection/client.ts';
import type { Command, Flag } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS, CONFIG_FLAG, JSON_FLAG } from '../../host/parsing/flags.ts';
import { EXIT } from '../../host/process/exit.ts';
import { NODE_HELP, SERVER_FLAGS } from '../../node-manager/server/server-config.ts';

const DIRECTORY_FLAG: Flag = {
  name: 'data',
  type: 'text',
  placeholder: 'DIR',
  help: 'back up this data directory of a stopped server instead of the cluster; command line only',
};

export const BACKUP: Command = {
  ...CLIENT_COMMAND,
  words: ['backup'],
  summary: 'Back up all logs, keys and settings to a file',
  details: [
    'The backup is a point-in-time snapshot, taken while the cluster keeps serving requests. The file is not encrypted, so protect it as you do the servers. An earlier backup of the same cluster, or an empty file, is replaced when the new backup is complete. Until then the new one is FILE.new, so the disk needs room for both. A later backup, or one of another cluster, such as one from before a restore, is renamed to FILE.CLUSTER_ID. Any other file is refused.',
    'Use --data if the cluster has permanently lost its quorum. It backs up the state of one stopped server, which may lack the latest writes. Its data is not modified.',
  ],
  positionals: [{ name: 'FILE' }],
  flags: [DIRECTORY_FLAG, ...CLIENT_FLAGS],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  exitNotes: [
    '1 a server is running on the --data directory.',
    '4 refused, or FILE cannot be written; stderr says why.',
  ],
  examples: [
    'bramble backup /mnt/usb/bramble.backup',
    'sudo bramble backup last.backup --data /var/lib/bramble',
  ],
  usesSavedSettings: (settings, lacksKey) => lacksKey && settings.source('data') !== 'flag',
  async run(context) {
    return (await import('../../node-manager/backup/backup.ts')).backUp(context);
  },
};

const RESTORE_FLAGS = SERVER_FLAGS.filter(({ name }) =>
  ['node', 'data', 'listen', 'advertise', 'cluster'].includes(name),
).map((flag) => (flag.name === 'node' ? { ...flag, help: NODE_HELP } : flag));

const FLOOR_FLAG: Flag = {
  name: 'floor',
  type: 'integer',
  placeholder: 'N',
  help: 'issue fencing tokens, revisions and ids above N instead of above the current time; command line only',
};

export const RESTORE: Command = {
  words: ['restore'],
  family: 'server',
  summary: 'Create a single-server cluster from a backup',
  details: [
    'Restores into an empty data directory. Then start bramble server with the same flags. Restore on one machine only: the other servers join with empty directories.',
    'On a node with the Debian package, use bramble init --restore instead, which also sets up and starts its units.',
    'The result is a new cluster. Locks, leases and ephemeral (bound) keys are not restored. Fencing tokens, revisions, session ids and log ids continue above a lower bound (the floor), so they cannot collide with any that a client still holds. Record offsets and idempotency keys are preserved.',
    'The floor is the current time in microseconds since 1970, so check the clock first. If you cannot set the clock, pass --floor a number above every token and revision that a client may hold, such as the output of `date +%s000000` on another machine. Never reuse a floor.',
    '--json prints {"data","logs","floor","former":{"clusterId","members":[{"id","address"}]}}. The members are the other servers of the backup’s cluster.',
  ],
  positionals: [{ name: 'FILE' }],
  flags: [...RESTORE_FLAGS, FLOOR_FLAG, CONFIG_FLAG, JSON_FLAG],
  exits: [EXIT.refused],
  exitNotes: ['78 bad configuration, or the clock is implausible and --floor is not given.'],
  examples: ['bramble restore /mnt/usb/bramble.backup --data /var/lib/bramble --listen 10.0.0.11:7700'],
  async run(context) {
    return (await import('../../node-manager/backup/restore.ts')).restore(context);
  },
};
