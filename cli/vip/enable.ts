/** `bramble vip enable`: saves an address's settings, and enables and starts its unit. */

import process from 'node:process';
import { findProgram } from '../../core/node/programs.ts';
import { hasUnitSettled } from '../health/health-file.ts';
import { type AgentView, readAgentView } from '../installation/agent-view.ts';
import {
  formatAssignment,
  formatCommandLine,
  parseEnvironmentFile,
  replaceAssignments,
} from '../installation/environment-file.ts';
import { thisNode } from '../installation/node-config.ts';
import { requireRoot } from '../installation/units.ts';
import { print } from '../io/report.ts';
import type { Context } from '../parsing/command.ts';
import { variableName } from '../parsing/read-settings.ts';
import { badConfiguration, CommandError, EXIT } from '../process/exit.ts';
import { tryTool } from '../process/system-tool.ts';
import { setDropIn } from '../units/drop-in.ts';
import {
  describeDropped,
  formatGivenFlags,
  prepareGrants,
  requireProgram,
  startInstance,
  unitHasExited,
} from '../units/enable.ts';
import { hiddenPaths, unknownPreference } from './mistakes.ts';
import { checkRequirements, listLinks, requireInterface } from './network.ts';
import { VIP_FLAGS, type VipOptions } from './vip-flags.ts';

const COMMAND_VARIABLE = 'VIP_COMMAND';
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
  const grants = await prepareGrants(context, instance, options);
  await installArping(context);
  const file = thisNode.path(`vip/${address}.env`);
  const unit = `bramble-vip@${address}.service`;
  const { isGiven, isChanged, dropped } = saveSettings(context, address, grants.flags.length > 0);
  const dropIn = isGiven ? await setDropIn(instance, grants) : { isChanged: false, dropped: [] };
  const { messages, hasExited } = await startInstance(unit, {
    isChanged: isChanged || dropIn.isChanged,
    hasSettled: () => hasUnitSettled(address),
    settledMessage: SETTLED_IN_0_11,
    waitMs: START_MS_MAX,
  });
  const text = [`Enabled ${unit}, with its settings in ${file}.`, ...grants.notes, ...messages].join('\n');
  await print(context, { address, unit, file, messages }, text);
  const warnings = [
    ...dropped.map(
      (line) => `${file} no longer has ${line}, because this command replaces all saved flags and CMD.`,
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

/** Replaces the variables that this command can set, and keeps all other lines. `dropped` has those that are now unset. */
function saveSettings(
  context: Context,
  address: string,
  hasDropInFlags: boolean,
): { isGiven: boolean; isChanged: boolean; dropped: string[] } {
  const name = `vip/${address}.env` as const;
  const file = thisNode.path(name);
  const { child } = context;
  const lines = formatGivenFlags(context, VIP_FLAGS);
  if (child !== null) lines.push(formatAssignment(COMMAND_VARIABLE, formatCommandLine(child)));
  const previous = thisNode.unitSettings(name);
  const isGiven = lines.length > 0 || hasDropInFlags;
  if (previous !== null && !isGiven) return { isGiven, isChanged: false, dropped: [] };
  if (previous?.startsWith('# Written by Ansible'))
    throw badConfiguration(`Cannot change ${file}: site.yml would overwrite it. Change bramble_vips instead`);
  const replaced = [...VIP_FLAGS.map(variableName), COMMAND_VARIABLE];
  const { text, removed } = replaceAssignments(previous ?? '', replaced, lines);
  if (text !== previous) thisNode.setUnitSettings(name, text);
  const dropped = removed.filter(
    ({ name }) => replaced.includes(name) && !lines.some((line) => line.startsWith(`${name}=`)),
  );
  return { isGiven, isChanged: text !== previous, dropped: dropped.map((entry) => entry.text.trim()) };
}
