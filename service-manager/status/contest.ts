/**
 * Finds the addresses and the elections, each of which has one holder and standbys that wait for its lock, and gathers
 * the facts about each for the rules. No IO.
 */

import type { FailureFacts } from '../records/life-cycles.ts';
import {
  aliasOf,
  lockOf,
  lockOfAddress,
  type NamedService,
  type ServiceId,
  serviceOfLock,
} from '../records/names.ts';
import type { SetUpFacts } from '../records/parts.ts';
import type {
  CandidateFacts,
  Facts,
  FolderFacts,
  GroupFacts,
  LifeCycleFacts,
  LockFacts,
  NodeFacts,
  Party,
  Unit,
} from './facts.ts';
import { isDisabled, type Placed, partiesOf, placeSetUps } from './placed-set-ups.ts';
import { nodeOf, placeOf, shortPlaceOf } from './places.ts';
import { FAILED_STARTS_MIN } from './ranking.ts';

/** A unit, with the name of its node. */
export type PlacedUnit = Unit & { readonly id: string };

export interface Contest extends Omit<NamedService, 'isDisabled'> {
  readonly facts: Facts;
  /** False for a service that has only left files behind. */
  readonly isInUse: boolean;
  readonly value: string | null;
  readonly lock: LockFacts | undefined;
  readonly folder: FolderFacts | undefined;
  readonly lifeCycle: LifeCycleFacts | undefined;
  readonly group: GroupFacts | undefined;
  readonly setUps: readonly Placed<SetUpFacts>[];
  readonly holder: LockFacts['holder'];
  /** What the holder says about itself. */
  readonly report: CandidateFacts | undefined;
  /** The units on the nodes that are up, and one whose node has the address permanently. */
  readonly units: readonly PlacedUnit[];
  readonly pinned: PlacedUnit | undefined;
  readonly on: readonly string[];
  /** The waiters whose node and unit work, and those of them that are also ready. */
  readonly waiters: readonly Party[];
  readonly standbys: LockFacts['waiters'];
}

type Subject = ServiceId & { readonly value?: string | null };

export const UNIT_PROBLEMS = {
  unhealthy: 'is unhealthy',
  failed: 'has a failed unit',
  stopped: 'has a stopped unit',
} as const;

export const unitOn = (node: NodeFacts | undefined, { kind, name }: ServiceId): Unit | undefined =>
  node?.units.find((unit) => unit.kind === kind && unit.name === name);

export const isWaiting = (
  node: NodeFacts,
  lock: LockFacts | undefined,
  nodes: readonly NodeFacts[],
): boolean => lock?.waiters.some((waiter) => nodeOf(waiter, nodes) === node) === true;

/** Turns a node's own name into that of its member. */
export const nameOf = ({ facts }: Pick<Contest, 'facts'>, node: string): string =>
  nodeOf({ client: node }, facts.nodes)?.id ?? node;

export const templateOf = ({ kind }: ServiceId): string =>
  kind === 'address' ? 'bramble-vip' : 'bramble-failover';

export const runsService = ({ kind, alias, hasService }: Unit): boolean =>
  kind === 'election' || alias !== undefined || hasService === true;

/** Whether the service is not in use, and no holder contradicts that with a problem of its folder. */
export const isDormant = ({ isInUse, folder }: Contest): boolean =>
  !isInUse && (folder?.problem ?? null) === null;

export const countStarts = (failures: readonly FailureFacts[]): number =>
  failures.reduce((sum, { count }) => sum + count, 0);

/** Whether the service is meant to run, even if it has no holder and no known unit. */
const isMeantToRun = ({ candidates, failures, stop, group }: LifeCycleFacts): boolean =>
  (stop ?? group) !== undefined || candidates.length > 0 || countStarts(failures) >= FAILED_STARTS_MIN;

export const holderOf = (
  facts: LifeCycleFacts | undefined,
  lock: LockFacts | undefined,
): CandidateFacts | undefined => facts?.candidates.find(({ token }) => token === lock?.holder?.token);

/** A new leader learns who holds a lock from its renewals, so it cannot name a holder that died with the old leader. */
function namedHolder(
  lock: LockFacts | undefined,
  lifeCycle: LifeCycleFacts | undefined,
  notWaiting: readonly NodeFacts[],
): LockFacts['holder'] {
  const holder = lock?.holder ?? null;
  if (holder === null || holder.client || holder.address) return holder;
  const onlyOther = notWaiting.length === 1 ? notWaiting[0]?.id : undefined;
  return { ...holder, client: holderOf(lifeCycle, lock)?.node ?? onlyOther };
}

/** The locks of the services that every node has disabled. Their records and expired leases remain for a while. */
function findRetired({ nodes, locks, recipes }: Facts): Set<string> {
  const inUse = new Set([
    ...nodes.flatMap(({ units }) => units.map(lockOf)),
    ...(recipes?.lifeCycles ?? []).flatMap(({ name, group }) => (group === undefined ? [] : name)),
    ...(locks ?? []).flatMap((lock) => (partiesOf(lock).length > 0 ? lock.name : [])),
    ...(recipes?.setUps ?? []).flatMap((setUp) => (isDisabled(setUp, nodes) ? [] : setUp.name)),
  ]);
  return new Set(recipes?.setUps.flatMap(({ name }) => (inUse.has(name) ? [] : name)));
}

/** A node that has disabled the service no longer fails at it. */
export function withoutDisabledNodes({ nodes, recipes }: Facts, lifeCycle: LifeCycleFacts): LifeCycleFacts {
  const disabled = recipes?.setUps.filter(
    (setUp) => setUp.name === lifeCycle.name && isDisabled(setUp, nodes),
  );
  const remains = ({ node }: { readonly node: string }): boolean =>
    !disabled?.some((setUp) => setUp.node === node);
  const { failures, crashes = [], setbacks = [] } = lifeCycle;
  return {
    ...lifeCycle,
    failures: failures.filter(remains),
    crashes: crashes.filter(remains),
    setbacks: setbacks.filter(remains),
  };
}

/** The services in use, by the names of their locks. */
function findInUse(facts: Facts, lifeCycles: readonly LifeCycleFacts[]): Map<string, Subject> {
  const { nodes, locks, recipes, formerAddresses = [] } = facts;
  const subjects = new Map<string, Subject>();
  for (const { name } of lifeCycles.filter(isMeantToRun)) subjects.set(name, { kind: 'election', name });
  for (const unit of nodes.flatMap(({ units }) => units)) subjects.set(lockOf(unit), unit);
  for (const election of recipes?.elections ?? [])
    subjects.set(election.name, { kind: 'election', ...election });
  const names = [
    ...(locks ?? []).map(({ name }) => name),
    ...subjects.keys(),
    ...formerAddresses.map(lockOfAddress),
  ];
  for (const lock of names) {
    const service = serviceOfLock(lock);
    if (service.kind === 'address') subjects.set(lock, service);
  }
  for (const lock of findRetired(facts)) subjects.delete(lock);
  return subjects;
}

type Parties = Pick<
  Contest,
  'alias' | 'holder' | 'report' | 'units' | 'pinned' | 'on' | 'waiters' | 'standbys'
>;

const NO_PARTIES: Parties = {
  holder: null,
  report: undefined,
  units: [],
  pinned: undefined,
  on: [],
  waiters: [],
  standbys: [],
};

/** For a reader without the right to read keys. */
function groupOfUnits({ nodes }: Facts, service: ServiceId): GroupFacts | undefined {
  const members = nodes.filter((node) => typeof unitOn(node, service)?.with === 'string');
  const word = unitOn(members[0], service)?.with;
  return word === undefined
    ? undefined
    : { with: word, nodes: members.map(({ id }) => ({ node: id, isReady: true })) };
}

/** A dependent stands by outside the queue. */
function withWaitingDependents(
  { nodes }: Facts,
  lock: LockFacts | undefined,
  group: GroupFacts | undefined,
  report: CandidateFacts | undefined,
): LockFacts['waiters'] {
  const queue = lock?.waiters ?? [];
  if (group?.with === undefined) return queue;
  const taken = partiesOf(lock).map((party) => shortPlaceOf(party, nodes));
  const outside = group.nodes
    .flatMap(({ node, isReady }) => (isReady && node !== report?.node ? { client: node } : []))
    .filter((party) => !taken.includes(shortPlaceOf(party, nodes)));
  return [...queue, ...outside];
}

function findParties(
  facts: Facts,
  service: ServiceId,
  lock: LockFacts | undefined,
  lifeCycle: LifeCycleFacts | undefined,
  group: GroupFacts | undefined,
): Parties {
  const { nodes } = facts;
  const candidates = lifeCycle?.candidates ?? [];
  const members = nodes.filter((node) => unitOn(node, service));
  const holder = namedHolder(
    lock,
    lifeCycle,
    members.filter((node) => !isWaiting(node, lock, nodes)),
  );
  const report = holderOf(lifeCycle, lock);
  const allUnits = members.map((node) => unitOn(node, service));
  // The nodes differ while a change is rolled out, so the holder comes first.
  const alias = [holder && unitOn(nodeOf(holder, nodes), service), report, ...allUnits, ...candidates, group]
    .map((each) => aliasOf(each?.alias))
    .find(Boolean);
  const units = members.flatMap((node) => (node.isDown ? [] : { ...unitOn(node, service)!, id: node.id }));
  const inKernel = units.flatMap(({ id, hasAddress }) => (hasAddress ? id : []));
  const pinned = units.find(
    ({ kind, isPermanent, hasAddress }) => kind === 'address' && isPermanent && hasAddress,
  );
  const known = { alias, holder, report, units, pinned };
  // The units exit and restart while the address is pinned, each with the lock for a moment.
  if (pinned !== undefined)
    return { ...known, on: [...new Set([pinned.id, ...inKernel])], waiters: [], standbys: [] };
  // A dead client stays in the queue until its session expires, and so does a node's former process after a reboot.
  const waiters = withWaitingDependents(facts, lock, group, report).filter((waiter) => {
    const node = nodeOf(waiter, nodes);
    return !node?.isDown && !((unitOn(node, service)?.state ?? '') in UNIT_PROBLEMS);
  });
  const unready = candidates.flatMap(({ node, state }) =>
    state === 'not-ready' ? nameOf({ facts }, node) : [],
  );
  const standbys = waiters.filter((waiter) => !unready.includes(placeOf(waiter, nodes)));
  return { ...known, on: holder === null ? inKernel : [placeOf(holder, nodes)], waiters, standbys };
}

export function findContests(facts: Facts): Contest[] {
  const byName = <Item extends { readonly name: string }>(items: readonly Item[] = []): Map<string, Item> =>
    new Map(items.map((item) => [item.name, item]));
  const locks = byName(facts.locks ?? []);
  const folders = byName(facts.recipes?.folders);
  const setUps = Map.groupBy(facts.recipes?.setUps ?? [], ({ name }) => name);
  const lifeCycles = byName(facts.recipes?.lifeCycles.map((each) => withoutDisabledNodes(facts, each)));
  const inUse = findInUse(facts, [...lifeCycles.values()]);
  const withNewerFiles = [...lifeCycles.values()].flatMap(({ name, newerFiles }) =>
    newerFiles.length > 0 ? name : [],
  );
  return [...new Set([...inUse.keys(), ...folders.keys(), ...withNewerFiles])].map((lockName) => {
    const { kind, name, value = null }: Subject = inUse.get(lockName) ?? serviceOfLock(lockName);
    const lock = locks.get(lockName);
    const lifeCycle = lifeCycles.get(lockName);
    const isInUse = inUse.has(lockName);
    const group = facts.recipes === null ? groupOfUnits(facts, { kind, name }) : lifeCycle?.group;
    return {
      facts,
      kind,
      name,
      value,
      isInUse,
      lock,
      lifeCycle,
      group,
      folder: folders.get(lockName),
      setUps: placeSetUps(setUps.get(lockName) ?? [], partiesOf(lock), facts.nodes),
      ...(isInUse ? findParties(facts, { kind, name }, lock, lifeCycle, group) : NO_PARTIES),
    };
  });
}
