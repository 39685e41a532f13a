/**
 * Tells which cluster version is in force, which version each server supports, and whether it is time to raise the
 * version.
 */

import { BROUGHT_BY } from '../../base/cluster-version.ts';
import type { ClusterStatus } from '../../index.ts';

export interface Versions {
  readonly version: number | null;
  /**
   * The highest version that each server's program supports, by the server's name; null if the server did not answer.
   */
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

/**
 * Returns what a raise of the cluster version would bring. Null if there is nothing to raise, or if some server did not
 * answer.
 */
export function dueRaise(status: ClusterStatus): string | null {
  const { version, supported } = versionsOf(status);
  const highest = Math.min(...Object.values(supported).map((one) => one ?? 0));
  if (version === null || !Number.isFinite(highest) || highest <= version) return null;
  const brought = Object.entries(BROUGHT_BY).filter(([at]) => Number(at) > version && Number(at) <= highest);
  const what = brought.length === 0 ? `version ${highest}` : brought.map(([, words]) => words).join('; ');
  return `every server supports cluster version ${highest}, and ${version} is in force; the raise brings: ${what}`;
}
