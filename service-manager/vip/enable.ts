/** `bramble vip enable`: saves an address's settings, and enables and starts its unit. */

import process from 'node:process';
import { findProgram } from '../../core/node/programs.ts';
import { type AgentView, readAgentView } from '../../host/installation/agent-view.ts';
import { parseEnvironmentFile } from '../../host/installation/environment-file.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { requireRoot } from '../../host/installation/units.ts';
import { print } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { badConfiguration, CommandError, EXIT } from '../../host/process/exit.ts';
import { tryTool } from '../../host/process/system-tool.ts';
import { hasUnitSettled } from '../health/health-file.ts';
import { readUnit } from '../job/unit-flag.ts';
import { lockOfAddress } from '../status/names.ts';
import { SETTINGS } from '../units/description.ts';
import { setDropIn } from '../units/drop-in.ts';
import {
  describeDropped,
  givenSettings,
  prepareGrants,
  refuseUnsaved,
  requireProgram,
  startInstance,
  unitHasExited,
} from '../units/enable.ts';
import { saveSettings, settingsFile } from '../units/installed.ts';
import { adoptUnit, releaseUnits, requireUnadopted } from '../units/unit-adoption.ts';
import { adoptIfRequested } from '../units/unit-container.ts';
import { hiddenPaths, unknownPreference } from './mistakes.ts';
import { checkRequirements, listLinks, requireInterface } from './network.ts';
import { VIP_FLAGS, type VipOptions } from './vip-flags.ts';

/** Longer than a refusal takes with the default TTL, and than the client's timeout. */
const START_MS_MAX = 20_000;
/** An upgrade restarts no unit, and one of release 0.11.0 reports that it has settled only in these words. */
const SETTLED_IN_0_11 = /^(Holding|Standing by|This node is)/;
const AGENT_TIMEOUT_MS = 3_000;

export async function enableVip(context: Context, options: VipOptions): Promise<number> {
  const { address, device, preferredNode } = options;
  const command = context.child ?? [];
  if (command[0] !== undefined) requireProgram(command[0]);
  requireRoot(context);
  if (!thisNode.has('client.key'))
    throw badConfiguration(
      `Cannot enable ${address}: run sudo bramble init or sudo bramble join on this node first`,
    );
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
  const instance = { template: 'vip', name: address } as const;
  refuseUnsaved(instance);
  await requireUnadopted(instance, readUnit(context));
  const grants = await prepareGrants(context, instance, options);
  await installArping(context);
  const file = thisNode.path(`vip/${address}.env`);
  const unit = `bramble-vip@${address}.service`;
  const given = givenSettings(context, VIP_FLAGS);
  const isGiven = Object.keys(given).length + grants.flags.length > 0;
  const keepsFile = !isGiven && thisNode.has(settingsFile(instance));
  const { isChanged, dropped } = keepsFile
    ? { isChanged: false, dropped: [] }
    : saveSettings(instance, given, SETTINGS.vip);
  const dropIn = isGiven ? await setDropIn(instance, grants) : { isChanged: false, dropped: [] };
  const notes = [...grants.notes, ...(await adoptUnit(context, instance))];
  await adoptIfRequested(context, instance);
  const { messages, hasExited } = await startInstance(unit, {
    isChanged: isChanged || dropIn.isChanged,
    hasSettled: () => hasUnitSettled(address),
    settledMessage: SETTLED_IN_0_11,
    waitMs: START_MS_MAX,
  });
  notes.push(...(await releaseUnits(context, lockOfAddress(address))));
  const text = [`Enabled ${unit}, with its settings in ${file}.`, ...notes, ...messages].join('\n');
  await print(context, { address, unit, file, messages }, text);
  const warnings = [
    ...dropped.map(
      ({ text }) =>
        `${file} no longer has ${text.trim()}, because this command replaces all saved flags and CMD.`,
    ),
    ...describeDropped(unit, dropIn.dropped),
    ...parseEnvironmentFile(thisNode.unitSettings(`vip/${address}.env`) ?? '')
      .filter(({ hasOpenQuote }) => hasOpenQuote)
      .map(
        ({ line }) =>
          `line ${line} of ${file} has an unclosed quote, so systemd ignores the lines after it. Close the quote, and restart ${unit}.`,
      ),
    ...hiddenPaths(
      command.filter((word) => !options.folder || !word.startsWith(options.folder.path)),
      unit,
    ),
    ...(preferredNode === null ? [] : unknownPreference(preferredNode, await readMembers())),
  ];
  for (const warning of warnings) context.output.message(`Warning: ${warning}`);
  if (!hasExited) return EXIT.fine;
  throw unitHasExited(unit);
}

/** Empty if this node's agent does not respond. */
async function readMembers(): Promise<AgentView['nodes']> {
  const agent = thisNode.read('agent')?.listen;
  return (agent === undefined ? null : await readAgentView(agent, AGENT_TIMEOUT_MS))?.nodes ?? [];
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
