/** `bramble move`: sends a service or an address to another node. */

import { CLIENT_COMMAND, CONNECTION_EXITS, withClient } from '../../host/connection/client.ts';
import { confirm } from '../../host/io/report.ts';
import type { Command } from '../../host/parsing/command.ts';
import { EXIT } from '../../host/process/exit.ts';
import { refuseFormerHolder } from '../../service-manager/job/inherited-tokens.ts';
import { showingOwnRescues } from './by-hand.ts';

export const MOVE: Command = {
  ...CLIENT_COMMAND,
  words: ['move'],
  summary: 'Move a service or a virtual address to another node',
  details: [
    'NAME is the address of a bramble vip, the name of a bramble elect or a failover unit, or that of the unit or container which it runs. NODE is a standby, by its member name, its IP address or its --client-name; the default is the next standby. It works from any client, and warns if the two nodes are set up differently.',
    'While the service still runs, NODE gets up to a minute to download a folder of 1 MiB or more, which shortens the outage. A terminal shows the progress. If that fails, NODE downloads the folder after the stop.',
    'The holder then stops the service, makes the final save of its folder, and stands by. The command waits until systemd and any --probe say that the service has started on the new node. If that start fails, the service returns to a node on which it worked. With --json, it prints {"name","from","to"}.',
    'A service that has --with, or that another names with it, moves with its whole group. A member that is stopped, whose saves fail or that is not ready on NODE prevents that.',
    'It changes nothing if the holder’s saves fail, if --prefer would return the service at once, or if NODE is not standing by.',
    'With --from-last-save, the service also moves while its saves fail, and continues without the changes since the last save. The former holder keeps those, and bramble status reports them as newer files.',
  ],
  flags: [
    {
      name: 'from-last-save',
      type: 'switch',
      help: 'move even if unsaved changes stay behind',
      isFlagOnly: true,
    },
    ...CLIENT_COMMAND.flags,
  ],
  positionals: [{ name: 'NAME' }, { name: 'NODE', optional: true }],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  exitNotes: [
    '1 the service has not moved, or not to NODE, or its probe does not pass; the message says where it runs.',
  ],
  examples: ['bramble move 192.168.1.53', 'bramble move mosquitto pi2'],
  async run(context) {
    const [{ Move }, { findService }] = await Promise.all([
      import('../../service-manager/control/move.ts'),
      import('../../service-manager/service/find-service.ts'),
    ]);
    return withClient(
      context,
      async (client) => {
        await refuseFormerHolder(context, client);
        const options = await findService(context, client);
        const isForced = context.settings.switch('from-last-save');
        const moved = await new Move(client, { ...options, isForced }).run();
        await confirm(context, { name: options.ownName, ...moved }, `${options.label} runs on ${moved.to}.`);
      },
      { endless: true },
    ).catch(showingOwnRescues(context));
  },
};
