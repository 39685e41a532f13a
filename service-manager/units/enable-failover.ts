/** `bramble failover enable`: saves a service's command and flags, and enables and starts its unit. */

import { thisNode } from '../../host/installation/node-config.ts';
import { requireRoot } from '../../host/installation/units.ts';
import { print } from '../../host/io/report.ts';
import type { Context, Flag } from '../../host/parsing/command.ts';
import { parseDuration } from '../../host/parsing/durations.ts';
import { badConfiguration, EXIT } from '../../host/process/exit.ts';
import { readUnit } from '../job/unit-flag.ts';
import { readGrace } from '../supervisor/hold-flags.ts';
import { unitName, variableOf } from './description.ts';
import { setDropIn } from './drop-in.ts';
import {
  describeDropped,
  givenSettings,
  prepareGrants,
  refuseUnsaved,
  requireProgram,
  startInstance,
  type UnitOptions,
  unitHasExited,
} from './enable.ts';
import { readDescription, saveSettings, settingsFile } from './installed.ts';
import { TEMPLATE_TIMES, withFittingGrace } from './times.ts';
import { adoptUnit, releaseUnits, requireUnadopted } from './unit-adoption.ts';
import { adoptIfRequested } from './unit-container.ts';

/** The other settings stay unless they are given, because owners also type them into the file. */
const REPLACED_FLAGS = ['stop-signal', 'stop-timeout', 'holder-wait'] as const;
/** A standby prints nothing, so this is only the time in which a unit with invalid settings exits. */
const START_MS_MAX = 3_000;
const SETTLED = /^(Restored|Keeping|The files|Waiting for the first)/;

/** `flags` are those that the .env file takes. */
export async function enableFailover(
  context: Context,
  name: string,
  flags: readonly Flag[],
  options: UnitOptions,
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
  refuseUnsaved(instance);
  await requireUnadopted(instance, readUnit(context));
  const { ttl, grace } = { ...TEMPLATE_TIMES, ...readDescription(instance).settings };
  const given = withFittingGrace(givenSettings(context, flags), grace);
  readGrace(context, parseDuration(given.ttl ?? ttl) ?? 0);
  const grants = await prepareGrants(context, instance, {
    ...options,
    graceMs: parseDuration(given.grace ?? grace),
  });
  const saved = saveSettings(instance, given, [...REPLACED_FLAGS, 'command']);
  const unset = REPLACED_FLAGS.filter((flag) =>
    saved.dropped.some(({ name }) => name === variableOf('failover', flag)),
  ).map((flag) => `--${flag}`);
  const { isChanged, dropped } = await setDropIn(instance, grants);
  const notes = [...grants.notes, ...(await adoptUnit(context, instance))];
  await adoptIfRequested(context, instance);
  const { messages, hasExited } = await startInstance(unit, {
    isChanged: isChanged || saved.isChanged,
    hasSettled: () => false,
    settledMessage: SETTLED,
    waitMs: START_MS_MAX,
  });
  notes.push(...(await releaseUnits(context, name)));
  const file = thisNode.path(settingsFile(instance));
  const report = [`Enabled ${unit}, with its settings in ${file}.`, ...notes, ...messages];
  await print(context, { name, unit, file, messages }, report.join('\n'));
  for (const warning of describeDropped(unit, [...dropped, ...unset]))
    context.output.message(`Warning: ${warning}`);
  if (hasExited) throw unitHasExited(unit);
  return EXIT.fine;
}
