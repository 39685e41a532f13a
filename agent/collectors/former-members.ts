/**
 * Looks for the members that a restore has left behind. Their units start when they get power again, and two of them
 * revive the old cluster. This queries their agents, because their servers may have other keys than this node.
 */

import type { OtherServer } from '../../core/base/other-cluster.ts';
import { AGENT_PORT, hostOf, portOf } from '../../host/installation/addresses.ts';
import type { NodeConfig } from '../../host/installation/node-config.ts';
import type { FormerCluster } from '../../host/installation/schema.ts';
import type { NodeReport } from '../api.ts';
import { get } from '../http/get.ts';
import { readReport } from './node-report.ts';
import { otherServer } from './other-servers.ts';

const RESPONSE_TIMEOUT_MS = 2_000;

export class FormerMembers {
  /** Those that run the old cluster. */
  latest: readonly OtherServer[] = [];
  readonly #config: NodeConfig;

  constructor(config: NodeConfig) {
    this.#config = config;
  }

  async poll(own: NodeReport): Promise<void> {
    try {
      const former = this.#config.formerCluster();
      if (former === null || own.members.length === 0) return void (this.latest = []);
      const port = portOf(this.#config.read('agent')?.listen ?? '') || AGENT_PORT;
      // The agent polls the current members anyway.
      const absent = former.members.filter(
        ({ address }) => !own.members.some((each) => each.address === address),
      );
      const reports = await Promise.all(
        absent.map(({ address }) =>
          get(`http://${hostOf(address)}:${port}/api/node`, RESPONSE_TIMEOUT_MS)
            .then(readReport)
            .catch(() => null),
        ),
      );
      this.latest = reports.flatMap((report) => (report && asFormerMember(report, own, former)) ?? []);
    } catch {
      // A damaged file names nobody to look for.
      this.latest = [];
    }
  }
}

/** Null unless the report's server runs with the old data. The machine may have been set up for something else since. */
export function asFormerMember(
  report: NodeReport,
  own: NodeReport,
  former: FormerCluster,
): OtherServer | null {
  const { node, origin } = report;
  const found = otherServer(report, own);
  if (found?.relation === 'outdated') return found;
  return origin?.clusterId === former.clusterId && node.role !== 'unknown'
    ? { node: node.id, address: node.address, relation: 'outdated' }
    : null;
}
