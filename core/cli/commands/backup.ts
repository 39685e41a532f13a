/**
 * `bramble backup` copies everything into one file. `bramble restore` makes a new cluster of one server from that file.
 */

import { CONNECTION_EXITS } from '../client.ts';
import type { Command, Flag } from '../parsing/command.ts';
import { CLIENT_FLAGS, CONFIG_FLAG, JSON_FLAG } from '../parsing/flags.ts';
import { EXIT } from '../process/exit.ts';
import { SERVER_FLAGS } from '../server/server-config.ts';

const DIRECTORY_FLAG: Flag = {
  name: 'data',
  type: 'text',
  placeholder: 'DIR',
  help: 'copy from this directory of a stopped server, without its cluster; not settable in the environment',
};

export const BACKUP: Command = {
  words: ['backup'],
  family: 'client',
  summary: 'Copy all logs, keys and settings into a file',
  details: [
    'The copy shows one moment; the cluster works on meanwhile. The file is not encrypted: keep it as safe as the servers. It replaces an older file of that name once it is complete.',
    '--data is for a cluster that has lost most of its servers for good. It copies what one stopped server has, which may lack the newest writes. The directory is not changed.',
  ],
  positionals: [{ name: 'FILE' }],
  flags: [DIRECTORY_FLAG, ...CLIENT_FLAGS],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  exitNotes: ['1 if a server runs on the directory that --data names.'],
  examples: [
    'bramble backup /mnt/usb/bramble.backup',
    'sudo bramble backup last.backup --data /var/lib/bramble',
  ],
  async run(context) {
    return (await import('../backup/backup.ts')).backUp(context);
  },
};

const RESTORE_FLAGS = SERVER_FLAGS.filter(({ name }) =>
  ['node', 'data', 'listen', 'advertise', 'cluster'].includes(name),
);

const FLOOR_FLAG: Flag = {
  name: 'floor',
  type: 'integer',
  placeholder: 'N',
  help: 'issue tokens, revisions and ids above N instead of above the time of day; command line only',
};

export const RESTORE: Command = {
  words: ['restore'],
  family: 'server',
  summary: 'Make a new cluster of one server from a backup',
  details: [
    'Fills an empty data directory. Then start bramble server with the same flags. Restore on one machine only: the other servers join with empty directories.',
    'It is a new cluster. Locks, leases and bound keys are gone. Fencing tokens, revisions, session ids and log ids continue above a floor, so none that a client still holds can match. Record offsets and idempotency keys are kept.',
    'The floor is the time of day in microseconds since 1970, so check the clock first. If the clock cannot be set, give --floor a number above every token and revision that a client may hold, such as the output of `date +%s000000` on another machine. Never use a floor twice.',
  ],
  positionals: [{ name: 'FILE' }],
  flags: [...RESTORE_FLAGS, FLOOR_FLAG, CONFIG_FLAG, JSON_FLAG],
  exits: [EXIT.refused],
  exitNotes: ['78 if the clock is implausible and --floor is not given.'],
  examples: ['bramble restore /mnt/usb/bramble.backup --data /var/lib/bramble --listen 10.0.0.11:7700'],
  async run(context) {
    return (await import('../backup/restore.ts')).restore(context);
  },
};
