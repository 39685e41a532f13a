/** `bramble failover enable`: saves a service's command and flags, and enables and starts its unit. */

import { thisNode } from '../../host/installation/node-config.ts';
import { requireRoot } from '../../host/installation/units.ts';
import type { Context } from '../../host/parsing/command.ts';
import { badConfiguration } from '../../host/process/exit.ts';
import { requireProgram } from './inspection.ts';
import { changeNamed } from './set.ts';

export async function enableFailover(context: Context, name: string): Promise<number> {
  const command = context.child ?? [];
  if (command[0] !== undefined) requireProgram(command[0], 'bramble failover enable');
  requireRoot(context);
  if (!thisNode.has('client.key'))
    throw badConfiguration(
      `Cannot enable ${name}: run sudo bramble init or sudo bramble join on this node first`,
    );
  return changeNamed(context, { instance: { template: 'failover', name }, origin: 'enable' });
}
