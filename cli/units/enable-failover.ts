/** `bramble failover enable`: saves a service's command and flags, and enables and starts its unit. */

import { formatAssignment, formatCommandLine, replaceAssignments } from '../installation/environment-file.ts';
import { thisNode } from '../installation/node-config.ts';
import { requireRoot } from '../installation/units.ts';
import { print } from '../io/report.ts';
import type { FolderOptions } from '../lock/folder-flags.ts';
import type { Context } from '../parsing/command.ts';
import { badConfiguration, EXIT } from '../process/exit.ts';
import { setDropIn, unitName } from './drop-in.ts';
import { describeDropped, prepareGrants, requireProgram, startInstance, unitHasExited } from './enable.ts';

const COMMAND_VARIABLE = 'FAILOVER_COMMAND';
/** A standby prints nothing, so this is only the time in which a unit with invalid settings exits. */
const START_MS_MAX = 3_000;
const SETTLED = /^(Restored|Keeping|The files|Waiting for the first)/;

export async function enableFailover(
  context: Context,
  name: string,
  folder: FolderOptions | null,
): Promise<number> {
  const command = context.child ?? [];
  if (command[0] !== undefined) requireProgram(command[0], 'bramble failover enable');
  requireRoot(context);
  if (!thisNode.has('client.key'))
    throw badConfiguration(
      `Cannot enable ${name}: run sudo bramble init or sudo bramble join on this node first`,
    );
  const instance = { template: 'failover', name } as const;
  const unit = unitName(instance);
  const grants = await prepareGrants(context, instance, folder);
  const settings = `failover/${name}.env` as const;
  const previous = thisNode.unitSettings(settings);
  const line = formatAssignment(COMMAND_VARIABLE, formatCommandLine(command));
  const { text } = replaceAssignments(previous ?? '', [COMMAND_VARIABLE], command.length === 0 ? [] : [line]);
  if (text !== previous) thisNode.setUnitSettings(settings, text);
  const { isChanged, dropped } = await setDropIn(instance, grants);
  const { messages, hasExited } = await startInstance(unit, {
    isChanged: isChanged || text !== previous,
    hasSettled: () => false,
    settledMessage: SETTLED,
    waitMs: START_MS_MAX,
  });
  const file = thisNode.path(settings);
  const lines = [`Enabled ${unit}, with its settings in ${file}.`, ...grants.notes, ...messages];
  await print(context, { name, unit, file, messages }, lines.join('\n'));
  for (const warning of describeDropped(unit, dropped)) context.output.message(`Warning: ${warning}`);
  if (hasExited) throw unitHasExited(unit);
  return EXIT.fine;
}
