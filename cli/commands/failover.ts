/** `bramble failover enable`: `bramble elect` as a systemd unit. */

import { NAME_PATTERN } from '../../core/base/limits.ts';
import type { Command } from '../../host/parsing/command.ts';
import { EXIT, wrongUsage } from '../../host/process/exit.ts';
import { runsJob, UNIT_CONTAINER_HELP } from '../../service-manager/container/container-flags.ts';
import { readFolder, UNIT_FOLDER_HELP } from '../../service-manager/folder/folder-flags.ts';
import { readCheck } from '../../service-manager/health/check-flags.ts';
import { readProbe } from '../../service-manager/health/probe-flags.ts';
import { UNIT_HELP } from '../../service-manager/job/unit-flag.ts';
import { readPreferredNode } from '../../service-manager/service/prefer-flags.ts';
import { readStopOptions, refuseDaemonStart } from '../../service-manager/service/service-flags.ts';
import { readPrimaryName } from '../../service-manager/service/with-flag.ts';
import { readTtl, TTL_FLAG } from '../../service-manager/supervisor/hold-flags.ts';
import { settingsOf } from '../../service-manager/units/settings.ts';
import { VIP_FLAGS } from '../../service-manager/vip/vip-flags.ts';
import { changeFlags } from './unit-flags.ts';

const SAVED_FLAGS = VIP_FLAGS.filter(({ name }) => settingsOf('failover').some((each) => each === name)).map(
  (flag) => (flag.name === 'ttl' ? { ...TTL_FLAG, default: '30s' } : flag),
);

export const FAILOVER_ENABLE: Command = {
  words: ['failover', 'enable'],
  family: 'local',
  summary: 'Run CMD on one node at a time, as a systemd unit',
  details: [
    'Run it as root on every node that can run CMD. It needs the Debian package. It saves CMD in /etc/bramble/failover/NAME.env, keeps that file’s other lines, and enables and starts bramble-failover@NAME, which runs bramble elect NAME. A repeated command keeps the settings that it omits, and restarts the unit if one changes. To remove a setting, use bramble failover set --unset. With --json, it prints {"name","unit","file","messages"}.',
    UNIT_HELP,
    UNIT_CONTAINER_HELP,
    UNIT_FOLDER_HELP,
    'To undo it, run bramble failover disable NAME.',
  ],
  positionals: [{ name: 'NAME' }],
  child: 'optional',
  flags: changeFlags(SAVED_FLAGS),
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
    for (const validate of [
      refuseDaemonStart,
      readCheck,
      readProbe,
      readPreferredNode,
      readPrimaryName,
      readTtl,
      readFolder,
      readStopOptions,
    ])
      validate(context);
    return (await import('../../service-manager/units/enable-failover.ts')).enableFailover(context, name);
  },
};
