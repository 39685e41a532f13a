/** Decides which nodes' set-ups of a service count, and which parts one lacks. No IO. */

import { lockOf } from '../records/names.ts';
import type { Part, SetUpFacts } from '../records/parts.ts';
import type { LockFacts, NodeFacts, Party } from './facts.ts';
import { nodeOf, placeOf } from './places.ts';

export type Placed<SetUp extends SetUpFacts> = SetUp & { readonly place: string };

const hasUnit = (node: NodeFacts | undefined, lock: string): boolean =>
  node?.units.some((unit) => lockOf(unit) === lock) === true;

/** A unit that is disabled between two starts cannot record that, but its node's agent no longer lists it. */
export function isDisabled({ name, node, unit }: SetUpFacts, nodes: readonly NodeFacts[]): boolean {
  const member = nodeOf({ client: node }, nodes);
  return !hasUnit(member, name) && (unit === 'disabled' || (unit === 'enabled' && !!member?.workers));
}

export const partiesOf = (lock: LockFacts | undefined): Party[] => [
  ...(lock?.holder ? [lock.holder] : []),
  ...(lock?.waiters ?? []),
];

/** Without --client-name, a record has its machine's name, but a party that of its program or its user. */
export function setUpOf<SetUp extends SetUpFacts>(
  party: Party,
  setUps: readonly SetUp[],
  nodes: readonly NodeFacts[],
): SetUp | undefined {
  const member = nodeOf(party, nodes);
  return (
    setUps.find(({ node }) => node === party.client) ??
    (member && setUps.find(({ node }) => nodeOf({ client: node }, nodes) === member))
  );
}

/** A record outlasts its process, so it counts only while its node holds or awaits the lock, or has the unit. */
export function placeSetUps<SetUp extends SetUpFacts>(
  setUps: readonly SetUp[],
  parties: readonly Party[],
  nodes: readonly NodeFacts[],
): Placed<SetUp>[] {
  const placed = setUps.flatMap((setUp) => {
    const member = nodeOf({ client: setUp.node }, nodes);
    const own = parties
      .filter((party) => setUpOf(party, setUps, nodes) === setUp)
      .map((party) => placeOf(party, nodes));
    // A node that has changed its --client-name has left a record under the former one.
    const isAway = hasUnit(member, setUp.name) && !parties.some((party) => nodeOf(party, nodes) === member);
    const place = own[0] ?? (isAway ? member?.id : undefined);
    // Machines of the same name share one record, which may describe either.
    return place === undefined || new Set(own).size > 1 || setUp.unit === 'disabled'
      ? []
      : { ...setUp, place };
  });
  return placed.sort((a, b) => (a.place < b.place ? -1 : 1));
}

const isJob = (part: Part): boolean => part !== 'folder';

/** The parts that `other` has and `own` lacks. A unit, a container and a command can stand in for each other. */
export const missingParts = (own: SetUpFacts, other: SetUpFacts): Part[] =>
  other.parts.filter((part) => !(isJob(part) ? own.parts.some(isJob) : own.parts.includes(part)));
