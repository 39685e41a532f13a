/** The table of releases. */

import { CLUSTER_VERSION } from '../../../core/base/cluster-version.ts';
import manifest from '../../../package.json' with { type: 'json' };
import { PREVIOUS_RELEASE, RELEASES } from '../../../sim/release-list.ts';
import { code, table } from '../markdown.ts';

export function releasesTable(): string {
  const rows: string[][] = RELEASES.map(({ version, commit, clusterVersion, formatAdds }) => [
    version,
    code(commit),
    String(clusterVersion),
    formatAdds,
  ]);
  // A release cannot know its own commit, so the list gets it only after it is tagged.
  if (manifest.version !== PREVIOUS_RELEASE.version) {
    const formatAdds = CLUSTER_VERSION === PREVIOUS_RELEASE.clusterVersion ? 'nothing' : 'see the changelog';
    rows.push([
      manifest.version,
      `the tag ${code(`v${manifest.version}`)}`,
      String(CLUSTER_VERSION),
      formatAdds,
    ]);
  }
  return table(['release', 'commit', 'cluster version', 'the format adds'], rows);
}
