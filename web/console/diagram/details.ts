// Describes the measurements of the selected server, or of each direction of the selected link.

import type { ClusterView, LinkView } from '../../../agent/api.ts';
import { formatCount, formatDuration, percent } from '../format.ts';
import type { FaultTarget } from '../frame.ts';

function describeDirection({ from, to, sentPerSecond, loss, roundTripMs }: LinkView): string {
  const sent = sentPerSecond < 1 ? 'idle' : `${formatCount(Math.round(sentPerSecond))} datagrams/s`;
  const parts = [
    sent,
    ...(loss !== null && loss > 0 ? [`${percent(loss)} loss`] : []),
    ...(roundTripMs !== null ? [`round trip ${formatDuration(roundTripMs)}`] : []),
  ];
  return `${from} → ${to}: ${parts.join(', ')}.`;
}

export function describeTarget(view: ClusterView, target: FaultTarget): string {
  if (target.type === 'sides') return '';
  if (target.type === 'link') {
    const { from, to } = target;
    const forward = view.links.find((link) => link.from === from && link.to === to);
    const reverse = view.links.find((link) => link.from === to && link.to === from);
    return [forward, reverse]
      .flatMap((link) => (link === undefined ? [] : [describeDirection(link)]))
      .join(' ');
  }
  const node = view.nodes.find(({ id }) => id === target.node);
  if (node === undefined) return '';
  const snapshot =
    node.snapshotIndex === 0 ? 'no snapshot yet' : `snapshot at ${formatCount(node.snapshotIndex)}`;
  return `${node.id} at ${node.address}: applied index ${formatCount(node.appliedIndex)}, ${snapshot}.`;
}
