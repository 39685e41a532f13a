/** Reads from a server's status what the checks of its disk have found. */

import { NAME_PATTERN } from '../core/base/limits.ts';
import type { ClusterStatus, ServerStatus } from '../core/index.ts';
import type { DiskFacts, LostFacts } from './facts.ts';

const LOST_PREFIX = 'lost_from.';

/** Undefined for a server that does not check its disk. */
export function diskFacts({ metrics }: Pick<ServerStatus, 'metrics'>): DiskFacts | undefined {
  const metric = (wanted: string): number | undefined => metrics.find(({ name }) => name === wanted)?.value;
  const repairs = metric('disk_repairs');
  if (repairs === undefined) return undefined;
  const lost = metrics.flatMap(({ name, value: from }): LostFacts[] => {
    const log = name.slice(LOST_PREFIX.length);
    if (!name.startsWith(LOST_PREFIX) || !NAME_PATTERN.test(log)) return [];
    return [{ log, start: metric(`lost_log_start.${log}`) ?? 0, from, to: metric(`lost_to.${log}`) ?? from }];
  });
  return {
    damaged: (metric('damaged_records') ?? 0) + (metric('damaged_files') ?? 0),
    lostRecords: metric('lost_records') ?? 0,
    lost,
    repairs,
    repairedMsAgo: metric('disk_repaired_ago_ms'),
    checkedMsAgo: metric('disk_checked_ago_ms'),
  };
}

/** The servers with unrepaired damage, for which another member may have the only intact copy. */
export function damagedServers({ servers }: Pick<ClusterStatus, 'servers'>): string[] {
  return servers.flatMap(({ status }) =>
    status && (diskFacts(status)?.damaged ?? 0) > 0 ? status.node : [],
  );
}
