/** Adds to the row of an address or an election what its candidates say about their life cycle. No IO. */

import { describePowerCut } from '../records/kept-files.ts';
import type { FailureFacts } from '../records/life-cycles.ts';
import type { CandidateFacts, LifeCycleFacts, LockFacts } from './facts.ts';
import {
  REMEDY_FOR_CHECK_OF_SERVICE,
  remedyForCrashes,
  remedyForFailingProbe,
  remedyForFailingService,
  remedyForHeldBackNode,
  remedyForNewerFiles,
  remedyForReadOnlyDisk,
  remedyForWait,
} from './remedies.ts';
import { type ServiceRow, TRANSITIONS } from './row.ts';

/** A service counts as failing after this many failed starts, and a single node after the smaller number. */
const FAILED_STARTS_MIN = 3;
const FAILED_STARTS_OF_NODE_MIN = 2;
/** This many crashes within an hour are a problem. */
export const CRASHES_MIN = 3;

/** The states that are a problem, each with the words between the node and the reason. */
const TROUBLES: ReadonlyMap<string, string> = new Map([
  ['waiting', 'is waiting'],
  ['not-ready', 'is not ready'],
  ['deferring', 'waits for the last holder'],
  ['backing-off', 'is backing off'],
  ['unsaved', 'has stopped the service, and keeps the lock for its final save'],
]);

export const templateOf = ({ kind }: ServiceRow): string =>
  kind === 'address' ? 'bramble-vip' : 'bramble-failover';

export const countStarts = (failures: readonly FailureFacts[]): number =>
  failures.reduce((sum, { count }) => sum + count, 0);

/** Whether the service is meant to run, even if it has no holder and no known unit. */
export const isInUse = ({ candidates, failures, stop }: LifeCycleFacts): boolean =>
  stop !== undefined || candidates.length > 0 || countStarts(failures) >= FAILED_STARTS_MIN;

export const holderOf = (
  facts: LifeCycleFacts | undefined,
  lock: LockFacts | undefined,
): CandidateFacts | undefined => facts?.candidates.find(({ token }) => token === lock?.holder?.token);

/** `nameOf` turns a node's own name into that of its member. */
export function withLifeCycle(
  row: ServiceRow,
  facts: LifeCycleFacts | undefined,
  lock: LockFacts | undefined,
  nameOf: (node: string) => string,
): ServiceRow {
  if (facts === undefined) return row;
  const holder = holderOf(facts, lock);
  // A stop explains why the standbys wait, and is how an owner repairs a service that fails.
  const current = facts.stop && {
    ...facts,
    failures: [],
    candidates: facts.candidates.filter(({ state }) => state !== 'deferring'),
  };
  const known = withStates(row, current ?? facts, holder, nameOf);
  if (row.state === 'stopped') return known;
  return withPointerToProbe(
    withCondition(withHistory(known, facts, lock, holder, nameOf), facts, holder, nameOf),
    facts,
  );
}

/** A state that says less than those about the service itself. */
const isVague = ({ level, state }: ServiceRow): boolean =>
  level === 'ok' || state === 'degraded' || state === 'no standby';

/** Adds the crashes, and the failed starts that still matter. */
function withHistory(
  row: ServiceRow,
  { name, crashes = [], setbacks = [] }: LifeCycleFacts,
  lock: LockFacts | undefined,
  holder: CandidateFacts | undefined,
  nameOf: (node: string) => string,
): ServiceRow {
  const isUnproven = holder?.condition === 'starting' || holder?.condition === 'unproven';
  const [problems, details] = [[...row.problems], [...row.details]];
  let verdict: Partial<ServiceRow> = {};
  for (const { node, session, cause, isLatest, isHeldBack } of setbacks) {
    // The record outlasts a node's part in the service. A standby that is no member has its address after its name.
    const place = nameOf(node);
    const isListed = row.standbys.some((standby) => standby.split(' (')[0] === place);
    // The row may know a standby only by its program's name, or by that of its member.
    const isQueued = session !== undefined && lock?.waiters.some((waiter) => waiter.session === session);
    if (node === holder?.node || !(isListed || (isQueued && row.standbys.length > 0))) continue;
    if (isLatest && isUnproven) problems.push(`its start on ${place} failed, because ${cause}`);
    else if (isHeldBack) {
      problems.push(`--prefer does not return it to ${place} for now, where ${cause}`);
      verdict = { remedy: remedyForHeldBackNode(row.name, place) };
    } else details.push(`last start on ${place} failed, so test it with bramble move`);
  }
  const last = crashes.at(-1);
  if (last !== undefined && crashes.length >= CRASHES_MIN) {
    const place = nameOf(last.node);
    problems.push(
      `it has crashed at least ${crashes.length} times within an hour, last on ${place}, where ${last.cause}`,
    );
    verdict = { state: 'crashing', remedy: remedyForCrashes(name, place) };
  }
  if (problems.length === row.problems.length || !isVague(row)) return { ...row, problems, details };
  return {
    ...row,
    level: 'warning',
    state: row.level === 'ok' ? 'degraded' : row.state,
    ...verdict,
    problems,
    details,
  };
}

/** Adds the verdict on the disks, and on the service that the holder has launched. Their nodes have given the reasons. */
function withCondition(
  row: ServiceRow,
  { candidates, isUnannounced }: LifeCycleFacts,
  holder: CandidateFacts | undefined,
  nameOf: (node: string) => string,
): ServiceRow {
  const ofDisk = ({ node }: CandidateFacts) =>
    ({ state: 'disk failing', remedy: remedyForReadOnlyDisk(nameOf(node)) }) as const;
  const ofProbe = ({ node }: CandidateFacts) =>
    ({
      state: 'probe failing',
      remedy: remedyForFailingProbe(templateOf(row), row.name, nameOf(node)),
    }) as const;
  if (holder?.diskFault) return { ...row, level: 'failure', ...ofDisk(holder) };
  if (row.level === 'failure') return row;
  if (holder?.condition === 'unproven') return { ...row, level: 'failure', ...ofProbe(holder) };
  if (!isVague(row)) return row;
  if (holder?.condition === 'faltering') return { ...row, level: 'warning', ...ofProbe(holder) };
  if (holder === undefined ? isUnannounced : holder.condition === 'starting')
    return { ...row, state: 'starting' };
  const standby = candidates.find(({ diskFault }) => diskFault);
  return standby === undefined ? row : { ...row, level: 'warning', ...ofDisk(standby) };
}

/** Only a node that would also run a service reports its failing check. */
function withPointerToProbe(row: ServiceRow, { candidates }: LifeCycleFacts): ServiceRow {
  const isCause = ['no holder', 'no leader', 'no standby', 'degraded', 'last resort'].includes(row.state);
  if (!isCause || !candidates.some(({ state }) => state === 'unhealthy')) return row;
  return { ...row, remedy: REMEDY_FOR_CHECK_OF_SERVICE + (row.remedy ? `. Otherwise, ${row.remedy}` : '') };
}

/** Adds the nodes' states, their failed starts and their newer files. */
function withStates(
  row: ServiceRow,
  { candidates, failures, newerFiles }: LifeCycleFacts,
  holder: CandidateFacts | undefined,
  nameOf: (node: string) => string,
): ServiceRow {
  const absenceOf = (node: string): string =>
    candidates.some((each) => each.node === node) ? 'could not make its final save' : 'is away';
  const runsElsewhere = holder?.state === 'holding' && !failures.some(({ node }) => node === holder.node);
  const last = countStarts(failures) >= FAILED_STARTS_MIN && !runsElsewhere ? failures.at(-1) : undefined;
  const failed = failures.filter(
    ({ count }) => row.state !== 'stopped' && count >= FAILED_STARTS_OF_NODE_MIN,
  );
  const problems = [
    ...(last === undefined ? failed : [last]).map(({ node, exitCode }) =>
      last === undefined
        ? `it fails at its start on ${nameOf(node)}, with exit code ${exitCode}`
        : `it has failed at ${countStarts(failures)} starts, last on ${nameOf(node)} with exit code ${exitCode}`,
    ),
    ...newerFiles.map(
      ({ node, path, key }) =>
        describePowerCut(path, nameOf(node)) ??
        (key === null || /\/newer-\d+$/.test(path)
          ? `the service continued without the newer files in ${path} on ${nameOf(node)}`
          : `the service continued without the files in ${path} on ${nameOf(node)}, which ${absenceOf(node)} and may have newer ones`),
    ),
    ...candidates.flatMap(({ node, state, reason, warning }) => [
      ...(TROUBLES.has(state) ? [`${nameOf(node)} ${TROUBLES.get(state)}: ${reason}`] : []),
      ...(warning === null ? [] : [warning]),
    ]),
  ];
  const isChanging =
    holder !== undefined && !['holding', 'stopped'].includes(holder.state) && !TROUBLES.has(holder.state);
  const change = isChanging
    ? [holder.state + (holder.reason === null ? '' : `, because ${holder.reason}`)]
    : [];
  const preparations = candidates.flatMap(({ node, isPreparing }) =>
    isPreparing ? `preparing a move to ${nameOf(node)}` : [],
  );
  // After a reboot, a node's former process stays in the queue until its session expires.
  const unready = candidates.flatMap(({ node, state }) => (state === 'not-ready' ? nameOf(node) : []));
  const standbys = row.standbys.filter((node) => !unready.includes(node));
  const known = {
    ...row,
    standbys,
    problems: [...problems, ...row.problems],
    details: [...change, ...preparations, ...row.details],
  };
  if (last !== undefined) {
    const remedy = remedyForFailingService(templateOf(row), row.name, nameOf(last.node));
    return { ...known, level: 'failure', state: 'failing', remedy };
  }
  const waiting = row.on.length === 0 ? candidates.filter(({ state }) => state === 'deferring') : [];
  if (waiting.length > 0) {
    const lastHolder = waiting.find(({ node, reason }) => reason?.startsWith(`${node} may have`));
    return {
      ...known,
      state: 'waiting',
      remedy: remedyForWait(row.name, lastHolder && nameOf(lastHolder.node)),
    };
  }
  if (holder?.state === 'unsaved') return { ...known, level: 'failure', state: 'not saved' };
  const [newer] = newerFiles;
  if (newer !== undefined) {
    const isWorse = row.level === 'failure' || row.state === 'not saved';
    const remedy =
      (isWorse && row.remedy) || remedyForNewerFiles({ ...newer, node: nameOf(newer.node) }, row.name);
    return { ...known, ...(!isWorse && { level: 'warning', state: 'newer files' }), remedy };
  }
  if (row.level !== 'ok') return known;
  if (problems.length > 0) return { ...known, level: 'warning', state: 'degraded' };
  return { ...known, state: TRANSITIONS.find((state) => state === holder?.state) ?? row.state };
}
