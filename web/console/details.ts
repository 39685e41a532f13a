// Describes the measurements of the chosen server or link, with a sentence for each direction.

import type { ClusterView, LinkView } from '../../agent/api.ts';
import { count, percent, span } from './format.ts';
import type { Place } from './frame.ts';

function wayDetails({ from, to, sentPerSecond, loss, roundTripMs }: LinkView): string {
  const sent =
    sentPerSecond < 1 ? 'hardly anything' : `${count(Math.round(sentPerSecond))} datagrams a second`;
  const parts = [
    sent,
    ...(loss !== null && loss > 0 ? [`${percent(loss)} lost`] : []),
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
  return `${node.id} at ${node.address}: has applied ${count(node.appliedIndex)} entries, ${snapshot}.`;
}
