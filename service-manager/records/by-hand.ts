/**
 * The records of `failover stop` and `failover rescue`, which are stored formats (docs/internals/recipes.md). A stop is
 * a key in the cluster. A rescue has no cluster, so it is a file on its node.
 */

import { parseValue } from '../../core/client/recipes/layout.ts';

export interface StopRecord {
  /** The node that has the files, and its folder. */
  readonly node: string;
  readonly path: string | null;
  /** The term in which the service was stopped. */
  readonly token: number;
  /** Milliseconds since 1970 on the clock of the command's machine. It is only displayed. */
  readonly stoppedAt: number;
  /** A digest of that node's /etc/machine-id. This field and the next are absent in records written before 0.15.0. */
  readonly machineId?: string | undefined;
  /** A purge has deleted saved files. It may have deleted the folder's own mark of that too (folder/removal.ts). */
  readonly wasPurged?: true | undefined;
}

/** Whether the node of a stop has since been installed again, as on a new SD card. False if either id is unknown. */
export const isNewInstallation = (
  stop: Pick<StopRecord, 'machineId'>,
  machineId: string | undefined,
): boolean => stop.machineId !== undefined && machineId !== undefined && stop.machineId !== machineId;

export const parseStop = (entry: { readonly value: string } | null): StopRecord | null =>
  entry && parseValue<StopRecord>(entry, { node: 'string', token: 'number', stoppedAt: 'number' });

/** Whether the owner runs a stopped service's unit or container. `overdue`: for an hour, and so without saves. */
export const BY_HAND = ['idle', 'running', 'overdue'] as const;
export type ByHand = (typeof BY_HAND)[number];

export interface RescueRecord {
  /** Milliseconds since 1970. It is only displayed. */
  readonly startedAt: number;
  /** Describes the files with which it began; null without a folder. */
  readonly source: string | null;
}

/** Anyone may read it. Its folder belongs to the unit's user, who ends the rescue by deleting it. */
export const rescuePath = (lock: string): string => `/var/lib/bramble-rescue/${lock}/rescue.json`;
