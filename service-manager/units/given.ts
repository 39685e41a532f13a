/** The settings on the command line of `enable` or `set`. */

import { formatCommandLine } from '../../host/installation/environment-file.ts';
import type { Context, Flag } from '../../host/parsing/command.ts';
import { formatDuration } from '../../host/parsing/durations.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { TRAITS, type Values } from './settings.ts';

export function readGiven({ command, settings, child, folder }: Context): Values {
  const format = ({ name, type }: Flag): string => {
    if (name === 'folder') return fromFolder(folder, settings.text(name) as string);
    if (type === 'text') return settings.text(name) as string;
    if (type === 'list') return String(settings.list(name));
    if (type === 'switch') return String(Number(settings.switch(name)));
    const value = settings.number(name) as number;
    return type === 'duration' ? formatDuration(value) : String(value);
  };
  const given = command.flags.filter(({ name }) => name in TRAITS && settings.source(name) === 'flag');
  return {
    ...Object.fromEntries(given.map((flag) => [flag.name, format(flag)])),
    ...(child !== null && { command: formatCommandLine(child) }),
  };
}
