/** Adds to the row of an address or an election what its candidates say about their life cycle. No IO. */

import type { CandidateFacts, FailureFacts, LifeCycleFacts, LockFacts } from './facts.ts';
import { describePowerCut } from './kept-files.ts';
import { remedyForFailingService, remedyForNewerFiles } from './remedies.ts';
import { type ServiceRow, TRANSITIONS } from './row.ts';

/** A service counts as failing after this many failed starts, and a single node after the smaller number. */
const FAILED_STARTS_MIN = 3;
const FAILED_STARTS_OF_NODE_MIN = 2;

/** The states that are a problem, each with the words between the node and the reason. */
const TROUBLES: ReadonlyMap<string, string> = new Map([
  ['waiting', 'is waiting'],
  ['not-ready', 'is not ready'],
  ['deferring', 'waits for the last holder'],
  ['backing-off', 'is backing off'],
  ['unsaved', 'has stopped the service, and keeps the lock for its final save'],
]);

export const countStarts = (failures: readonly FailureFacts[]): number =>
  failures.reduce((sum, { count }) => sum + count, 0);

/** Whether the service is meant to run, even if it has no holder and no known unit. */
export const isInUse = ({ candidates, failures }: LifeCycleFacts): boolean =>
  candidates.length > 0 || countStarts(failures) >= FAILED_STARTS_MIN;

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
  const { candidates, failures, newerFiles } = facts;
  const holder = holderOf(facts, lock);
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
          : `the service continued without the files in ${path} on ${nameOf(node)}, which is away and may have newer ones`),
    ),
    ...candidates.flatMap(({ node, state, reason, warning }) => [
      ...(TROUBLES.has(state) ? [`${nameOf(node)} ${TROUBLES.get(state)}: ${reason}`] : []),
      ...(warning === null ? [] : [warning]),
    ]),
  ];
  const isChanging = holder !== undefined && holder.state !== 'holding' && !TROUBLES.has(holder.state);
  const change = isChanging
    ? [holder.state + (holder.reason === null ? '' : `, because ${holder.reason}`)]
    : [];
  // After a reboot, a node's former process stays in the queue until its session expires.
  const unready = candidates.flatMap(({ node, state }) => (state === 'not-ready' ? nameOf(node) : []));
  const standbys = row.standbys.filter((node) => !unready.includes(node));
  const known = {
    ...row,
    standbys,
    problems: [...problems, ...row.problems],
    details: [...change, ...row.details],
  };
  if (last !== undefined) {
    const unit = row.kind === 'address' ? 'bramble-vip' : 'bramble-failover';
    const remedy = remedyForFailingService(unit, row.name, nameOf(last.node));
    return { ...known, level: 'failure', state: 'failing', remedy };
  }
  if (row.on.length === 0 && candidates.some(({ state }) => state === 'deferring'))
    return {
      ...known,
      state: 'waiting',
      remedy: 'start the last holder before the wait ends, so that nothing is lost',
    };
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
