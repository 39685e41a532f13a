/** `bramble failover enable`: `bramble elect` as a systemd unit. */

import { NAME_PATTERN } from '../../core/base/limits.ts';
import type { Command } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS } from '../../host/parsing/flags.ts';
import { EXIT, wrongUsage } from '../../host/process/exit.ts';
import {
  ADOPT_FLAG,
  CONTAINER_FLAG,
  runsJob,
  UNIT_CONTAINER_HELP,
} from '../../service-manager/container/container-flags.ts';
import {
  FIRST_FLAG,
  FOLDER_FLAGS,
  readFolder,
  UNIT_FOLDER_HELP,
} from '../../service-manager/folder/folder-flags.ts';
import { CHECK_FLAGS, readCheck } from '../../service-manager/health/check-flags.ts';
import { UNIT_FLAG, UNIT_HELP } from '../../service-manager/job/unit-flag.ts';
import { PREFER_FLAGS, readPreferredNode } from '../../service-manager/service/prefer-flags.ts';
import { readStopOptions, STOP_FLAGS } from '../../service-manager/service/service-flags.ts';
import { GRACE_FLAG, readTtl, TTL_FLAG } from '../../service-manager/supervisor/hold-flags.ts';

const SAVED_FLAGS = [
  ...CHECK_FLAGS,
  ...PREFER_FLAGS,
  { ...TTL_FLAG, default: '30s' },
  GRACE_FLAG,
  ...STOP_FLAGS,
];

export const FAILOVER_ENABLE: Command = {
  words: ['failover', 'enable'],
  family: 'local',
  summary: 'Run CMD on one node at a time, as a systemd unit',
  details: [
    'Run it as root on every node that can run CMD. It needs the Debian package. It saves CMD in /etc/bramble/failover/NAME.env, keeps that file’s other lines, and enables and starts bramble-failover@NAME, which runs bramble elect NAME. A repeated command replaces the flags and CMD, and restarts the unit if they changed. The check, the preference, --ttl and --grace stay unless you give them; to remove one, delete its line in the file. With --json, it prints {"name","unit","file","messages"}.',
    UNIT_HELP,
    UNIT_CONTAINER_HELP,
    UNIT_FOLDER_HELP,
    'To undo it, run bramble failover disable NAME.',
  ],
  positionals: [{ name: 'NAME' }],
  child: 'optional',
  flags: [
    ...SAVED_FLAGS.map((flag) => ({ ...flag, isFlagOnly: true })),
    UNIT_FLAG,
    CONTAINER_FLAG,
    ADOPT_FLAG,
    ...FOLDER_FLAGS,
    FIRST_FLAG,
    ...CLIENT_FLAGS.filter(({ name }) => name === 'json'),
  ],
  exits: [EXIT.no],
  exitNotes: ['1 the unit is enabled but has exited, or it could not be set up.'],
  examples: [
    'sudo bramble failover enable notes --folder /srv/notes --first -- /usr/local/bin/notes /srv/notes',
  ],
  async run(context) {
    const name = (context.positionals[0] as string).trim();
    if (!NAME_PATTERN.test(name) || name.startsWith('-'))
      throw wrongUsage(
        `bramble failover enable: NAME must be up to 64 letters, digits, dots, dashes and underscores, not ${JSON.stringify(name)}`,
      );
    if (!runsJob(context))
      throw wrongUsage(
        'bramble failover enable: the command to run is missing; pass -- CMD or --container or --unit',
      );
    for (const validate of [readCheck, readPreferredNode, readTtl]) validate(context);
    const options = { folder: readFolder(context), ...readStopOptions(context) };
    return (await import('../../service-manager/units/enable-failover.ts')).enableFailover(
      context,
      name,
      SAVED_FLAGS,
      options,
    );
  },
};
