/** `bramble failover stop`, `start` and `rescue`, with which an owner takes a service over by hand. */

import { escapeControls } from '../../core/base/printable.ts';
import { CLIENT_COMMAND, CONNECTION_EXITS, withClient } from '../../host/connection/client.ts';
import { print } from '../../host/io/report.ts';
import type { Command, Context } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS } from '../../host/parsing/flags.ts';
import { EXIT } from '../../host/process/exit.ts';
import type { Outcome, StopStart } from '../../service-manager/control/stop-start.ts';
import { refuseFormerHolder } from '../../service-manager/job/inherited-tokens.ts';

const NAME_HELP = 'NAME is a service’s name or address, or the name of its unit or container.';

/** Handles a command's error. A rescue explains why no majority responds, and its row says how to end it. */
export const showingOwnRescues =
  ({ output }: Context) =>
  async (error: unknown): Promise<never> => {
    const { readOwnRescues, serviceLines } = await import('../../service-manager/status/summary.ts');
    for (const line of serviceLines(await readOwnRescues(), output)) output.message(line);
    throw error;
  };

async function withService(
  context: Context,
  use: (service: StopStart, name: string, label: string) => Promise<void>,
): Promise<number> {
  const [{ StopStart }, { findService }] = await Promise.all([
    import('../../service-manager/control/stop-start.ts'),
    import('../../service-manager/service/find-service.ts'),
  ]);
  return withClient(
    context,
    async (client) => {
      await refuseFormerHolder(context, client);
      const options = await findService(context, client);
      await use(new StopStart(client, options), options.ownName, options.label);
    },
    { endless: true },
  ).catch(showingOwnRescues(context));
}

function warnOf({ output }: Context, outcome: Outcome): void {
  if (outcome.warning) output.message(escapeControls(`Warning: on ${outcome.node}, ${outcome.warning}`));
}

const STOP: Command = {
  ...CLIENT_COMMAND,
  words: ['failover', 'stop'],
  summary: 'Stop a service without a failover, to edit or update it',
  details: [
    `${NAME_HELP} It works from any client. The holder stops the service and saves its folder. It keeps the lock and the address, and its probes and saves pause. No other node starts the service until bramble failover start, also after a reboot.`,
    'On the node that the command names, you may edit or replace the folder, and start and stop the unit or container. With --json, it prints {"name","node","folder"}.',
  ],
  positionals: [{ name: 'NAME' }],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  exitNotes: ['1 the service has not stopped; the message says why.'],
  examples: ['bramble failover stop mosquitto'],
  run: (context) =>
    withService(context, async (service, name, label) => {
      const outcome = await service.stop(Date.now());
      const { node, path } = outcome;
      warnOf(context, outcome);
      const files = path === null ? '' : `, which has its files in ${path}`;
      // On a node, only root can read the encryption key.
      const sudo = context.environment.SUDO_UID === undefined ? '' : 'sudo ';
      await print(
        context,
        { name, node, folder: path },
        escapeControls(
          `${label} is stopped on ${node}${files}. To resume, run: ${sudo}bramble failover start ${name}`,
        ),
      );
    }),
};

const START: Command = {
  ...CLIENT_COMMAND,
  words: ['failover', 'start'],
  summary: 'Resume a stopped service with its edited files',
  details: [
    `${NAME_HELP} The node on which it was stopped saves the folder as it is now, and starts the service. A unit or container that you have started by hand is stopped first. The command says which files the service resumes with, how they differ from the last save, and how to go back. It waits until the start has succeeded. With --json, it prints {"name","node"}.`,
    'The last save wins instead if the folder has neither files nor .bramble, if a purge of the service’s package has deleted saved files, or if the node has been installed again without its folder. The node then keeps the other files as a copy.',
    'If that node has died, name another NODE. The service then resumes there from the last save, and the dead node keeps any edits as newer files. If it is alive, the service resumes with its edits, and then moves to NODE.',
  ],
  positionals: [{ name: 'NAME' }, { name: 'NODE', optional: true }],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  exitNotes: ['1 the service has not started; the message says why.'],
  examples: ['bramble failover start mosquitto', 'bramble failover start mosquitto pi2'],
  run: (context) =>
    withService(context, async (service, name, label) => {
      const outcome = await service.start();
      warnOf(context, outcome);
      await print(context, { name, node: outcome.node }, escapeControls(`${label} runs on ${outcome.node}.`));
    }),
};

const RESCUE: Command = {
  ...CLIENT_COMMAND,
  words: ['failover', 'rescue'],
  summary: 'Run a service on this node although the cluster has no majority',
  details: [
    `${NAME_HELP} Run it as root on a node that has the service enabled, and only if the other nodes are off or broken. If they are merely cut off, the service runs twice. It refuses while a majority responds, another machine has the address, or a node that it can reach is rescuing the service.`,
    'It takes the newest files on this node: its own, the last save on its server’s disk, or a backup. The rescue lasts through a reboot, and a command gets no BRAMBLE_TOKEN. Once a majority responds, this node takes the lock, saves its files and restarts the service. With --json, it prints {"name","isRescuing","files"}.',
  ],
  positionals: [{ name: 'NAME' }],
  flags: [
    { name: 'yes', type: 'switch', help: 'do not ask for confirmation', isFlagOnly: true },
    { name: 'end', type: 'switch', help: 'end this node’s rescue, and keep its files', isFlagOnly: true },
    ...CLIENT_FLAGS,
  ],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  exitNotes: ['1 the rescue was refused or not confirmed, or the service has not started.'],
  examples: ['sudo bramble failover rescue mosquitto', 'sudo bramble failover rescue mosquitto --end'],
  async run(context) {
    (await import('../../host/installation/units.ts')).requireRoot(context);
    return (await import('../rescue.ts')).runRescue(context, (context.positionals[0] as string).trim());
  },
};

export const BY_HAND_COMMANDS = [STOP, START, RESCUE];
