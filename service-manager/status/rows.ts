/**
 * Derives one row for each thing that the cluster keeps running, for `bramble status` and the console's Services page.
 * No IO, so that it also runs in a browser.
 */

import { aliasOf, lockOf, lockOfAddress, type ServiceId, serviceOfLock } from '../records/names.ts';
import { runsService, withEdits, withRescue, withStop } from './by-hand-row.ts';
import type {
  Advice,
  FolderFacts,
  JobFacts,
  LifeCycleFacts,
  LockFacts,
  NodeFacts,
  QueueFacts,
  RecipeFacts,
  Unit,
} from './facts.ts';
import { holderOf, isInUse, withLifeCycle } from './life-cycle-row.ts';
import { hasDied, hostOf, nodeOf, placeOf } from './places.ts';
import {
  adviseOnConflict,
  adviseOnDeadHolder,
  adviseOnNamesake,
  adviseOnPinnedAddress,
  adviseWithoutMajority,
  isLostFolder,
  remedyForBlockedTakeover,
  remedyForFailingCheck,
  remedyForHeldQueue,
  remedyForLoneHolder,
  remedyForLostFolder,
  remedyForMissingWorkers,
  remedyForUnhealthyNode,
  remedyForVacancy,
} from './remedies.ts';
import { KINDS, LEVELS, type RowState, type ServiceRow } from './row.ts';
import { isDisabled, partiesOf, placeSetUps, withSetUps } from './set-up-row.ts';
import { withFailedWorkers } from './worker-rows.ts';

export type { ServiceRow };

/** A longer list ends with the number of the others. */
const LISTED_MAX = 8;

export interface Facts {
  readonly nodes: readonly NodeFacts[];
  /** Null if they cannot be read, as without a quorum. */
  readonly locks: readonly LockFacts[] | null;
  readonly recipes: RecipeFacts | null;
  /** Tells a lost majority from other reasons why the locks cannot be read. */
  readonly isLeaderless?: boolean;
  /** Addresses that have had a holder. They count as in use if nothing is known about the nodes’ units. */
  readonly formerAddresses?: readonly string[];
  /** A playbook changes one node after another, so a node that differs or a worker that restarts changes no verdict. */
  readonly isRollout?: boolean;
  readonly formatSpan: (ms: number) => string;
}

type Verdict = Pick<ServiceRow, 'level' | 'state'>;

const ok = (state: RowState): Verdict => ({ level: 'ok', state });
const warning = (state: RowState): Verdict => ({ level: 'warning', state });
const failure = (state: RowState): Verdict => ({ level: 'failure', state });
const BLANK = { on: [], standbys: [], details: [], problems: [] } as const;

type Spaced<Code> = Code extends `${infer First}-${infer Rest}` ? `${First} ${Spaced<Rest>}` : Code;
const spaced = <Code extends string>(code: Code) => code.replaceAll('-', ' ') as Spaced<Code>;

export function listed(items: readonly string[]): string {
  const more = items.length > LISTED_MAX ? ` and ${items.length - LISTED_MAX} more` : '';
  return items.slice(0, LISTED_MAX).join(', ') + more;
}

const UNIT_PROBLEMS = {
  unhealthy: 'is unhealthy',
  failed: 'has a failed unit',
  stopped: 'has a stopped unit',
} as const;

function unitProblem(
  { id, isDown }: NodeFacts,
  { state, reason, isRestarting }: Unit,
  hasJoined: boolean,
): string[] {
  if (isDown) return [`${id} is down`];
  if (state === 'running' && isRestarting && !hasJoined) return [`${id} has a unit that keeps restarting`];
  if (state === 'running' || state === 'unknown') return [];
  return [`${id} ${UNIT_PROBLEMS[state]}${reason === null ? '' : `: ${reason}`}`];
}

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

/** A virtual address or an election: one holder, and standbys that wait for its lock. */
function contestRow(
  facts: Facts,
  { kind, name, value }: ServiceId & { readonly value?: string | null },
  lock: LockFacts | undefined,
): ServiceRow {
  const { nodes, locks, formatSpan } = facts;
  const unitOn = (node: NodeFacts | undefined): Unit | undefined =>
    node?.units.find((unit) => unit.kind === kind && unit.name === name);
  const candidates = nodes.filter(unitOn);
  const lifeCycle = facts.recipes?.lifeCycles?.find((each) => each.name === lockOf({ kind, name }));
  const notWaiting = candidates.filter(
    (node) => !lock?.waiters.some((waiter) => nodeOf(waiter, nodes) === node),
  );
  const [holder, age] = [namedHolder(lock, lifeCycle, notWaiting), lock?.age];
  const holderNode = holder === null ? undefined : nodeOf(holder, nodes);
  const isDead = holder !== null && hasDied(holder, holderNode);
  const problems = candidates
    .filter((node) => !(isDead && node === holderNode))
    .flatMap((node) => unitProblem(node, unitOn(node)!, node === holderNode || !notWaiting.includes(node)));
  // A dead client stays in the queue until its session expires.
  const standbys = (lock?.waiters ?? [])
    .filter((waiter) => {
      const node = nodeOf(waiter, nodes);
      return !node?.isDown && !((unitOn(node)?.state ?? '') in UNIT_PROBLEMS);
    })
    .map((waiter) => placeOf(waiter, nodes));
  const inKernel = candidates.filter((node) => !node.isDown && unitOn(node)?.hasAddress).map(({ id }) => id);
  const on = holder === null ? inKernel : [placeOf(holder, nodes)];
  const holderUnit = unitOn(holderNode);
  // The address is removed before the final save.
  const isSaving = ['saving', 'unsaved'].includes(holderOf(lifeCycle, lock)?.state ?? '');
  const isWithoutAddress =
    kind === 'address' && !isSaving && holderUnit?.hasAddress === false && holderUnit.state !== 'unknown';
  if (isWithoutAddress) problems.push(`${on[0]} has the lock, but not the address`);
  const verdict = (): Verdict => {
    if (locks === null) return warning('unknown');
    if (on.length === 0 || isWithoutAddress || isDead)
      return failure(kind === 'address' ? 'no holder' : 'no leader');
    if (kind === 'address' && holderUnit?.state === 'unhealthy') return warning('last resort');
    // Without units, nothing says that an election should have a second candidate.
    if (standbys.length === 0 && (kind === 'address' || candidates.length > 0)) return warning('no standby');
    return problems.length > 0 ? warning('degraded') : ok('ok');
  };
  const details = [
    ...(holder && age ? [`held for ${age.isLowerBound ? 'over ' : ''}${formatSpan(age.ms)}`] : []),
    ...(value ? [`value: ${value}`] : []),
  ];
  // The nodes differ while a change is rolled out, so the holder comes first.
  const alias = [
    holderUnit,
    holderOf(lifeCycle, lock),
    ...candidates.map(unitOn),
    ...(lifeCycle?.candidates ?? []),
  ]
    .map((each) => aliasOf(each?.alias))
    .find(Boolean);
  const row = { kind, name, ...(alias && { alias }), ...verdict(), on, standbys, details, problems };
  if (!isDead) return row;
  const { text, remedy } = adviseOnDeadHolder(listed(on), standbys.length > 0);
  return { ...row, problems: [text, ...problems], remedy };
}

/** Adds what only an address can suffer from, and the remedy. */
function addressRow(facts: Facts, row: ServiceRow): ServiceRow {
  const { nodes, locks, recipes, isLeaderless, formerAddresses } = facts;
  const { name, state, on, problems } = row;
  const units = nodes.flatMap(({ id, isDown, units }) =>
    units.flatMap((unit) =>
      unit.kind === 'address' && unit.name === name && !isDown ? { ...unit, id } : [],
    ),
  );
  const advised = (verdict: Verdict, { text, remedy }: Advice, others = problems): ServiceRow => ({
    ...row,
    ...verdict,
    problems: [text, ...others],
    remedy,
  });
  const pinned = units.find(({ isPermanent, hasAddress }) => isPermanent && hasAddress);
  const election = recipes?.elections.find((each) => each.name === lockOfAddress(name));
  const mac = units.find(({ conflict }) => conflict !== undefined)?.conflict ?? election?.conflict;
  if (pinned !== undefined) {
    // The units exit and restart meanwhile, each with the lock for a moment.
    const verdict = mac === undefined ? warning('pinned') : failure('conflict');
    const holders = [
      ...new Set([pinned.id, ...units.flatMap(({ id, hasAddress }) => (hasAddress ? id : []))]),
    ];
    return {
      ...advised(verdict, adviseOnPinnedAddress(name, pinned.id, pinned.device), []),
      on: holders,
      standbys: [],
    };
  }
  if (mac !== undefined) return advised(failure('conflict'), adviseOnConflict(name, mac));
  const { id, device } =
    units.find((unit) => unit.device && unit.state !== 'unhealthy') ??
    units.find((unit) => unit.device) ??
    {};
  // `withRescue` advises on the others.
  if (isLeaderless && on.length === 0 && !units.some((unit) => runsService(unit) || unit.rescue))
    return advised(row, adviseWithoutMajority(name, id, device));
  const isUnhealthy = units.length > 0 && units.every((unit) => unit.state === 'unhealthy');
  if (state === 'last resort' || (state === 'no holder' && isUnhealthy))
    return { ...row, remedy: remedyForFailingCheck(name) };
  const unhealthy = units.find((unit) => unit.state === 'unhealthy');
  if (unhealthy !== undefined && (state === 'no standby' || state === 'degraded'))
    return { ...row, remedy: remedyForUnhealthyNode(name, unhealthy.id) };
  // A node that is down may have the unit too.
  if (state === 'no standby' && units.length === 1 && nodes.length > 1 && !nodes.some(({ isDown }) => isDown))
    return { ...row, remedy: remedyForLoneHolder(name, units[0]?.id ?? '') };
  if (state !== 'no holder' || row.remedy !== undefined) return row;
  const { client, address } = locks?.find((lock) => lock.name === lockOfAddress(name))?.holder ?? {};
  const namesake = nodes.find(({ id }) => id === client);
  if (namesake && address && !nodes.some((node) => hostOf(node.address) === hostOf(address)))
    return advised(row, adviseOnNamesake(name, namesake.id, hostOf(address)));
  if (on.length > 0) return { ...row, remedy: remedyForBlockedTakeover(name, device) };
  // Without a known unit, the owner may have given the address up.
  const mayBeRetired = units.length === 0 && formerAddresses?.includes(name) === true;
  return { ...row, ...(mayBeRetired && warning(state)), remedy: remedyForVacancy(name, mayBeRetired) };
}

/** Adds the age of the last save, and why there is no newer one. */
function withFolder({ formatSpan }: Facts, row: ServiceRow, folder: FolderFacts | undefined): ServiceRow {
  if (folder === undefined) return row;
  const { savedMsAgo, problem } = folder;
  const age = savedMsAgo === null ? 'folder never saved' : `folder saved ${formatSpan(savedMsAgo)} ago`;
  const details = [...row.details, age];
  if (problem === null) return { ...row, details };
  const problems = [`changes are not saved: ${problem}`, ...row.problems];
  const remedy = isLostFolder(problem) && { remedy: remedyForLostFolder(row.name, row.on[0]) };
  return { ...row, ...(row.level !== 'failure' && warning('not saved')), ...remedy, details, problems };
}

/** A service that has left files behind, but has no holder and no known unit. */
const stoppedRow = (lock: string): ServiceRow => ({ ...BLANK, ...serviceOfLock(lock), ...ok('stopped') });

function describeOverdue({ formatSpan }: Facts, { status, dueMsAgo }: JobFacts): string {
  if (dueMsAgo < 0) return 'its record is dated in the future, so a clock is wrong';
  const cause = status === 'succeeded' ? ', but no node has started a new run' : '';
  return `a success was due ${formatSpan(dueMsAgo)} ago${cause}`;
}

function jobRow(facts: Facts, job: JobFacts): ServiceRow {
  const { formatSpan } = facts;
  const { name, node, status, exitCode, startedMsAgo, succeededMsAgo, nextPeriodInMs, overdue } = job;
  const when = (msAgo: number): string =>
    msAgo < 0 ? `in ${formatSpan(-msAgo)}` : `${formatSpan(msAgo)} ago`;
  const isFine = status === 'succeeded' || status === 'running';
  const success = succeededMsAgo === null ? 'never succeeded' : `last success ${when(succeededMsAgo)}`;
  const details = [
    `last run ${when(startedMsAgo)}: ${status}${exitCode ? `, exit ${exitCode}` : ''}`,
    ...(isFine ? [] : [success]),
    ...(nextPeriodInMs === null ? [] : [`next period ${when(-nextPeriodInMs)}`]),
  ];
  const verdict = overdue ? failure('overdue') : isFine ? ok('ok') : warning(status);
  const problems = overdue ? [describeOverdue(facts, job)] : [];
  return { ...BLANK, kind: 'job', name, ...verdict, on: [node], details, problems };
}

function consumerRow(
  { nodes, locks }: Facts,
  { log, name, lag, state }: RecipeFacts['consumers'][number],
  lock: LockFacts | undefined,
): ServiceRow {
  const on = lock?.holder ? [placeOf(lock.holder, nodes)] : [];
  const verdict = (): Verdict => {
    if (state !== 'ok') return failure(spaced(state));
    if (locks === null) return warning('unknown');
    if (on.length > 0) return ok('ok');
    return lag > 0 ? warning('not running') : ok('idle');
  };
  const standbys = (lock?.waiters ?? []).map((waiter) => placeOf(waiter, nodes));
  const details = [`lag ${lag.toLocaleString('en')}`];
  return { ...BLANK, kind: 'consumer', name: `${name} of ${log}`, ...verdict(), on, standbys, details };
}

function queueRow({ nodes }: Facts, queue: QueueFacts): ServiceRow {
  const { log, name, state, waiting, running, parked, workers, problem, suspects, throttled } = queue;
  const placeOfWorker = (worker: string): string =>
    nodeOf({ client: worker.slice(worker.lastIndexOf('@') + 1) }, nodes)?.id ?? (worker || 'unknown');
  const jobs = workers.flatMap((worker) =>
    worker.jobs.map(
      ({ offset, attempt }) =>
        `job ${offset} on ${placeOfWorker(worker.name)}${attempt > 1 ? ` (attempt ${attempt})` : ''}`,
    ),
  );
  const verdict = (): Verdict => {
    if (state !== 'ok') return failure(spaced(state));
    if (waiting > 0 && workers.length === 0) return warning('no workers');
    if (problem) return warning(spaced(problem));
    if (parked > 0) return warning('parked jobs');
    return ok(waiting + running > 0 ? 'ok' : 'idle');
  };
  const counts = Object.entries({ waiting, running, parked });
  const details = [
    counts.map(([word, count]) => `${count.toLocaleString('en')} ${word}`).join(', '),
    `${workers.length} ${workers.length === 1 ? 'worker' : 'workers'}`,
    ...(jobs.length === 0 ? [] : [listed(jobs)]),
    ...(throttled ? ['starts one job per second because its jobs fail'] : []),
    ...(suspects ? [`${suspects} must run alone after a crash`] : []),
  ];
  const on = [...new Set(workers.map((worker) => placeOfWorker(worker.name)))].sort();
  const remedy =
    verdict().state === 'no workers'
      ? { remedy: remedyForMissingWorkers(name) }
      : problem
        ? { remedy: remedyForHeldQueue(name, problem) }
        : parked > 0 && {
            remedy: `see why its jobs were parked:\n  bramble work parked ${log} --name ${name}`,
          };
  return { ...BLANK, kind: 'queue', name: `${name} of ${log}`, ...verdict(), on, details, ...remedy };
}

/** The locks of the services that every node has disabled. Their records and expired leases remain for a while. */
function findRetired({ nodes, locks, recipes }: Facts): Set<string> {
  const inUse = new Set([
    ...nodes.flatMap(({ units }) => units.map(lockOf)),
    ...(locks ?? []).flatMap((lock) => (partiesOf(lock).length > 0 ? lock.name : [])),
    ...(recipes?.setUps ?? []).flatMap((setUp) => (isDisabled(setUp, nodes) ? [] : setUp.name)),
  ]);
  return new Set(recipes?.setUps?.flatMap(({ name }) => (inUse.has(name) ? [] : name)));
}

/** A node that has disabled the service no longer fails at it. */
export function withoutDisabledNodes({ nodes, recipes }: Facts, lifeCycle: LifeCycleFacts): LifeCycleFacts {
  const disabled = recipes?.setUps?.filter(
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

/** The rows of the addresses and the elections. */
function contestRows(facts: Facts): ServiceRow[] {
  const { elections = [], setUps = [] } = facts.recipes ?? {};
  const locks = new Map(facts.locks?.map((lock) => [lock.name, lock]));
  const contests = new Map<string, Parameters<typeof contestRow>[1]>();
  const lifeCycles = new Map(
    facts.recipes?.lifeCycles?.map((lifeCycle) => [lifeCycle.name, withoutDisabledNodes(facts, lifeCycle)]),
  );
  for (const [name, lifeCycle] of lifeCycles)
    if (isInUse(lifeCycle)) contests.set(name, { kind: 'election', name });
  for (const unit of facts.nodes.flatMap(({ units }) => units)) contests.set(lockOf(unit), unit);
  for (const election of elections) contests.set(election.name, { kind: 'election', ...election });
  const formerLocks = (facts.formerAddresses ?? []).map(lockOfAddress);
  for (const lock of [...locks.keys(), ...contests.keys(), ...formerLocks]) {
    const service = serviceOfLock(lock);
    if (service.kind === 'address') contests.set(lock, service);
  }
  for (const lock of findRetired(facts)) contests.delete(lock);
  const folders = new Map(facts.recipes?.folders?.map((folder) => [folder.name, folder]));
  const kept = [...lifeCycles.values()].filter(({ newerFiles }) => newerFiles.length > 0);
  const stopped = new Set([...folders.keys(), ...kept.map(({ name }) => name)]);
  const setUpsOf = Map.groupBy(setUps, ({ name }) => name);
  return [...contests]
    .map(([lock, contest]) => contestRow(facts, contest, locks.get(lock)))
    .map((row) => (row.kind === 'address' ? addressRow(facts, row) : row))
    .concat([...stopped].filter((lock) => !contests.has(lock)).map(stoppedRow))
    .map((row) => {
      const lock = lockOf(row as ServiceId);
      const nameOf = (node: string): string => nodeOf({ client: node }, facts.nodes)?.id ?? node;
      const known = withLifeCycle(
        withFolder(facts, row, folders.get(lock)),
        lifeCycles.get(lock),
        locks.get(lock),
        nameOf,
      );
      const compared = withSetUps(
        known,
        placeSetUps(setUpsOf.get(lock) ?? [], partiesOf(locks.get(lock)), facts.nodes),
      );
      const judged = facts.isRollout ? { ...known, problems: compared.problems } : compared;
      const noted = withEdits(judged, lifeCycles.get(lock), nameOf);
      return withRescue(facts, withStop(facts, noted, lifeCycles.get(lock), locks.get(lock), nameOf));
    });
}

/** Whatever needs attention comes first. */
export function serviceRows(facts: Facts): ServiceRow[] {
  const { instances = [], jobs = [], consumers = [], queues = [] } = facts.recipes ?? {};
  const locks = new Map(facts.locks?.map((lock) => [lock.name, lock]));
  const services = new Map<string, string[]>();
  for (const { name, address } of instances)
    (services.get(name) ?? services.set(name, []).get(name))?.push(address);
  const rows = [
    ...contestRows(facts),
    ...[...services].map(([name, on]): ServiceRow => {
      const details = [`${on.length} ${on.length === 1 ? 'instance' : 'instances'}`];
      return { ...BLANK, kind: 'service', name, ...ok('ok'), on, details };
    }),
    ...jobs.map((job) => jobRow(facts, job)),
    ...consumers.map((consumer) => consumerRow(facts, consumer, locks.get(consumer.lock))),
    ...withFailedWorkers(
      queues.map((queue) => queueRow(facts, queue)),
      facts.isRollout ? [] : facts.nodes,
    ),
  ];
  const rank = ({ level, kind }: ServiceRow): number =>
    LEVELS.indexOf(level) * KINDS.length + KINDS.indexOf(kind);
  return rows.sort((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1));
}

/** A row's details as phrases, with its standbys. */
export const describeDetails = ({ details, standbys }: ServiceRow): string[] => [
  ...details,
  ...(standbys.length === 0
    ? []
    : [`${standbys.length === 1 ? 'standby' : 'standbys'}: ${listed(standbys)}`]),
];
