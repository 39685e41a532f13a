/** Definition of `bramble test-server`. It imports its implementation lazily, so that other commands start faster. */

import type { Command } from '../../host/parsing/command.ts';
import { EXIT } from '../../host/process/exit.ts';

export const TEST_SERVER: Command = {
  words: ['test-server'],
  family: 'lab',
  summary: 'Run a temporary server for an application’s tests',
  details: [
    'The JavaScript module bramble/testing and the pytest fixture run this command. The server uses a free loopback port, a temporary folder and no encryption. It stops, and removes the folder, when stdin ends.',
    'Once ready it prints one line, {"event":"listening","servers","gateway","pid"}. It then reads one request per line, and responds to each with {"ok":true} or {"ok":false,"error"}.',
    '{"type":"revoke-lock","lock":NAME} force-releases a lock. {"type":"disconnect"} drops all datagrams between the server and its clients, including the gateway, until {"type":"reconnect"}.',
  ],
  positionals: [],
  flags: [
    {
      name: 'gateway',
      type: 'switch',
      help: 'also run a gateway that needs no API token',
      isFlagOnly: true,
    },
  ],
  exits: [EXIT.no],
  exitNotes: ['1 the server or the gateway failed.'],
  examples: ['bramble test-server --gateway'],
  async run(context) {
    const { runTestServer } = await import('./run-test-server.ts');
    return runTestServer(context);
  },
};
