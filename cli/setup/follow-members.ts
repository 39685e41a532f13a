/**
 * Writes the current members into a node's configuration, as site.yml does in a cluster that it manages. Otherwise the
 * first node would know only itself. The agent records the members, but has no right to change these files.
 */

import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { holdsAddress } from '../health/health-file.ts';
import { readText } from '../installation/files.ts';
import { thisNode } from '../installation/node-config.ts';
import { MEMBERS_FILE } from '../installation/paths.ts';
import { EXIT } from '../process/exit.ts';
import { runTool } from '../process/system-tool.ts';

const ADDRESS_UNITS = 'bramble-vip@*';
/** Long enough for a slow board to learn of the change, restart its unit and pass its check. */
const STANDBY_RESTART_MS = 10_000;

export interface Restarter {
  holdsAddress(): boolean;
  pause(): Promise<unknown>;
  restart(units: readonly string[]): Promise<unknown>;
}

/** All nodes learn of a change at once. The holder of a virtual address restarts last, so that a standby can take over. */
export async function restartUnits(units: readonly string[], node: Restarter): Promise<void> {
  const waits = units.includes(ADDRESS_UNITS) && node.holdsAddress();
  const first = units.filter((unit) => !waits || unit !== ADDRESS_UNITS);
  try {
    if (first.length > 0) await node.restart(first);
  } finally {
    if (waits) await node.pause().then(() => node.restart([ADDRESS_UNITS]));
  }
}

export async function followMembers(): Promise<number> {
  // systemd does not report a change that occurs while this command runs.
  for (let applied = ''; existsSync(MEMBERS_FILE) && readText(MEMBERS_FILE) !== applied; ) {
    applied = readText(MEMBERS_FILE);
    await restartUnits(thisNode.setMembers(applied.trim().split('\n')), {
      holdsAddress,
      pause: () => sleep(STANDBY_RESTART_MS),
      restart: (units) => runTool('systemctl', 'try-restart', ...units),
    });
  }
  return EXIT.fine;
}
