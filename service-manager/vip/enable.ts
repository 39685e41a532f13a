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
import { changeNamed, setUnit } from '../units/set.ts';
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
  const instance = { template: 'vip', name: address } as const;
  const change = { instance, origin: 'enable', installTools: () => installArping(context) } as const;
  if (namesOf(readGiven(context)).length > 0) return changeNamed(context, change, [], readCheckedOptions);
  // This changes no file, so it also starts an address that an inventory declares.
  await requireSubnet(options);
  const installed = readInstalled(instance);
  const target = { wanted: installed.present, file: installed.file, keepsDropIn: true };
  return changeUnit(context, { ...change, installed, target, named: [], options });
}

export const setVip = (context: Context, address: string): Promise<number> =>
  setUnit(context, { template: 'vip', name: address }, readCheckedOptions);

async function readCheckedOptions(context: Context): Promise<VipOptions> {
  const options = readVipOptions(context);
  await requireSubnet(options);
  return options;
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
