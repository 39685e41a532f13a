/** Refuses --with while a node runs a release that ignores it, and would start the service without its primary. */

import { escapeControls } from '../../core/base/printable.ts';
import type { ClusterStatus } from '../../core/index.ts';
import { badConfiguration } from '../../host/process/exit.ts';
import type { Description } from './description.ts';
import { withNodeClient } from './plan-facts.ts';

const TIMEOUT_MS = 3_000;
/** The first cluster version whose release has groups. */
const GROUPS_VERSION = 7;

export const findOlderNodes = ({ servers }: Pick<ClusterStatus, 'servers'>): string[] =>
  servers.flatMap(({ status }) =>
    status?.metrics.some(({ name, value }) => name === 'cluster_version_max' && value < GROUPS_VERSION)
      ? escapeControls(status.node)
      : [],
  );

/** A setting that the node already has stays, and a cluster that does not respond holds up no recovery. */
export async function requireGroupSupport(present: Description | null, wanted: Description): Promise<void> {
  if (wanted.settings.with === undefined || present?.settings.with !== undefined) return;
  const older = await withNodeClient((client) => client.status(), TIMEOUT_MS).then(findOlderNodes, () => []);
  if (older.length > 0)
    throw badConfiguration(
      `Cannot use --with: the release on ${older.join(' and ')} would ignore it. Upgrade every node first`,
    );
}
