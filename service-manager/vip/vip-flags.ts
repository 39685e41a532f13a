/** The arguments that `bramble vip` and `bramble vip enable` share, and their validation. */

import { isIPv4, isIPv6 } from 'node:net';
import { CLIENT_NAME_FLAG } from '../../host/connection/holder-name.ts';
import type { Context, Flag } from '../../host/parsing/command.ts';
import { formatDuration } from '../../host/parsing/durations.ts';
import { wrongUsage } from '../../host/process/exit.ts';
import { CHECK_FLAGS, readCheck } from '../health/check-flags.ts';
import { PROBE_FLAGS } from '../health/probe-flags.ts';
import { PREFER_FLAGS } from '../service/prefer-flags.ts';
import { readServiceOptions, type ServiceOptions, STOP_FLAGS } from '../service/service-flags.ts';
import { WITH_FLAG } from '../service/with-flag.ts';
import { GRACE_FLAG, readTtl, TTL_FLAG, VIP_TTL_MS_MIN } from '../supervisor/hold-flags.ts';

const TTL_MIN = formatDuration(VIP_TTL_MS_MIN);

export const VIP_FLAGS: readonly Flag[] = [
  ...CHECK_FLAGS,
  ...PROBE_FLAGS,
  ...PREFER_FLAGS,
  WITH_FLAG,
  {
    name: 'last-resort',
    type: 'switch',
    help: 'if no node passes its check, hold the address anyway, until one recovers',
  },
  { ...TTL_FLAG, help: `how long a dead node blocks the address; at least ${TTL_MIN}`, default: TTL_MIN },
  GRACE_FLAG,
  ...STOP_FLAGS,
  {
    name: 'interface',
    type: 'text',
    placeholder: 'NAME',
    help: 'the interface, if several are in the address’s subnet',
  },
  { ...CLIENT_NAME_FLAG, help: 'holder name (default: the host name)' },
];

export interface VipOptions extends ServiceOptions {
  readonly address: string;
  readonly device: string | null;
  readonly isLastResort: boolean;
}

export function readVipOptions(context: Context): VipOptions {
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
  const check = readCheck(context);
  if (check === null && settings.source('last-resort') === 'flag')
    throw wrongUsage('bramble vip: --last-resort requires --check');
  return {
    ...readServiceOptions(context),
    address,
    device: settings.text('interface'),
    isLastResort: settings.switch('last-resort'),
  };
}
