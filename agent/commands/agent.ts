/**
 * The command lines of `bramble agent` and its subcommands. Each loads its code only when it runs, so that other
 * commands start faster.
 */

import { CONFIG_FLAG, type Command, type Flag, JSON_FLAG } from '../../core/cli/index.ts';

import { SEND_TOKEN_FLAG } from '../token.ts';

const DATA_FLAG: Flag = {
  name: 'data',
  type: 'text',
  placeholder: 'DIR',
  help: 'the agent’s directory; it keeps its process id and the standing faults there',
  default: 'bramble-agent-data',
};

export const AGENT: Command = {
  words: ['agent'],
  family: 'agent',
  summary: 'Run a node’s agent: metrics, faults and the console',
  details: [
    'The agent observes the node’s server. It answers Prometheus on /metrics, programs on /api/status, and browsers with the console on /. It runs on while the server is down.',
    'To inject faults, clients need the token of --token-file. Without that flag, the agent refuses all faults.',
    'Once ready it prints one line, {"event":"listening","node","address","pid"}, and writes bramble.pid in its directory.',
  ],
  positionals: [],
  flags: [
    {
      name: 'node',
      type: 'text',
      placeholder: 'ID',
      help: 'the name of the node’s server',
      default: 'n1',
    },
    {
      name: 'listen',
      type: 'text',
      placeholder: 'HOST:PORT',
      help: 'the HTTP address to listen on; port 0 takes any free port',
      default: '127.0.0.1:7710',
    },
    {
      name: 'server',
      type: 'text',
      placeholder: 'HOST:PORT',
      help: 'the node’s server',
      default: '127.0.0.1:7700',
    },
    {
      name: 'agents',
      type: 'list',
      placeholder: 'HOST:PORT,…',
      help: 'the agents of all nodes, for the view of the whole cluster',
    },
    {
      name: 'gateway',
      type: 'text',
      placeholder: 'URL',
      help: 'the node’s gateway, such as http://127.0.0.1:7780; /metrics then includes its metrics',
    },
    {
      name: 'key-file',
      type: 'text',
      placeholder: 'FILE',
      help: 'an observer’s key, or the cluster’s',
    },
    {
      name: 'insecure',
      type: 'switch',
      help: 'use no key; the server must run with --insecure, too',
    },
    {
      name: 'token-file',
      type: 'text',
      placeholder: 'FILE',
      help: 'the token that allows faults; all agents of a cluster have the same',
      variable: 'BRAMBLE_AGENT_TOKEN_FILE',
    },
    SEND_TOKEN_FLAG,
    {
      name: 'host-names',
      type: 'list',
      placeholder: 'NAME,…',
      help: 'other names under which browsers reach the agent, such as that of a proxy; its addresses and the node’s names always work',
    },
    DATA_FLAG,
    {
      name: 'interface',
      type: 'text',
      placeholder: 'NAME',
      help: 'the network interface for faults (default: for each server, the one that leads to it)',
    },
    {
      name: 'sys-root',
      type: 'text',
      placeholder: 'DIR',
      help: 'where to find the machine’s /sys and /proc',
      default: '/',
    },
    CONFIG_FLAG,
    JSON_FLAG,
  ],
  exitNotes: ['1 a failure while running (an address in use); stderr says which.'],
  examples: [
    'bramble agent --node n1 --server 10.0.0.11:7700 --listen 10.0.0.11:7710 --key-file observer.key --token-file agent.token',
  ],
  async run(context) {
    const { runAgent } = await import('../run-agent.ts');
    return runAgent(context);
  },
};

export const AGENT_GUARD: Command = {
  words: ['agent', 'guard'],
  family: 'agent',
  summary: 'End faults in time even if the agent is dead (the agent starts it)',
  details: [
    'The agent starts its guard with the first fault that needs one. With --clear the guard undoes all remaining faults and exits. A service manager runs that before the agent starts and after it has stopped.',
  ],
  positionals: [],
  flags: [DATA_FLAG, { name: 'clear', type: 'switch', help: 'undo all that is left of faults, and end' }],
  examples: ['bramble agent guard --clear --data /var/lib/bramble-agent'],
  async run(context) {
    const { runGuard } = await import('../faults/guard.ts');
    return runGuard(context);
  },
};

export const AGENT_HOLD: Command = {
  words: ['agent', 'hold'],
  family: 'agent',
  summary: 'Wait while a fault keeps the node’s server down',
  details: [
    'A server that a fault has killed must stay down until the fault is over. The service manager runs this command before it starts the server. Without such a fault it ends at once.',
  ],
  positionals: [],
  flags: [DATA_FLAG],
  examples: ['bramble agent hold --data /var/lib/bramble-agent && bramble server'],
  async run(context) {
    const { runHold } = await import('../faults/hold-command.ts');
    return runHold(context);
  },
};
