/** `bramble init`, `invite` and `join`: they set up a cluster on machines that have the Debian package. */

import { CONNECTION_EXITS } from '../../host/connection/client.ts';
import type { Command, Flag } from '../../host/parsing/command.ts';
import { JSON_FLAG, QUIET_FLAG } from '../../host/parsing/flags.ts';
import { EXIT } from '../../host/process/exit.ts';

const NODE_FLAGS: readonly Flag[] = [
  {
    name: 'listen',
    type: 'text',
    placeholder: 'ADDRESS',
    help: 'this node’s IPv4 address, if it has several; port 7700 if omitted',
    isFlagOnly: true,
  },
  {
    name: 'node',
    type: 'text',
    placeholder: 'ID',
    help: 'this node’s name (default: the host name)',
    isFlagOnly: true,
  },
  JSON_FLAG,
  QUIET_FLAG,
];

const SHARED = {
  family: 'local',
  positionals: [],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  exitNotes: ['1 the node or the cluster is not ready for this; stderr has the cause.'],
} as const;

export const INIT: Command = {
  ...SHARED,
  words: ['init'],
  summary: 'Start a new cluster on this machine, or move a node to a new address',
  details: [
    'Needs root and the Debian package. Creates the keys and the configuration in /etc/bramble, and starts the server, the agent, the gateway and the nightly backups. Run it on the first node only; the others use bramble join.',
    'It is safe to repeat, and never overwrites keys or data. With --json, it prints {"node","address","voters","console"}.',
    'With --restore, the cluster starts with the data of a backup. The node must have no data, and all servers of the old cluster must be stopped. A fresh node gets new keys and API tokens, and the others join it as usual.',
    'On a node whose address has changed, --listen moves it to the new one with its data. Do that on each such node, in any order. The node searches its subnet for the others, and the move completes by itself once a majority is in contact; until then, --json adds "pending":true. The move is refused while another machine responds as this node, because this one is then a clone.',
  ],
  flags: [
    {
      name: 'peers',
      type: 'list',
      placeholder: 'ADDRESS,…',
      help: 'for a move: the new addresses of nodes outside this one’s subnet',
      isFlagOnly: true,
    },
    { name: 'restore', type: 'text', placeholder: 'FILE', help: 'start from this backup', isFlagOnly: true },
    {
      name: 'floor',
      type: 'integer',
      placeholder: 'N',
      help: 'with --restore, if the clock is wrong: see bramble restore',
      isFlagOnly: true,
    },
    ...NODE_FLAGS,
  ],
  examples: [
    'sudo bramble init',
    'sudo bramble init --listen 192.168.1.11',
    'sudo bramble init --restore last.backup',
  ],
  run: async (context) => (await import('../../node-manager/setup/init.ts')).init(context),
};

export const INVITE: Command = {
  ...SHARED,
  words: ['invite'],
  summary: 'Print an invitation for another node or a client',
  details: [
    'Run it as root on any node, and paste the result at the prompt of bramble join. The invitation is one line with the servers’ addresses and the secrets of its role. Keep it secret: it works any number of times, until the cluster key is rotated. With --json, it prints {"invitation","role"}.',
  ],
  flags: [
    {
      name: 'client',
      type: 'switch',
      help: 'invite a client, which gets only the client key',
      isFlagOnly: true,
    },
    JSON_FLAG,
    QUIET_FLAG,
  ],
  examples: ['sudo bramble invite', 'sudo bramble invite --client'],
  run: async (context) => (await import('../../node-manager/setup/invite.ts')).invite(context),
};

export const JOIN: Command = {
  ...SHARED,
  words: ['join'],
  summary: 'Join a cluster with an invitation, as a node or a client',
  details: [
    'Reads the invitation from FILE, from stdin or at a hidden prompt. It is safe to repeat, and never overwrites another cluster’s keys or data.',
    'A node needs root and the Debian package. The command returns when the node votes. With --json, it prints {"node","address","voters","console"}.',
    'A client’s settings go to ~/.config/bramble, where commands find them without flags. With --json, it prints {"config","servers"}.',
  ],
  positionals: [{ name: 'FILE', optional: true }],
  flags: NODE_FLAGS,
  examples: ['sudo bramble join', 'bramble join invitation.txt'],
  run: async (context) => (await import('../../node-manager/setup/join.ts')).join(context),
};

export const INVENTORY: Command = {
  ...SHARED,
  words: ['inventory'],
  summary: 'Print this node’s cluster as an Ansible inventory',
  details: [
    'Run it on any node; it needs no root. With this inventory, site.yml adopts the cluster, and installs Prometheus and Grafana on that node and one other, so that each reports the other’s failure. Run as root, it also has this node’s addresses, services and workers, with any password in their settings; otherwise it has no secrets. With --json, it is printed as JSON, which Ansible also reads.',
  ],
  flags: [JSON_FLAG, QUIET_FLAG],
  exits: [EXIT.no],
  examples: ['ssh pi1 bramble inventory > ansible/inventory.yml'],
  run: async (context) => (await import('../../node-manager/setup/inventory.ts')).inventory(context),
};

export const FINISH_MOVE: Command = {
  ...SHARED,
  words: ['finish-move'],
  hidden: true,
  summary: 'Record this node’s new address once a majority is in contact',
  details: ['bramble-move.service runs this command while a move by bramble init --listen is pending.'],
  flags: [],
  examples: ['bramble finish-move'],
  run: async (context) => (await import('../../node-manager/setup/move.ts')).finishMove(context),
};

export const FOLLOW_MEMBERS: Command = {
  ...SHARED,
  words: ['follow-members'],
  hidden: true,
  summary: 'Update this node’s configuration after a membership change',
  details: ['bramble-members.service runs this command when the agent has recorded new members.'],
  flags: [],
  examples: ['bramble follow-members'],
  run: async (context) => (await import('../../node-manager/setup/follow-members.ts')).followMembers(context),
};
