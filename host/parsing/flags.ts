/** The flags that several commands share. */

import { wrongUsage } from '../process/exit.ts';
import { commandName } from './arguments.ts';
import type { Context, Flag } from './command.ts';

export const HELP_FLAG: Flag = { name: 'help', short: 'h', type: 'switch', help: 'print this help' };

export const JSON_FLAG: Flag = {
  name: 'json',
  type: 'switch',
  help: 'print JSON, one object per line: results on stdout, errors on stderr',
};

export const QUIET_FLAG: Flag = {
  name: 'quiet',
  short: 'q',
  type: 'switch',
  help: 'print no confirmations or progress; data, warnings and errors remain',
};

export const STALE_FLAG: Flag = {
  name: 'stale',
  type: 'switch',
  help: 'read from any server; the result may be stale',
};

export const RAW_FLAG: Flag = {
  name: 'raw',
  type: 'switch',
  help: 'print the stored bytes exactly, without adding a newline',
  isFlagOnly: true,
};

/** Returns --raw, which overrides `json` from the environment or a file. */
export function readRaw({ command, settings }: Pick<Context, 'command' | 'settings'>): boolean {
  if (settings.switch('raw') && settings.source('json') === 'flag')
    throw wrongUsage(`${commandName(command)}: --raw and --json are mutually exclusive`);
  return settings.switch('raw');
}

export const CONFIG_FLAG: Flag = {
  name: 'config',
  type: 'text',
  placeholder: 'FILE',
  help: 'a JSON file of flag values, with the names in camelCase',
};

/** The flags of every client command. */
export const CLIENT_FLAGS: readonly Flag[] = [
  {
    name: 'servers',
    type: 'list',
    placeholder: 'HOST:PORT,…',
    help: 'some or all of the cluster’s servers (port 7700 if omitted)',
    default: '127.0.0.1:7700',
  },
  {
    name: 'key-file',
    type: 'text',
    placeholder: 'FILE',
    isSecretFile: true,
    help: 'the client’s encryption key (create it with bramble key derive)',
  },
  {
    name: 'insecure',
    type: 'switch',
    help: 'disable encryption and authentication; the servers must also run with --insecure',
  },
  {
    name: 'timeout',
    type: 'duration',
    placeholder: 'TIME',
    help: 'request timeout; waiting for a lock may take longer',
    default: '10s',
  },
  CONFIG_FLAG,
  JSON_FLAG,
  QUIET_FLAG,
];
