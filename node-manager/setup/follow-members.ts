/**
 * Writes the current members into a node's configuration, as site.yml does in a cluster that it manages. Otherwise the
 * first node would know only itself. The agent records the members, but has no right to change these files.
 */

import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { readText } from '../../host/installation/files.ts';
import { INSTANCE_UNITS, thisNode } from '../../host/installation/node-config.ts';
import { MEMBERS_FILE } from '../../host/installation/paths.ts';
import type { Context } from '../../host/parsing/command.ts';
import { EXIT } from '../../host/process/exit.ts';
import { holdsService } from '../../service-manager/health/health-file.ts';
import { restartWithWarning } from '../../service-manager/units/restart.ts';

/** Long enough for a slow board to learn of the change, restart its unit and pass its check. */
const STANDBY_RESTART_MS = 10_000;

export interface Restarter {
  holdsService(): boolean;
  pause(): Promise<unknown>;
  restart(units: readonly string[]): Promise<unknown>;
}

/** All nodes learn of a change at once. The holder of an address or a service restarts last, so that a standby can take over. */
export async function restartUnits(units: readonly string[], node: Restarter): Promise<void> {
  const last = node.holdsService() ? units.filter((unit) => INSTANCE_UNITS.includes(unit)) : [];
  const first = units.filter((unit) => !last.includes(unit));
  try {
    if (first.length > 0) await node.restart(first);
  } finally {
    if (last.length > 0) await node.pause().then(() => node.restart(last));
  }
}

export async function followMembers(context: Context): Promise<number> {
  // systemd does not report a change that occurs while this command runs.
  for (let applied = ''; existsSync(MEMBERS_FILE) && readText(MEMBERS_FILE) !== applied;) {
    applied = readText(MEMBERS_FILE);
    await restartUnits(thisNode.setMembers(applied.trim().split('\n')), {
      holdsService,
      pause: () => sleep(STANDBY_RESTART_MS),
      restart: (units) => restartWithWarning(context, units),
    });
  }
  return EXIT.fine;
}
