/**
 * Shows faults as they were requested. The agents list a tc fault as one part on each node that sends, and a two-sided
 * partition as one cut for each link. This joins them again, and says which of them have failed. No IO.
 */

import type { FaultView, NodeView } from '../api.ts';

export interface ListedFaults {
  readonly faults: readonly FaultView[];
  /** A part counts as missing only if its node is here and has an agent. */
  readonly nodes?: readonly Pick<NodeView, 'id' | 'agent' | 'health'>[];
}

/** The id that the user got for the request which this fault is a part of. */
export const requestIdOf = ({ id, partOf, split }: FaultView): string => split?.id ?? partOf ?? id;

/** Returns the whole fault as far as one part describes it. */
export function asRequested(part: FaultView): FaultView {
  const { requested, partOf: _first, parts: _others, idle: _idle, affects: _affects, ...fault } = part;
  if (requested === undefined) return part.split === undefined ? part : { ...fault, id: requestIdOf(part) };
  const { node, peer, direction } = requested;
  // A node whose kernel has refused its part injects it in the server, but only tc needs parts.
  return { ...fault, id: requestIdOf(part), node, peer, direction, hand: 'tc' };
}

export function requestedFaults(listed: ListedFaults): FaultView[] {
  const groups = new Map<string, FaultView[]>();
  for (const fault of listed.faults) {
    const id = requestIdOf(fault);
    groups.set(id, [...(groups.get(id) ?? []), fault]);
  }
  return [...groups.values()].flatMap((parts) => {
    // The order makes every agent choose the same part.
    const described = parts
      .toSorted((a, b) => (a.id < b.id ? -1 : 1))
      .find(({ requested, split }) => requested ?? split);
    if (described === undefined) return parts;
    const counts = parts.flatMap(({ packets }) => packets ?? []);
    const remainingMs = parts.map(({ expiresInMs }) => expiresInMs);
    const failedParts = failuresOf(parts, listed);
    return {
      ...asRequested(described),
      packets: counts.length === 0 ? null : counts.reduce((sum, count) => sum + count),
      // An overdue part must not hide behind the others.
      expiresInMs: remainingMs.find((ms) => ms < 0) ?? Math.max(...remainingMs),
      ...(failedParts.length > 0 && { failedParts }),
    };
  });
}

type Place = Pick<FaultView, 'kind' | 'node' | 'peer'>;

/** Where the parts of a fault should be, according to one of them. */
function expectedPlaces({ kind, requested, split }: FaultView): Place[] {
  const [one, other] = split?.sides ?? [[], []];
  const cuts = one.flatMap((node) => other.map((peer) => ({ kind, node, peer })));
  if (requested === undefined) return cuts;
  const { node: target, peer, senders } = requested;
  return [...cuts, ...senders.map((node) => ({ kind, node, peer: node === target ? peer : target }))];
}

function failuresOf(parts: readonly FaultView[], { faults, nodes = [] }: ListedFaults): string[] {
  const failures = parts.flatMap(expectedPlaces).flatMap(({ kind, node, peer }) => {
    const { agent = null, health } = nodes.find(({ id }) => id === node) ?? {};
    // The view keeps the last report of such an agent, but a kernel fault ends when its agent dies.
    if (health === 'agent not responding') return `the agent of ${node} is not responding`;
    const part = faults.find(
      (fault) =>
        fault.kind === kind && fault.node === node && fault.peer === peer && fault.direction !== 'in',
    );
    if (part === undefined) return agent === null ? [] : `the part on ${node} is missing`;
    return part.idle === undefined ? [] : `on ${node}, ${part.idle}`;
  });
  return [...new Set(failures)];
}
