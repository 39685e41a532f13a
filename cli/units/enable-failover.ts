/** `bramble failover enable`: saves a service's command and flags, and enables and starts its unit. */

import { STOP_FLAGS } from '../election/service-flags.ts';
import { formatAssignment, formatCommandLine, replaceAssignments } from '../installation/environment-file.ts';
import { thisNode } from '../installation/node-config.ts';
import { requireRoot } from '../installation/units.ts';
import { print } from '../io/report.ts';
import type { Context } from '../parsing/command.ts';
import { variableName } from '../parsing/read-settings.ts';
import { badConfiguration, EXIT } from '../process/exit.ts';
import { setDropIn, unitName } from './drop-in.ts';
import {
  describeDropped,
  formatGivenFlags,
  prepareGrants,
  requireProgram,
  startInstance,
  type UnitOptions,
  unitHasExited,
} from './enable.ts';

const COMMAND_VARIABLE = 'FAILOVER_COMMAND';
/** A standby prints nothing, so this is only the time in which a unit with invalid settings exits. */
const START_MS_MAX = 3_000;
const SETTLED = /^(Restored|Keeping|The files|Waiting for the first)/;

export async function enableFailover(context: Context, name: string, options: UnitOptions): Promise<number> {
  const command = context.child ?? [];
  if (command[0] !== undefined) requireProgram(command[0], 'bramble failover enable');
  requireRoot(context);
  if (!thisNode.has('client.key'))
    throw badConfiguration(
      `Cannot enable ${name}: run sudo bramble init or sudo bramble join on this node first`,
    );
  const instance = { template: 'failover', name } as const;
  const unit = unitName(instance);
  const grants = await prepareGrants(context, instance, options);
  const settings = `failover/${name}.env` as const;
  const previous = thisNode.unitSettings(settings);
  const line = formatAssignment(COMMAND_VARIABLE, formatCommandLine(command));
  const lines = [...formatGivenFlags(context, STOP_FLAGS), ...(command.length === 0 ? [] : [line])];
  const replaced = [...STOP_FLAGS.map(variableName), COMMAND_VARIABLE];
  const { text, removed } = replaceAssignments(previous ?? '', replaced, lines);
  const unset = STOP_FLAGS.filter(
    (flag) =>
      context.settings.source(flag.name) !== 'flag' &&
      removed.some((entry) => entry.name === variableName(flag)),
  ).map((flag) => `--${flag.name}`);
  if (text !== previous) thisNode.setUnitSettings(settings, text);
  const { isChanged, dropped } = await setDropIn(instance, grants);
  const { messages, hasExited } = await startInstance(unit, {
    isChanged: isChanged || text !== previous,
    hasSettled: () => false,
    settledMessage: SETTLED,
    waitMs: START_MS_MAX,
  });
  const file = thisNode.path(settings);
  const report = [`Enabled ${unit}, with its settings in ${file}.`, ...grants.notes, ...messages];
  await print(context, { name, unit, file, messages }, report.join('\n'));
  for (const warning of describeDropped(unit, [...dropped, ...unset]))
    context.output.message(`Warning: ${warning}`);
  if (hasExited) throw unitHasExited(unit);
  return EXIT.fine;
}
