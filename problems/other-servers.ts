/** Explains the servers of another cluster, in the same words for `status`, `doctor`, `join` and the console. */

import type { OtherServer } from '../core/base/other-cluster.ts';
import { SET_DATA_ASIDE } from '../host/installation/advice.ts';
import type { Advice } from '../service-manager/status/facts.ts';

const TWO_CLUSTERS = 'Clients may reach either, so a lock can have two holders and a job can run twice';
// The tokens show which cluster was restored, but not that the owner meant it to replace the other.
const COMPARE =
  'compare the two with bramble status --servers ADDRESS and bramble kv export --servers ADDRESS, because the old one may have newer writes. If the restore was a trial or is itself outdated, stop the restored servers. Otherwise';

/** One entry for each relation. A server may be listed twice. */
export function describeOtherServers(servers: readonly OtherServer[]): Advice[] {
  const named = (relation: OtherServer['relation']): string[] => [
    ...new Map(
      servers.flatMap((server) =>
        server.relation === relation ? [[server.address, `${server.node} (${server.address})`] as const] : [],
      ),
    ).values(),
  ];
  const advice: Record<OtherServer['relation'], (list: string) => Advice> = {
    outdated: (list) => ({
      text: `there are two clusters: the old one, which a restore has replaced, runs again on ${list}. ${TWO_CLUSTERS}`,
      remedy: `${COMPARE} run this on the old nodes, and then sudo bramble join with a new invitation. ${SET_DATA_ASIDE}`,
    }),
    restored: (list) => ({
      text: `there are two clusters: this is the old one, and a restore has replaced it by the one on ${list}. ${TWO_CLUSTERS}`,
      remedy: `${COMPARE} run this on each node of the old cluster, and then sudo bramble join with an invitation from the new one. ${SET_DATA_ASIDE}`,
    }),
    unknown: (list) => ({
      text: `there are two clusters: a different cluster runs on ${list}`,
      remedy:
        'compare the two with bramble status --servers ADDRESS, and stop the servers of the one that you do not want',
    }),
  };
  return (['outdated', 'restored', 'unknown'] as const).flatMap((relation) =>
    named(relation).length === 0 ? [] : advice[relation](named(relation).sort().join(', ')),
  );
}
