/** Tells whether a file has changed since a unit started, which then still runs with the former content. */

import { statSync } from 'node:fs';
import process from 'node:process';
import { thisNode } from '../../host/installation/node-config.ts';
import type { UnitId } from './description.ts';
import { dropInPath } from './drop-in.ts';
import { settingsFile } from './installed.ts';

/**
 * `startUs` is the unit's ExecMainStartTimestampMonotonic. That is an uptime, because a board without a real-time clock
 * may have had a wrong time at the unit's start.
 */
export function hasChangedSince(
  startUs: number,
  path: string,
  time: 'mtimeMs' | 'ctimeMs' = 'mtimeMs',
): boolean {
  const ageMs = Number(process.hrtime.bigint()) / 1e6 - startUs / 1e3;
  const nowMs = Date.now();
  const changedAtMs = statSync(path, { throwIfNoEntry: false })?.[time] ?? 0;
  return nowMs - ageMs < changedAtMs && changedAtMs <= nowMs;
}

export const hasNewSettingsSince = (startUs: number, unit: UnitId): boolean =>
  [thisNode.path(settingsFile(unit)), dropInPath(unit)].some((path) => hasChangedSince(startUs, path));
