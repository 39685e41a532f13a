/** `bramble failover enable`: saves a service's command and flags, and enables and starts its unit. */

import { thisNode } from '../../host/installation/node-config.ts';
import { requireRoot } from '../../host/installation/units.ts';
import type { Context } from '../../host/parsing/command.ts';
import { parseDuration } from '../../host/parsing/durations.ts';
import { badConfiguration } from '../../host/process/exit.ts';
import { readGrace } from '../supervisor/hold-flags.ts';
import { changeUnit } from './change.ts';
import { readGiven } from './given.ts';
import { requireProgram, type UnitOptions } from './inspection.ts';
import { readDescription, readInstalled } from './installed.ts';
import { afterFailoverEnable } from './rules.ts';
import { namesOf } from './settings.ts';
import { TEMPLATE_TIMES, withFittingGrace } from './times.ts';

export async function enableFailover(context: Context, name: string, options: UnitOptions): Promise<number> {
  const command = context.child ?? [];
  if (command[0] !== undefined) requireProgram(command[0], 'bramble failover enable');
  requireRoot(context);
  if (!thisNode.has('client.key'))
    throw badConfiguration(
      `Cannot enable ${name}: run sudo bramble init or sudo bramble join on this node first`,
    );
  const instance = { template: 'failover', name } as const;
  const { ttl, grace } = { ...TEMPLATE_TIMES, ...readDescription(instance).settings };
  const given = withFittingGrace(readGiven(context), grace);
  readGrace(context, parseDuration(given.ttl ?? ttl) ?? 0);
  const installed = readInstalled(instance);
  return changeUnit(context, {
    instance,
    origin: 'enable',
    installed,
    target: afterFailoverEnable(installed, given),
    named: namesOf(given),
    options: { ...options, graceMs: parseDuration(given.grace ?? grace) },
  });
}
