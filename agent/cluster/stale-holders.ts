/** Timeline events for stale lock holders: expired leases and fenced writes. No IO. */

import type { IncidentView, NodeReport, StaleHolderView } from '../api.ts';
import type { EventDetails } from './timeline.ts';

/** Returns the events on one server between two of its reports. */
export function staleHolderEvents(before: NodeReport, after: NodeReport): EventDetails[] {
  if (after.incidents === undefined) return counterEvents(before, after);
  const last = before.incidents?.at(-1)?.number ?? 0;
  // A restarted server numbers its incidents from 1 again.
  const hasRestarted = (after.incidents.at(-1)?.number ?? 0) < last;
  const fresh = after.incidents.filter(({ number }) => hasRestarted || number > last);
  const groups = new Map<string, IncidentView[]>();
  for (const incident of fresh) {
    const { type, lock, client = '' } = incident;
    const key = JSON.stringify([type, lock, client]);
    groups.set(key, [...(groups.get(key) ?? []), incident]);
  }
  return [...groups.values()].map((group) => incidentEvent(after.node.id, group));
}

function incidentEvent(node: string, group: readonly IncidentView[]): EventDetails {
  const { type, number: _, ...newest } = group.at(-1) as IncidentView;
  const late = { ...newest, times: group.length };
  return type === 'lease-expired'
    ? { kind: 'lease-expired', node, text: describeExpiry(late), late }
    : { kind: 'append-refused', node, text: describeFencedWrite(late), late };
}

const times = (count: number): string => (count === 1 ? '' : ` (${count} times)`);

function describeCurrentHolder({ currentToken, currentClient = 'another client' }: StaleHolderView): string {
  return currentToken === null ? 'the lock is free' : `${currentClient} holds it with token ${currentToken}`;
}

function describeExpiry(late: StaleHolderView): string {
  const { lock, token, client = 'a client', times: count } = late;
  return `the lease of ${client} on lock "${lock}" expired (token ${token}): ${describeCurrentHolder(late)}${times(count)}`;
}

function describeFencedWrite(late: StaleHolderView): string {
  const { lock, token, client = 'a client', times: count } = late;
  return `a stale write by ${client} was refused: it had token ${token} of lock "${lock}", and ${describeCurrentHolder(late)}${times(count)}`;
}

/** Fallback for servers of earlier releases, which report only counters. */
function counterEvents(before: NodeReport, after: NodeReport): EventDetails[] {
  const node = after.node.id;
  // A restarted server counts from 0 again. The difference is then negative, and the agent reports nothing.
  const expired = after.leaseExpiries - before.leaseExpiries;
  const refused = after.lateAppendsRefused - before.lateAppendsRefused;
  const lease = `a lease expired, and its lock went to the next waiter${times(expired)}`;
  const write = `a write with a stale fencing token was refused${times(refused)}`;
  return [
    ...(expired > 0 ? [{ kind: 'lease-expired', node, text: lease } as const] : []),
    ...(refused > 0 ? [{ kind: 'append-refused', node, text: write } as const] : []),
  ];
}
