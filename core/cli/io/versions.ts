/** Reports the active cluster version, the version that each server supports, and whether the version can be raised. */

import { BROUGHT_BY } from '../../base/cluster-version.ts';
import type { ClusterStatus } from '../../index.ts';

export interface Versions {
  readonly version: number | null;
  /** The highest supported version by server name; null for a server that did not respond. */
  readonly supported: Readonly<Record<string, number | null>>;
}

export function versionsOf({ leader, members, servers }: ClusterStatus): Versions {
  const numberOf = (id: string, name: string): number | null => {
    const status = servers.find((server) => server.status?.node === id)?.status;
    return status?.metrics.find((metric) => metric.name === name)?.value ?? null;
  };
  return {
    version: leader === null ? null : numberOf(leader, 'cluster_version'),
    supported: Object.fromEntries(members.map(({ id }) => [id, numberOf(id, 'cluster_version_max')])),
  };
}

/** Describes what raising the cluster version would enable. Null if it cannot be raised or a server did not respond. */
export function dueRaise(status: ClusterStatus): string | null {
  const { version, supported } = versionsOf(status);
  const highest = Math.min(...Object.values(supported).map((one) => one ?? 0));
  if (version === null || !Number.isFinite(highest) || highest <= version) return null;
  const brought = Object.entries(BROUGHT_BY).filter(([at]) => Number(at) > version && Number(at) <= highest);
  const what = brought.length === 0 ? `version ${highest}` : brought.map(([, words]) => words).join('; ');
  return `every server supports cluster version ${highest}, and ${version} is in force; the raise brings: ${what}`;
}
