/** `bramble vip`: a virtual IP address. */

import { isIPv4, isIPv6 } from 'node:net';
import { CONNECTION_EXITS } from '../client.ts';
import { CHECK_FLAGS, readCheck } from '../health/check-flags.ts';
import { readTtl, TTL_FLAG } from '../lock/hold-flags.ts';
import { CLIENT_NAME_FLAG } from '../lock/holder-name.ts';
import type { Command } from '../parsing/command.ts';
import { formatDuration } from '../parsing/durations.ts';
import { CLIENT_FLAGS } from '../parsing/flags.ts';
import { EXIT, wrongUsage } from '../process/exit.ts';
import { VIP_TTL_MS_MIN } from '../vip/lifetime.ts';

const TTL_MIN = formatDuration(VIP_TTL_MS_MIN);

export const VIP: Command = {
  words: ['vip'],
  family: 'client',
  summary: 'Keep a virtual IP address on one healthy node',
  details: [
    'Run it as root on every node, until Ctrl-C. The leader of the election vip-ADDRESS adds the IPv4 address to its interface in that subnet, and announces it by gratuitous ARP. It needs Linux, iproute2 and iputils-arping.',
    'The kernel removes the address before the lease expires, even if bramble is killed or frozen. Without a majority of the servers, no node holds the address.',
    'With --json, each change is {"address","state"}; state is "standby", "holding" or "released".',
  ],
  positionals: [{ name: 'ADDRESS' }],
  flags: [
    ...CHECK_FLAGS,
    { ...TTL_FLAG, help: `how long a dead node blocks the address; at least ${TTL_MIN}`, default: TTL_MIN },
    {
      name: 'interface',
      type: 'text',
      placeholder: 'NAME',
      help: 'the interface, if several are in the address’s subnet',
    },
    { ...CLIENT_NAME_FLAG, help: 'holder name (default: the host name)' },
    ...CLIENT_FLAGS,
  ],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  exitNotes: ['1 another machine has the address, or no interface is in its subnet.'],
  examples: ["sudo bramble vip 192.168.1.53 --check 'dig @127.0.0.1 example.org'"],
  async run(context) {
    const { settings, positionals } = context;
    const address = (positionals[0] as string).trim();
    if (isIPv6(address.replace(/^\[|\]$|\/\d+$/g, '')))
      throw wrongUsage(`bramble vip: ${address} is an IPv6 address, and only IPv4 is supported`);
    if (!isIPv4(address)) {
      throw wrongUsage(
        `bramble vip: ADDRESS must be an IPv4 address without a prefix length or port, such as 192.168.1.53, not ${JSON.stringify(address)}`,
      );
    }
    const ttlMs = readTtl(context);
    if (ttlMs < VIP_TTL_MS_MIN) {
      throw wrongUsage(
        `bramble vip: --ttl must be at least ${TTL_MIN}, because the kernel counts an address’s lifetime in whole seconds${settings.origins('ttl')}`,
      );
    }
    const options = { address, ttlMs, device: settings.text('interface'), check: readCheck(context) };
    return (await import('../vip/run-vip.ts')).runVip(context, options);
  },
};
