// Describes the measurements of the selected server, or of each direction of the selected link.

import type { ClusterView, LinkView } from '../../agent/api.ts';
import { count, percent, span } from './format.ts';
import type { Place } from './frame.ts';

function wayDetails({ from, to, sentPerSecond, loss, roundTripMs }: LinkView): string {
  const sent = sentPerSecond < 1 ? 'idle' : `${count(Math.round(sentPerSecond))} datagrams/s`;
  const parts = [
    sent,
    ...(loss !== null && loss > 0 ? [`${percent(loss)} loss`] : []),
    ...(roundTripMs !== null ? [`round trip ${span(roundTripMs)}`] : []),
  ];
  return `${from} → ${to}: ${parts.join(', ')}.`;
}

export function detailsOf(view: ClusterView, place: Place): string {
  if (place.type === 'sides') return '';
  if (place.type === 'link') {
    const { from, to } = place;
    const forth = view.links.find((link) => link.from === from && link.to === to);
    const back = view.links.find((link) => link.from === to && link.to === from);
    return [forth, back].flatMap((link) => (link === undefined ? [] : [wayDetails(link)])).join(' ');
  }
  const node = view.nodes.find(({ id }) => id === place.node);
  if (node === undefined) return '';
  const snapshot = node.snapshotIndex === 0 ? 'no snapshot yet' : `snapshot at ${count(node.snapshotIndex)}`;
  return `${node.id} at ${node.address}: applied index ${count(node.appliedIndex)}, ${snapshot}.`;
}
