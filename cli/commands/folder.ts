/** `bramble folder …`: the folder that follows the holder of an election or a virtual address. */

import { existsSync } from 'node:fs';
import { CLIENT_COMMAND, CONNECTION_EXITS, withClient } from '../../host/connection/client.ts';
import { confirm } from '../../host/io/report.ts';
import type { Command, Context, Flag } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS } from '../../host/parsing/flags.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { EXIT } from '../../host/process/exit.ts';
import { withFence } from '../fence.ts';
import { labelOf } from '../folder/label.ts';
import type { Lookup } from '../folder/service-name.ts';
import { parseSaveTime, TIME_EXAMPLES } from '../times.ts';
import { showingOwnRescues } from './by-hand.ts';

const NAME_HELP = 'NAME is the virtual address, the election, or the unit or container that it runs.';
const TIME_HELP = `A time, such as ${TIME_EXAMPLES}, means the cluster’s last save up to then. A day without a time of day means its start.`;

const PLACE_FLAGS: readonly Flag[] = [
  {
    name: 'folder',
    type: 'text',
    placeholder: 'DIR',
    help: 'the service’s folder on this node; default: that of its unit',
    isFlagOnly: true,
  },
  {
    name: 'exclude',
    type: 'list',
    placeholder: 'PATTERNS',
    help: 'the service’s patterns; default: those of its unit',
    isFlagOnly: true,
    isRepeatable: true,
  },
];

const findLock = async (context: Context, lookup: Lookup): Promise<string> =>
  (await import('../folder/service-name.ts')).findLock(context, lookup);

function exportsFromCluster(settings: Context['settings']): boolean {
  const version = settings.text('from') ?? 'last-save';
  const isTime = parseSaveTime(version, Date.now()) !== null && !existsSync(version);
  return settings.text('backup') === null && (isTime || /^(last-save|save-\w+)$/.test(version));
}

export const FOLDER_INIT: Command = {
  words: ['folder', 'init'],
  family: 'local',
  summary: 'Choose the files in DIR as those that a service starts with',
  details: [
    `Run it once, on the node that has the service’s files. ${NAME_HELP} Until then, every node that runs with --folder waits, so that the service cannot start with another node’s empty folder.`,
    'It only leaves a mark in DIR/.bramble. If the cluster already has a save of NAME, the service uses that save, and these files are kept in a copy named original-N. To use them instead, run bramble folder restore. With --json, it prints {"name","folder"}.',
  ],
  positionals: [{ name: 'NAME' }, { name: 'DIR' }],
  flags: [
    { name: 'allow-empty', type: 'switch', help: 'the service has no files yet', isFlagOnly: true },
    ...CLIENT_FLAGS.filter(({ name }) => name === 'json' || name === 'quiet'),
  ],
  examples: ['bramble folder init notes ./notes', 'sudo bramble folder init 192.168.1.83 /var/lib/mosquitto'],
  async run(context) {
    const path = fromFolder(context.folder, context.positionals[1] as string);
    const name = await findLock(context, { reach: 'node', folder: path, isNew: true });
    const { declareFirst } = await import('../../service-manager/folder/open-folder.ts');
    await declareFirst(context, name, { path, patterns: [] }, context.settings.switch('allow-empty'), {
      knowsPatterns: false,
    });
    await confirm(
      context,
      { name, folder: path },
      `Declared the files in ${path} the first of "${labelOf(context, name)}".`,
    );
    return EXIT.fine;
  },
};

export const FOLDER_HISTORY: Command = {
  ...CLIENT_COMMAND,
  words: ['folder', 'history'],
  summary: 'List the versions of a folder’s files',
  details: [
    `It lists the last save, some earlier saves that the cluster still has, the saves in this node’s backups, and this node’s files and copies, newest first. The saves are in their true order even if a clock was wrong, and each shows the files that it changed. Each node has other copies. ${NAME_HELP}`,
    'It warns of a place that it cannot read, including the cluster, and lists the rest. With --json, it prints {"version","path","savedAt","files","bytes"} for each, and for a save also {"isEstimate","isRestore","changed","changedFiles","changedBytes"}.',
  ],
  positionals: [{ name: 'NAME' }],
  flags: [
    ...PLACE_FLAGS,
    { name: 'all', type: 'switch', help: 'list every earlier save', isFlagOnly: true },
    {
      name: 'backup',
      type: 'text',
      placeholder: 'PATH',
      help: 'a backup, or a folder of them; default: this node’s automatic backups',
      isFlagOnly: true,
    },
    ...CLIENT_FLAGS,
  ],
  exits: [EXIT.no],
  exitNotes: ['1 it has found no version.'],
  examples: ['sudo bramble folder history 192.168.1.83', 'bramble folder history notes --folder ./notes'],
  async run(context) {
    const { backupsOf, listHistory } = await import('../folder/list.ts');
    const source = () => backupsOf(context);
    return listHistory(context, await findLock(context, { reach: 'agents', worksOffline: true, source }));
  },
};

export const FOLDER_EXPORT: Command = {
  ...CLIENT_COMMAND,
  words: ['folder', 'export'],
  summary: 'Copy a version of a folder’s files into DIR',
  details: [
    `${NAME_HELP} DIR must be empty or missing. The service keeps running. A backup or a copy needs no cluster. ${TIME_HELP}`,
    'With --json, it prints {"name","folder","files","savedAt"}.',
  ],
  positionals: [{ name: 'NAME' }, { name: 'DIR' }],
  flags: [
    {
      name: 'from',
      type: 'text',
      placeholder: 'VERSION',
      help: 'a version that bramble folder history lists, or a time; default: last-save',
      isFlagOnly: true,
    },
    {
      name: 'backup',
      type: 'text',
      placeholder: 'FILE',
      help: 'read this backup instead of the cluster',
      isFlagOnly: true,
    },
    ...PLACE_FLAGS,
    ...CLIENT_FLAGS,
  ],
  usesSavedSettings: (settings, lacksKey) => lacksKey && exportsFromCluster(settings),
  exits: [EXIT.no, ...CONNECTION_EXITS],
  exitNotes: ['1 the version is missing or damaged, or DIR cannot be used.'],
  examples: [
    'bramble folder export notes ./notes-copy',
    'bramble folder export notes ./monday --backup monday.backup',
  ],
  async run(context) {
    const path = fromFolder(context.folder, context.positionals[1] as string);
    const { settings } = context;
    const name = await findLock(context, {
      reach: exportsFromCluster(settings) ? 'agents' : 'node',
      source: () => settings.text('backup') ?? settings.text('from'),
    });
    return (await import('../folder/export.ts')).exportVersion(context, name, path);
  },
};

export const FOLDER_RENAME: Command = {
  ...CLIENT_COMMAND,
  words: ['folder', 'rename'],
  summary: 'Let a folder and its saves follow a new name or address',
  details: [
    'Disable the service on every node, run this command on each, and enable the service as NEW. The first run moves the saves with their history, and each run assigns its node’s folder to NEW. No file changes, and NEW also finds the saves in earlier backups. With --json, it prints {"name","folder"}.',
  ],
  positionals: [{ name: 'OLD' }, { name: 'NEW' }],
  flags: [...PLACE_FLAGS.filter(({ name }) => name === 'folder'), ...CLIENT_FLAGS],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  exitNotes: ['1 nothing is saved, NEW has another save, or the service still has a holder after 40 s.'],
  examples: ['sudo bramble folder rename 192.168.1.83 192.168.178.83'],
  async run(context) {
    const { lockNamed } = await import('../folder/service-name.ts');
    const to = lockNamed((context.positionals[1] as string).trim());
    const from = await findLock(context, { reach: 'cluster', except: to });
    return (await import('../folder/rename.ts')).renameFolder(context, from, to);
  },
};

export const FOLDER_RESTORE: Command = {
  ...CLIENT_COMMAND,
  words: ['folder', 'restore'],
  summary: 'Make a version, or any folder, a service’s files',
  details: [
    `VERSION is one that bramble folder history lists, a time, or the path of a folder or a backup. ${TIME_HELP} ${NAME_HELP}`,
    'It stops the service wherever it runs, keeps its files in a copy on this node, and lets it start again with VERSION. An interrupted restore leaves the old files or the new ones. With --json, it prints {"name","version","files","replaced"}.',
  ],
  positionals: [{ name: 'NAME' }, { name: 'VERSION' }],
  flags: [
    ...PLACE_FLAGS,
    { name: 'allow-empty', type: 'switch', help: 'accept a version without files', isFlagOnly: true },
    ...CLIENT_FLAGS,
  ],
  exits: [EXIT.no, ...CONNECTION_EXITS, EXIT.notStarted, EXIT.lockLost],
  exitNotes: [
    '1 the version cannot be used, or the holder runs without --folder.',
    '6 the files are restored, but the service has not started with them. Do not repeat the restore.',
  ],
  examples: [
    'sudo bramble folder restore 192.168.1.83 previous-2',
    'sudo bramble folder restore mosquitto "20 minutes ago"',
    'bramble folder restore notes ./repaired --folder ./notes',
  ],
  async run(context) {
    const { restoreVersion } = await import('../folder/restore.ts');
    const version = context.positionals[1] as string;
    return findLock(context, { reach: 'agents', source: () => version })
      .then((name) => restoreVersion(context, name, version))
      .catch(showingOwnRescues(context));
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
    const name = await findLock(context, { reach: 'cluster' });
    const { deleteSaves } = await import('../../service-manager/folder/delete.ts');
    return withClient(context, async (client) => {
      await withFence(context, client, null, () => deleteSaves(client, name));
      await confirm(
        context,
        { name },
        `Deleted the saves of "${labelOf(context, name)}". The files on the nodes remain.`,
      );
    });
  },
};
