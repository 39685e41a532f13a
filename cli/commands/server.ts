/** The command table entry for `bramble server`. server-command.ts assembles the server. */

import type { Command } from '../../host/parsing/command.ts';
import { JSON_FLAG } from '../../host/parsing/flags.ts';
import { readServerConfig, SERVER_FLAGS } from '../../node-manager/server/server-config.ts';

export const SERVER: Command = {
  words: ['server'],
  family: 'server',
  summary: 'Run a server',
  details: [
    'When ready, the server prints one line, {"event":"listening","node","address","pid"}, and writes bramble.pid in its data directory. SIGTERM and Ctrl-C shut it down gracefully.',
    'Without --peers or --join, the server forms a single-server cluster. With an empty data directory, it first listens for 1.5 s, and exits with 78 if a member of an existing cluster calls its address, because a second cluster would grant the same locks. It also does if such a member calls during the new cluster’s first day, while the server is still alone.',
  ],
  positionals: [],
  flags: [...SERVER_FLAGS, JSON_FLAG],
  exitNotes: [
    '1 runtime failure, such as a disk error or an address in use; see stderr.',
    '4 the data directory is corrupt and there is no other replica. With --peers or --join, the server instead quarantines the corrupt data and recovers from its peers.',
  ],
  examples: [
    'bramble server --node n1 --listen 10.0.0.11:7700 --data /var/lib/bramble --key-file cluster.key',
    'bramble server --insecure --listen 127.0.0.1:0 --data /tmp/n1',
  ],
  checkSettings: async ({ settings, folder }) => readServerConfig(settings, folder),
  async run(context) {
    const config = readServerConfig(context.settings, context.folder);
    const { runServer } = await import('../../node-manager/server/server-command.ts');
    return runServer(config, context);
  },
};
