/** Recognizes the reports from the other side of a restore. No IO. */

import { type OtherServer, relationOf } from '../../core/base/other-cluster.ts';
import type { NodeReport } from '../api.ts';

/** Null unless one of the two clusters has replaced the other. Agents of unrelated clusters may list each other. */
export function acrossRestore(report: NodeReport, own: NodeReport): OtherServer['relation'] | null {
  if (!own.origin || !report.origin || report.origin.clusterId === own.origin.clusterId) return null;
  const relation = relationOf(
    { ...report.origin, members: report.members },
    { ...own.origin, members: own.members },
  );
  return relation === 'unknown' ? null : relation;
}

/** Null also unless both servers respond, since only then are there two clusters. */
export function otherServer(report: NodeReport, own: NodeReport): OtherServer | null {
  const relation = acrossRestore(report, own);
  if (relation === null || report.node.role === 'unknown' || own.node.role === 'unknown') return null;
  return { node: report.node.id, address: report.node.address, relation };
}
