/** Reports the active cluster version, the version that each server supports, and whether the version can be raised. */

import { VERSION_FEATURES } from '../../core/base/cluster-version.ts';
import type { ClusterStatus } from '../../core/index.ts';

export interface Versions {
  readonly version: number | null;
  /** The highest supported version by server name; null for a server that did not respond. */
  readonly supported: Readonly<Record<string, number | null>>;
}

export function clusterVersions({ leader, members, servers }: ClusterStatus): Versions {
  const metricValue = (id: string, name: string): number | null => {
    const status = servers.find((server) => server.status?.node === id)?.status;
    return status?.metrics.find((metric) => metric.name === name)?.value ?? null;
  };
  return {
    version: leader === null ? null : metricValue(leader, 'cluster_version'),
    supported: Object.fromEntries(members.map(({ id }) => [id, metricValue(id, 'cluster_version_max')])),
  };
}

/** Describes what raising the cluster version would enable. Null if it cannot be raised or a server did not respond. */
export function describeAvailableRaise(status: ClusterStatus): string | null {
  const { version, supported } = clusterVersions(status);
  const highest = Math.min(...Object.values(supported).map((max) => max ?? 0));
  if (version === null || !Number.isFinite(highest) || highest <= version) return null;
  const features = Object.entries(VERSION_FEATURES).flatMap(([introducedIn, added]) =>
    Number(introducedIn) > version && Number(introducedIn) <= highest ? added : [],
  );
  const due = `every server supports cluster version ${highest}, but the cluster uses ${version}`;
  if (features.length === 0) return due;
  return `${due}; raising it enables: ${features.join('; ')}`;
}
