/** The file with which `failover rescue` orders this node's unit to rescue its service, and the checks that both make. */

import { accessSync, constants, existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { escapeControls } from '../../core/base/printable.ts';
import type { Client } from '../../core/index.ts';
import { makeDurable, removeFile } from '../../core/node/durable-files.ts';
import { formatJson, writeFile } from '../../host/installation/files.ts';
import { runTool } from '../../host/process/system-tool.ts';
import type { RescueOrder } from '../life-cycle/rescue.ts';
import type { Site } from '../life-cycle/resource.ts';
import { type RescueRecord, rescuePath } from '../records/by-hand.ts';
import { lockOf } from '../records/names.ts';

/** A status waits for the servers that do not respond. */
const STATUS_MS_MAX = 15_000;

export const hasRescueOrder = (lock: string): boolean => existsSync(rescuePath(lock));

/** `user` runs the unit, which reads the order at its next start. */
export async function writeRescueOrder(lock: string, user: string, record: RescueRecord): Promise<void> {
  const folder = dirname(rescuePath(lock));
  await runTool('install', '--directory', `--owner=${user}`, folder);
  makeDurable(folder);
  writeFile(rescuePath(lock), formatJson(record));
}

export const removeRescueOrder = (lock: string): void => removeFile(rescuePath(lock));

/** Names a node that is rescuing the service and whose agent responds. */
export async function findOtherRescue(client: Client, lock: string): Promise<string | null> {
  const { attempt, readNodes } = await import('../status/summary.ts');
  const status = await attempt(client.status(), () => {}, STATUS_MS_MAX);
  const other = (status && (await readNodes(status)))?.nodes.find(
    ({ isDown, units }) => !isDown && units.some((unit) => lockOf(unit) === lock && unit.rescue?.isRunning),
  );
  return other === undefined ? null : `${escapeControls(other.id)} is already rescuing the service`;
}

/** Null if the owner has ordered no rescue. */
export function openRescueOrder(
  { client, name, warn }: Site,
  findAddressObstacle?: () => Promise<string | null>,
): RescueOrder | null {
  if (!hasRescueOrder(name)) return null;
  try {
    accessSync(dirname(rescuePath(name)), constants.W_OK);
  } catch (error) {
    // An order that outlasted its rescue would begin another in the next outage.
    warn(
      `Warning: this unit ignores ${rescuePath(name)}, because it could not end the rescue: ${(error as Error).message}`,
    );
    return null;
  }
  return {
    findObstacle: async () =>
      (await findOtherRescue(client, name)) ?? (await findAddressObstacle?.()) ?? null,
    remove() {
      try {
        removeRescueOrder(name);
      } catch (error) {
        warn(
          `Warning: delete ${rescuePath(name)}, or the rescue begins again in the next outage: ${(error as Error).message}`,
        );
      }
    },
  };
}
