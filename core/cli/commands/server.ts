/** `bramble server` in the command table. server-command.ts puts the server together. */

import type { Command } from '../parsing/command.ts';
import { JSON_FLAG } from '../parsing/flags.ts';
import { readServerConfig, SERVER_FLAGS } from '../server/server-config.ts';

export const SERVER: Command = {
  words: ['server'],
  family: 'server',
  summary: 'Run one lock and log server',
  details: [
    'Once ready it prints one line, {"event":"listening","node","address","pid"}, and writes bramble.pid in its data directory. SIGTERM and Ctrl-C stop it cleanly.',
    'Without --peers or --join the server is a cluster of one.',
  ],
  positionals: [],
  flags: [...SERVER_FLAGS, JSON_FLAG],
  exitNotes: [
    '1 a failure while running (a disk that fails, an address in use); stderr says which.',
    '4 the data directory is damaged and no other server has a copy. With --peers or --join the server moves the damage aside and gets everything from the others.',
  ],
  examples: [
    'bramble server --node n1 --listen 10.0.0.11:7700 --data /var/lib/bramble --key-file cluster.key',
    'bramble server --insecure --listen 127.0.0.1:0 --data /tmp/n1',
  ],
  async run(context) {
    const config = readServerConfig(context.settings, context.folder);
    const { runServer } = await import('../server/server-command.ts');
    return runServer(config, context);
  },
};
