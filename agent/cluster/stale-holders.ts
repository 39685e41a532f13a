/** Timeline events for stale lock holders: expired leases and fenced writes. No IO. */

import type { IncidentView, NodeReport, StaleHolderView } from '../api.ts';
import type { EventDetails } from './timeline.ts';

/** Returns the events on one server between two of its reports. */
export function staleHolderEvents(before: NodeReport, after: NodeReport): EventDetails[] {
  const lastSeenNumber = before.incidents.at(-1)?.number ?? 0;
  // A restarted server numbers its incidents from 1 again.
  const hasRestarted = (after.incidents.at(-1)?.number ?? 0) < lastSeenNumber;
  const newIncidents = after.incidents.filter(({ number }) => hasRestarted || number > lastSeenNumber);
  const groups = new Map<string, IncidentView[]>();
  for (const incident of newIncidents) {
    const { type, lock, client = '' } = incident;
    const key = JSON.stringify([type, lock, client]);
    groups.set(key, [...(groups.get(key) ?? []), incident]);
  }
  return [...groups.values()].map((group) => incidentEvent(after.node.id, group));
}

function incidentEvent(node: string, group: readonly IncidentView[]): EventDetails {
  const { type, number: _, ...newest } = group.at(-1) as IncidentView;
  const staleHolder = { ...newest, times: group.length };
  return type === 'lease-expired'
    ? { kind: 'lease-expired', node, text: describeExpiry(staleHolder), late: staleHolder }
    : { kind: 'append-refused', node, text: describeFencedWrite(staleHolder), late: staleHolder };
}

const times = (count: number): string => (count === 1 ? '' : ` (${count} times)`);

function describeCurrentHolder({ currentToken, currentClient = 'another client' }: StaleHolderView): string {
  return currentToken === null ? 'the lock is free' : `${currentClient} holds it with token ${currentToken}`;
}

function describeExpiry(staleHolder: StaleHolderView): string {
  const { lock, token, client = 'a client', times: count } = staleHolder;
  return `the lease of ${client} on lock "${lock}" expired (token ${token}): ${describeCurrentHolder(staleHolder)}${times(count)}`;
}

function describeFencedWrite(staleHolder: StaleHolderView): string {
  const { lock, token, client = 'a client', times: count } = staleHolder;
  return `a stale write by ${client} was refused: it had token ${token} of lock "${lock}", and ${describeCurrentHolder(staleHolder)}${times(count)}`;
}
