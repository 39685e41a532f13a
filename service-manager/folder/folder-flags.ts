/** The flags with which a folder follows its service, and their validation. */

import { commandName } from '../../host/parsing/arguments.ts';
import type { Context, Flag } from '../../host/parsing/command.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { parseSize, SIZE_FORM } from '../../host/parsing/sizes.ts';
import { wrongUsage } from '../../host/process/exit.ts';
import { runsJob } from '../container/container-flags.ts';

const INTERVAL_MS_MIN = 100;

/** Only --history-size has a variable. A unit has the others on the command line of its drop-in. */
export const FOLDER_FLAGS: readonly Flag[] = [
  {
    name: 'folder',
    type: 'text',
    placeholder: 'DIR',
    help: 'save this folder in the cluster, and restore it before CMD starts',
    isFlagOnly: true,
    warnsIfRepeated: true,
  },
  {
    name: 'exclude',
    type: 'list',
    placeholder: 'PATTERNS',
    help: 'paths in the folder that stay on each node, such as cache,/query.log',
    isFlagOnly: true,
    isRepeatable: true,
  },
  {
    name: 'save-interval',
    type: 'duration',
    placeholder: 'TIME',
    help: 'how often the folder’s changes are saved',
    default: '5s',
    isFlagOnly: true,
  },
  {
    name: 'history-size',
    type: 'text',
    placeholder: 'SIZE',
    help: 'keep this much of earlier saves; default: 64MiB or 4 times the folder',
  },
];

export const FIRST_FLAG: Flag = {
  name: 'first',
  type: 'switch',
  help: 'start with this node’s files if the cluster has no save yet; see bramble folder init',
  isFlagOnly: true,
};

export const FOLDER_HELP =
  'With --folder, the holder saves the folder’s changes in the cluster, and the next holder restores them. CMD is paused while the changed files are read. The defaults are then --ttl 30s and --grace 5s. No node starts until bramble folder init has named the first files.';

export const UNIT_FOLDER_HELP =
  'With --folder, it also writes a drop-in for this instance, which runs the unit as the folder’s owner and lets it write there.';

export interface FolderOptions {
  /** Absolute. */
  readonly path: string;
  readonly patterns: readonly string[];
  readonly intervalMs: number;
}

/** A pattern may begin with the folder's own path. */
export function relativePatterns(path: string, patterns: readonly string[]): string[] {
  return patterns.map((pattern) => (pattern.startsWith(`${path}/`) ? pattern.slice(path.length) : pattern));
}

/** Returns null for the default, which depends on the folder's size. */
export function readHistorySize({ command, settings }: Context): number | null {
  const text = settings.text('history-size');
  const bytes = text === null ? null : parseSize(text);
  if (text === null || bytes !== null) return bytes;
  throw wrongUsage(
    `${commandName(command)}: --history-size takes ${SIZE_FORM}, not ${JSON.stringify(text)}${settings.origins('history-size')}`,
  );
}

/** Returns null without --folder. */
export function readFolder(context: Context): FolderOptions | null {
  const { command, settings, folder } = context;
  const invalid = (problem: string) => wrongUsage(`${commandName(command)}: ${problem}`);
  const given = settings.text('folder');
  if (given === null) {
    const other = [...FOLDER_FLAGS, FIRST_FLAG].find(({ name }) => settings.source(name) === 'flag');
    if (other !== undefined) throw invalid(`--${other.name} requires --folder`);
    return null;
  }
  if (!runsJob(context)) throw invalid('--folder requires -- CMD or --container or --unit');
  const intervalMs = settings.number('save-interval') as number;
  if (intervalMs < INTERVAL_MS_MIN) throw invalid(`--save-interval must be at least ${INTERVAL_MS_MIN}ms`);
  readHistorySize(context);
  const path = fromFolder(folder, given);
  const patterns = relativePatterns(path, settings.list('exclude') ?? []);
  const unsupported = patterns.find((pattern) => /^!|[{}]|(^|\/)\.\.(\/|$)|^[./]*$/.test(pattern));
  if (unsupported !== undefined)
    throw invalid(
      `--exclude takes names or paths inside the folder, with the wildcards *, ** and ?, not ${JSON.stringify(unsupported)}`,
    );
  return { path, patterns, intervalMs };
}
