/** `bramble vip enable` and `bramble vip set`: what an address needs beyond the change of its unit. */

import process from 'node:process';
import { findProgram } from '../../core/node/programs.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { requireRoot } from '../../host/installation/units.ts';
import type { Context } from '../../host/parsing/command.ts';
import { badConfiguration, CommandError, EXIT } from '../../host/process/exit.ts';
import { tryTool } from '../../host/process/system-tool.ts';
import { changeUnit } from '../units/change.ts';
import { readGiven } from '../units/given.ts';
import { requireProgram } from '../units/inspection.ts';
import { readInstalled } from '../units/installed.ts';
import { afterVipEnable } from '../units/rules.ts';
import { setUnit } from '../units/set.ts';
import { namesOf } from '../units/settings.ts';
import { checkRequirements, listLinks, requireInterface } from './network.ts';
import { readVipOptions, type VipOptions } from './vip-flags.ts';

export async function enableVip(context: Context, options: VipOptions): Promise<number> {
  const { address } = options;
  const command = context.child ?? [];
  if (command[0] !== undefined) requireProgram(command[0]);
  requireRoot(context);
  if (!thisNode.has('client.key'))
    throw badConfiguration(
      `Cannot enable ${address}: run sudo bramble init or sudo bramble join on this node first`,
    );
  await requireSubnet(options);
  const instance = { template: 'vip', name: address } as const;
  const installed = readInstalled(instance);
  const given = readGiven(context);
  return changeUnit(context, {
    instance,
    origin: 'enable',
    installed,
    target: afterVipEnable(installed, given),
    named: namesOf(given),
    options,
    installTools: () => installArping(context),
  });
}

export function setVip(context: Context, address: string): Promise<number> {
  return setUnit(context, { template: 'vip', name: address }, async (whole) => {
    const options = readVipOptions(whole);
    await requireSubnet(options);
    return options;
  });
}

async function requireSubnet({ address, device }: VipOptions): Promise<void> {
  const links = await listLinks();
  // The address of a daemon that bramble replaces is no mistake: the unit retries until it is gone.
  const others = links.map((link) => ({
    ...link,
    addr_info: link.addr_info.filter(({ local }) => local !== address),
  }));
  const isOnlyAddress = others.some(
    ({ addr_info }, at) =>
      addr_info.every(({ prefixlen }) => prefixlen === 32) &&
      addr_info.length !== links[at]?.addr_info.length,
  );
  requireInterface(isOnlyAddress ? links : others, address, device);
}

async function installArping({ output }: Context): Promise<void> {
  if (findProgram('arping') === null) {
    output.message('Installing iputils-arping');
    process.env.DEBIAN_FRONTEND = 'noninteractive';
    const { problem } = await tryTool('apt-get', ['install', '--yes', '--no-remove', 'iputils-arping']);
    if (problem !== null)
      throw new CommandError(`Cannot install iputils-arping; try sudo apt update. ${problem}`, EXIT.no);
  }
  await checkRequirements();
}
