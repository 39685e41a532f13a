/** `bramble vip`: a virtual IP address. */

import { CONNECTION_EXITS } from '../../host/connection/client.ts';
import type { Command } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS } from '../../host/parsing/flags.ts';
import { EXIT } from '../../host/process/exit.ts';
import {
  CONTAINER_FLAG,
  CONTAINER_HELP,
  UNIT_CONTAINER_HELP,
} from '../../service-manager/container/container-flags.ts';
import { FOLDER_FLAGS, FOLDER_HELP, UNIT_FOLDER_HELP } from '../../service-manager/folder/folder-flags.ts';
import { PROBE_HELP } from '../../service-manager/health/probe-flags.ts';
import { UNIT_FLAG, UNIT_HELP } from '../../service-manager/job/unit-flag.ts';
import { STOP_HELP } from '../../service-manager/service/service-flags.ts';
import { WITH_HELP } from '../../service-manager/service/with-flag.ts';
import { readVipOptions, VIP_FLAGS } from '../../service-manager/vip/vip-flags.ts';
import { CMD_EXIT_NOTES } from './lock.ts';
import { changeFlags } from './unit-flags.ts';

const DNS_CHECK = "--check 'host -t A localhost. 127.0.0.1'";

export const VIP: Command = {
  words: ['vip'],
  family: 'client',
  summary: 'Keep a virtual IP address on one healthy node',
  details: [
    'Run it as root on every node, until Ctrl-C. The leader of the election vip-ADDRESS adds the IPv4 address to its interface in that subnet, and announces it by gratuitous ARP. It needs Linux, iproute2 and iputils-arping.',
    'The kernel removes the address before the lease expires, even if bramble is killed or frozen. Without a majority of the servers, no node holds the address.',
    'CMD runs as under bramble elect. It starts when this node has the address, and is terminated before the node gives it up. If CMD exits, the address moves and bramble exits. CMD also receives BRAMBLE_VIP and BRAMBLE_VIP_INTERFACE. The check runs on standbys too, so it must not depend on CMD.',
    WITH_HELP,
    PROBE_HELP,
    STOP_HELP,
    UNIT_HELP,
    CONTAINER_HELP,
    FOLDER_HELP,
    'With --json, each change is {"address","state"}; state is "standby", "holding", "last-resort" or "released".',
  ],
  positionals: [{ name: 'ADDRESS' }],
  child: 'optional',
  allowsBareTerminator: true,
  flags: [...VIP_FLAGS, UNIT_FLAG, CONTAINER_FLAG, ...FOLDER_FLAGS, ...CLIENT_FLAGS],
  exits: [EXIT.no, ...CONNECTION_EXITS, EXIT.lockLost],
  exitNotes: [
    '1 another machine has the address, or no interface is in its subnet.',
    '78 also if this machine or a member has the address, or if a tool is missing.',
    ...CMD_EXIT_NOTES,
  ],
  examples: [
    `sudo bramble vip 192.168.1.53 ${DNS_CHECK}`,
    'sudo bramble vip 192.168.1.80 --prefer pi1 -- python3 -m http.server 8080',
  ],
  async run(context) {
    const options = readVipOptions(context);
    return (await import('../../service-manager/vip/run-vip.ts')).runVip(context, options);
  },
};

export const VIP_ENABLE: Command = {
  words: ['vip', 'enable'],
  family: 'local',
  summary: 'Keep a virtual IP address across reboots, as a systemd unit',
  details: [
    'Run it as root on every node that can serve the address. It needs the Debian package, and installs iputils-arping if that is missing. The flags and CMD are those of bramble vip.',
    'It saves them in /etc/bramble/vip/ADDRESS.env, enables and starts bramble-vip@ADDRESS, and prints the unit’s first messages. A repeated command keeps the settings that it omits, and restarts the unit if one changes. To remove a setting, use bramble vip set --unset. With --json, it prints {"address","unit","file","messages"}.',
    UNIT_HELP,
    UNIT_CONTAINER_HELP,
    UNIT_FOLDER_HELP,
    'To undo it, run bramble vip disable ADDRESS.',
  ],
  positionals: [{ name: 'ADDRESS' }],
  child: 'optional',
  flags: changeFlags(VIP_FLAGS),
  exits: [EXIT.no],
  exitNotes: ['1 the unit is enabled but has exited, or it could not be set up.'],
  examples: [`sudo bramble vip enable 192.168.1.53 ${DNS_CHECK} --last-resort`],
  async run(context) {
    const options = readVipOptions(context);
    return (await import('../../service-manager/vip/enable.ts')).enableVip(context, options);
  },
};
