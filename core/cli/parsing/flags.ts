/** The flags that several commands share. */

import type { Flag } from './command.ts';

export const JSON_FLAG: Flag = {
  name: 'json',
  type: 'switch',
  help: 'print JSON on stdout, one object a line',
};

export const CONFIG_FLAG: Flag = {
  name: 'config',
  type: 'text',
  placeholder: 'FILE',
  help: 'a JSON file that sets flags; their names are in camelCase',
};

/** The flags of every client command. */
export const CLIENT_FLAGS: readonly Flag[] = [
  {
    name: 'servers',
    type: 'list',
    placeholder: 'HOST:PORT,…',
    help: 'the cluster’s servers, or some of them (port 7700 if none is given)',
    default: '127.0.0.1:7700',
  },
  {
    name: 'key-file',
    type: 'text',
    placeholder: 'FILE',
    help: 'the client’s key (bramble key derive makes it)',
  },
  {
    name: 'insecure',
    type: 'switch',
    help: 'use no key; the servers must run with --insecure, too',
  },
  {
    name: 'timeout',
    type: 'duration',
    placeholder: 'TIME',
    help: 'how long to wait for one answer; a wait for a lock may take longer',
    default: '10s',
  },
  CONFIG_FLAG,
  JSON_FLAG,
];
