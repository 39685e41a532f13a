/** `bramble folder …`: the folder that follows the holder of an election or a virtual address. */

import { isIPv4 } from 'node:net';
import { lockName } from '../../core/client/recipes/layout.ts';
import { CLIENT_COMMAND, CONNECTION_EXITS, withClient } from '../client.ts';
import { confirm } from '../io/report.ts';
import type { Command, Context } from '../parsing/command.ts';
import { compactDuration } from '../parsing/durations.ts';
import { CLIENT_FLAGS } from '../parsing/flags.ts';
import { fromFolder } from '../parsing/paths.ts';
import { CommandError, EXIT, exitForError } from '../process/exit.ts';

const NAME_HELP = 'NAME is that of the election, or the virtual address.';

function readName({ positionals }: Context): string {
  const name = (positionals[0] as string).trim();
  return lockName(isIPv4(name) ? `vip-${name}` : name, `Cannot use the name ${JSON.stringify(name)}`);
}

export const FOLDER_INIT: Command = {
  words: ['folder', 'init'],
  family: 'local',
  summary: 'Declare the files in DIR the first of a folder',
  details: [
    `Run it once, on the node that has the service’s files. ${NAME_HELP} Until then, every node that runs with --folder waits, so that an empty node cannot win.`,
    'It only leaves a mark in DIR/.bramble. If the cluster already has a save of NAME, that wins, and these files are set aside. With --json, it prints {"name","folder"}.',
  ],
  positionals: [{ name: 'NAME' }, { name: 'DIR' }],
  flags: [
    { name: 'allow-empty', type: 'switch', help: 'the service has no files yet', isFlagOnly: true },
    ...CLIENT_FLAGS.filter(({ name }) => name === 'json' || name === 'quiet'),
  ],
  examples: ['bramble folder init notes ./notes', 'sudo bramble folder init 192.168.1.83 /var/lib/mosquitto'],
  async run(context) {
    const name = readName(context);
    const path = fromFolder(context.folder, context.positionals[1] as string);
    const { declareFirst } = await import('../folder/open-folder.ts');
    await declareFirst(context, name, { path, patterns: [] }, context.settings.switch('allow-empty'));
    await confirm(context, { name, folder: path }, `Declared the files in ${path} the first of "${name}".`);
    return EXIT.fine;
  },
};

export const FOLDER_EXPORT: Command = {
  ...CLIENT_COMMAND,
  words: ['folder', 'export'],
  summary: 'Copy the last save of a folder into DIR',
  details: [
    `${NAME_HELP} DIR must be empty or missing. The service keeps running.`,
    'With --json, it prints {"name","folder","files","savedAt"}.',
  ],
  positionals: [{ name: 'NAME' }, { name: 'DIR' }],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  exitNotes: ['1 nothing is saved, the save is damaged, or DIR cannot be used.'],
  examples: ['bramble folder export notes ./notes-copy'],
  async run(context) {
    const name = readName(context);
    const path = fromFolder(context.folder, context.positionals[1] as string);
    const { exportFolder } = await import('../folder/export.ts');
    return withClient(context, async (client) => {
      const { head, files } = await exportFolder(client, name, path).catch((error: Error) => {
        if (exitForError(error) !== null) throw error;
        throw new CommandError(`Cannot export "${name}" to ${path}: ${error.message}`, EXIT.no);
      });
      const age = compactDuration(Math.max(0, Date.now() - head.savedAt));
      const text = `Copied ${files} ${files === 1 ? 'file' : 'files'}, saved ${age} ago, to ${path}.`;
      await confirm(context, { name, folder: path, files, savedAt: head.savedAt }, text);
    });
  },
};

export const FOLDER_DELETE: Command = {
  ...CLIENT_COMMAND,
  words: ['folder', 'delete'],
  summary: 'Delete the saves of a folder from the cluster',
  details: [
    `${NAME_HELP} The files on the nodes stay. To keep the last save, run bramble folder export first.`,
    'It is refused while a holder runs with --folder. With --json, it prints {"name"}.',
  ],
  positionals: [{ name: 'NAME' }],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  exitNotes: ['1 nothing is saved, or a holder is saving the folder.'],
  examples: ['bramble folder delete notes'],
  async run(context) {
    const name = readName(context);
    const { deleteSaves } = await import('../folder/delete.ts');
    return withClient(context, async (client) => {
      await deleteSaves(client, name);
      await confirm(context, { name }, `Deleted the saves of "${name}". The files on the nodes remain.`);
    });
  },
};
