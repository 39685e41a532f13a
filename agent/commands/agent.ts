/**
 * Definitions of `bramble agent` and its subcommands. Each imports its implementation lazily, so that other commands
 * start faster.
 */

import type { Command, Flag } from '../../host/parsing/command.ts';
import { CONFIG_FLAG, JSON_FLAG } from '../../host/parsing/flags.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { EXIT } from '../../host/process/exit.ts';
import { limitHeapGrowth } from '../../host/process/heap-growth.ts';

const DATA_FLAG: Flag = {
  name: 'data',
  type: 'text',
  placeholder: 'DIR',
  help: 'the agent’s data directory, which holds its PID file and the active faults',
  default: 'bramble-agent-data',
};

export const AGENT: Command = {
  words: ['agent'],
  family: 'agent',
  summary: 'Run a node’s agent: metrics, faults and the console',
  details: [
    'The agent monitors the node’s server. It serves Prometheus metrics on /metrics, a JSON API on /api/status, and the web console on /. It keeps running while the server is down.',
    'To inject faults, clients need the token of --token-file. Without that flag, the agent refuses all faults.',
    'Once ready it prints one line, {"event":"listening","node","address","pid"}, and writes bramble.pid in its directory.',
  ],
  positionals: [],
  flags: [
    {
      name: 'node',
      type: 'text',
      placeholder: 'ID',
      help: 'the id of the node’s server',
      default: 'n1',
    },
    {
      name: 'listen',
      type: 'text',
      placeholder: 'HOST:PORT',
      help: 'the HTTP address to listen on; port 0 picks a free port',
      default: '127.0.0.1:7710',
    },
    {
      name: 'server',
      type: 'text',
      placeholder: 'HOST:PORT',
      help: 'the address of the node’s server',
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
      help: 'the node’s gateway, such as http://127.0.0.1:7780; /metrics then includes its metrics, and the console shows data to users with an API token',
    },
    {
      name: 'console-gateway',
      type: 'text',
      placeholder: 'URL',
      help: 'the gateway for the console’s data pages, or none to forward no data (default: --gateway)',
    },
    {
      name: 'allow-http-sign-in',
      type: 'switch',
      help: 'let the console send API tokens over plain HTTP, on a network that you trust; by default it signs in only over HTTPS or on localhost',
    },
    {
      name: 'prometheus',
      type: 'text',
      placeholder: 'URL',
      help: 'the Prometheus that the agent checks, and whose firing alerts the console shows; the URL may include USER:PASSWORD@',
    },
    {
      name: 'grafana',
      type: 'text',
      placeholder: 'URL',
      help: 'the Grafana that the console links to',
    },
    {
      name: 'key-file',
      type: 'text',
      placeholder: 'FILE',
      isSecretFile: true,
      help: 'an observer key, or the cluster key',
    },
    {
      name: 'insecure',
      type: 'switch',
      help: 'run without an encryption key; the server must also run with --insecure',
    },
    {
      name: 'token-file',
      type: 'text',
      placeholder: 'FILE',
      isSecretFile: true,
      help: 'the agent token, which authorizes faults; it must be the same on all agents',
      variable: 'BRAMBLE_AGENT_TOKEN_FILE',
    },
    {
      name: 'host-names',
      type: 'list',
      placeholder: 'NAME,…',
      help: 'additional host names to accept, such as that of a proxy; IP addresses and the node’s own names are always accepted',
    },
    DATA_FLAG,
    {
      name: 'interface',
      type: 'text',
      placeholder: 'NAME',
      help: 'the network interface for faults (default: the interface of the route to each peer)',
    },
    {
      name: 'members-file',
      type: 'text',
      placeholder: 'FILE',
      help: 'keep the servers’ addresses in this file, one on each line',
    },
    {
      name: 'sys-root',
      type: 'text',
      placeholder: 'DIR',
      help: 'where to find the machine’s /sys, /proc and /etc',
      default: '/',
    },
    CONFIG_FLAG,
    JSON_FLAG,
  ],
  exitNotes: ['1 a runtime failure, such as an address in use; see stderr.'],
  examples: [
    'bramble agent --node n1 --server 10.0.0.11:7700 --listen 10.0.0.11:7710 --key-file observer.key --token-file agent.token',
  ],
  checkSettings: async (context) => (await import('../agent-config.ts')).readAgentConfig(context),
  async run(context) {
    const { runAgent } = await import('../run-agent.ts');
    limitHeapGrowth();
    return runAgent(context);
  },
};

export const AGENT_GUARD: Command = {
  words: ['agent', 'guard'],
  hidden: true,
  family: 'agent',
  summary: 'Revert faults at their deadline even if the agent dies (started by the agent)',
  details: [
    'The agent starts the guard when a fault first needs it. With --clear, the guard reverts all remaining faults and exits. A service manager runs that before the agent starts and after it stops.',
  ],
  positionals: [],
  flags: [DATA_FLAG, { name: 'clear', type: 'switch', help: 'revert all remaining faults and exit' }],
  examples: ['bramble agent guard --clear --data /var/lib/bramble-agent'],
  async run(context) {
    const { runGuard } = await import('../faults/guard.ts');
    return runGuard(context);
  },
};

export const AGENT_HOLD: Command = {
  words: ['agent', 'hold'],
  hidden: true,
  family: 'agent',
  summary: 'Wait while a fault keeps the node’s server down',
  details: [
    'A server that was killed by a fault must stay down until the fault expires. The service manager runs this command before it starts the server. If no such fault is active, it exits immediately.',
  ],
  positionals: [],
  flags: [DATA_FLAG],
  examples: ['bramble agent hold --data /var/lib/bramble-agent && bramble server'],
  async run(context) {
    const { whenReleased } = await import('../faults/process.ts');
    await whenReleased(fromFolder(context.folder, context.settings.text('data') as string));
    return EXIT.fine;
  },
};
