/** The rules about what the candidates of an address or an election have recorded in the cluster. No IO. */

import { describePowerCut } from '../records/kept-files.ts';
import { isInState } from '../records/life-cycles.ts';
import { remedyForMissingFolder } from '../records/missing-folder.ts';
import { lockOf } from '../records/names.ts';
import { type Contest, countStarts, isDormant, nameOf, templateOf } from './contest.ts';
import type { CandidateFacts, NewerFilesFacts, Party, SetbackFacts } from './facts.ts';
import { shortPlaceOf } from './places.ts';
import {
  type Code,
  CRASHES_MIN,
  FAILED_STARTS_MIN,
  FAILED_STARTS_OF_NODE_MIN,
  type Finding,
  note,
} from './ranking.ts';
import {
  type FilesTrouble,
  REMEDY_FOR_CHECK_OF_SERVICE,
  remedyForCrashes,
  remedyForFailingProbe,
  remedyForFailingService,
  remedyForHeldBackNode,
  remedyForLostFolder,
  remedyForNewerFiles,
  remedyForReadOnlyDisk,
  remedyForUnsavedHang,
  remedyForUnstartedStandby,
  remedyForWait,
} from './remedies.ts';

/** The states that are a problem, each with the words between the node and the reason. */
const TROUBLES: ReadonlyMap<CandidateFacts['state'], string> = new Map([
  ['waiting', 'is waiting'],
  ['not-ready', 'is not ready'],
  ['deferring', 'waits for the last holder'],
  ['backing-off', 'is backing off'],
  ['unsaved', 'has stopped the service, and keeps the lock for its final save'],
]);

/** The states of a holder that pass by themselves. */
const TRANSITIONS: ReadonlyMap<CandidateFacts['state'], Code> = new Map([
  ['starting', 'holder-starting'],
  ['stopping', 'holder-stopping'],
  ['saving', 'holder-saving'],
]);

/** A stop explains why the standbys wait. */
const currentCandidates = ({ lifeCycle }: Contest): CandidateFacts[] =>
  lifeCycle?.candidates.filter(({ state }) => !(lifeCycle.stop && state === 'deferring')) ?? [];

/** The row may know a standby only by its program's name, or by that of its member. */
const isNode = (contest: Contest, party: Party, node: string): boolean =>
  party.client === node || shortPlaceOf(party, contest.facts.nodes) === nameOf(contest, node);

export function failedStartFindings(contest: Contest): Finding[] {
  const { name, lifeCycle, report } = contest;
  // A stop is how an owner repairs a service that fails.
  if (lifeCycle === undefined || lifeCycle.stop) return [];
  const { failures } = lifeCycle;
  const last = failures.at(-1);
  const starts = countStarts(failures);
  const runsElsewhere = report?.state === 'holding' && !failures.some(({ node }) => node === report.node);
  if (last !== undefined && starts >= FAILED_STARTS_MIN && !runsElsewhere) {
    const place = nameOf(contest, last.node);
    const problem = `it has failed at ${starts} starts, last on ${place} with exit code ${last.exitCode}`;
    return [{ code: 'failing', problem, remedy: remedyForFailingService(templateOf(contest), name, place) }];
  }
  if (isDormant(contest)) return [];
  return failures
    .filter(({ count }) => count >= FAILED_STARTS_OF_NODE_MIN)
    .map(({ node, exitCode }) => ({
      code: 'fails-on-node',
      problem: `it fails at its start on ${nameOf(contest, node)}, with exit code ${exitCode}`,
    }));
}

/** A node that runs takes the report of its files over from the lasting key, unless it cannot read them. */
function findTrouble(
  contest: Contest,
  { node, path, key, isTooLarge }: NewerFilesFacts,
): FilesTrouble | null {
  if (isTooLarge) return 'too-large';
  if (key === null || /\/newer-\d+$/.test(path)) return null;
  const candidate = currentCandidates(contest).find((each) => each.node === node);
  if (candidate?.diskFault) return 'disk';
  const isWaiting = contest.waiters.some((waiter) => isNode(contest, waiter, node));
  return candidate !== undefined || isWaiting ? 'lost' : 'away';
}

function describeNewerFiles(contest: Contest, files: NewerFilesFacts, trouble: FilesTrouble | null): string {
  const place = nameOf(contest, files.node);
  const where = `${files.path} on ${place}`;
  if (trouble === null || trouble === 'too-large')
    return `the service continued without the newer files in ${where}`;
  const isUp = contest.units.some(({ id }) => id === place);
  const absence =
    trouble !== 'away' ? 'could not make its final save' : isUp ? 'does not stand by' : 'is away';
  return `the service continued without the files in ${where}, which ${absence} and may have newer ones`;
}

export function newerFilesFindings(contest: Contest): Finding[] {
  return (contest.lifeCycle?.newerFiles ?? []).map((files) => {
    const place = nameOf(contest, files.node);
    const trouble = findTrouble(contest, files);
    return {
      code: 'newer-files',
      problem: describePowerCut(files.path, place) ?? describeNewerFiles(contest, files, trouble),
      remedy: remedyForNewerFiles({ ...files, node: place }, contest.name, trouble),
    };
  });
}

/** The states that the nodes are in. */
export function candidateFindings(contest: Contest): Finding[] {
  const { name, report, on } = contest;
  const candidates = currentCandidates(contest);
  const findings: Finding[] = [];
  if (report !== undefined && !isInState(report, 'holding', 'stopped') && !TROUBLES.has(report.state)) {
    const detail =
      (report.unknownState ?? report.state) + (report.reason === null ? '' : `, because ${report.reason}`);
    findings.push({ code: TRANSITIONS.get(report.state) ?? 'note', detail });
  }
  if (report?.state === 'unsaved') findings.push({ code: 'final-save-failed' });
  for (const { node, state, reason, warning, isPreparing } of candidates) {
    const place = nameOf(contest, node);
    if (TROUBLES.has(state))
      findings.push({ code: 'candidate-trouble', problem: `${place} ${TROUBLES.get(state)}: ${reason}` });
    if (warning !== null) findings.push({ code: 'candidate-warning', problem: warning });
    if (isPreparing) findings.push(note(`preparing a move to ${place}`));
    // Only a node that would also run a service reports its failing check.
    if (state === 'unhealthy' && !isDormant(contest))
      findings.push({ code: 'check-of-service', remedy: REMEDY_FOR_CHECK_OF_SERVICE });
  }
  const deferring = candidates.filter(({ state }) => state === 'deferring');
  if (on.length === 0 && deferring.length > 0) {
    // The last holder waits for itself if its folder no longer has its files.
    const lastHolder = deferring.find(({ node, awaitedNode }) => awaitedNode === node);
    findings.push({
      code: 'waiting',
      remedy: remedyForWait(name, lastHolder && nameOf(contest, lastHolder.node)),
    });
  }
  return findings;
}

export function saveFindings({ name, folder, on }: Contest): Finding[] {
  if (folder === undefined || folder.problem === null) return [];
  const unsaved: Finding = { code: 'not-saved', problem: `changes are not saved: ${folder.problem}` };
  if (folder.isUnused) return [unsaved, { code: 'no-folder', remedy: remedyForMissingFolder(name) }];
  return folder.isLost
    ? [unsaved, { code: 'lost-folder', remedy: remedyForLostFolder(name, on[0]) }]
    : [unsaved];
}

export function saveAgeFindings({ facts, folder }: Contest): Finding[] {
  if (folder === undefined) return [];
  const { savedMsAgo } = folder;
  return [
    note(savedMsAgo === null ? 'folder never saved' : `folder saved ${facts.formatSpan(savedMsAgo)} ago`),
  ];
}

/** The setbacks of all standbys, if the service cannot start on any. Otherwise none. */
function findUnstartedStandbys(contest: Contest): SetbackFacts[] {
  const { lifeCycle, standbys, report } = contest;
  const failed = lifeCycle?.setbacks?.filter(({ cannotStart }) => cannotStart) ?? [];
  const found = standbys.map(
    (standby) =>
      failed.find(({ session }) => session !== undefined && session === standby.session) ??
      failed.find(({ node }) => node !== report?.node && isNode(contest, standby, node)),
  );
  return found.includes(undefined) ? [] : [...new Set(found as SetbackFacts[])];
}

/** The failed starts that still matter. */
export function setbackFindings(contest: Contest): Finding[] {
  const { facts, name, lock, lifeCycle, report, standbys } = contest;
  const isUnproven = report?.condition === 'starting' || report?.condition === 'unproven';
  const unstarted = findUnstartedStandbys(contest);
  const findings: Finding[] = [];
  if (unstarted[0] !== undefined) {
    const causes = unstarted.map(({ node, cause }) => `on ${nameOf(contest, node)}, ${cause}`);
    findings.push({
      code: 'fails-on-standbys',
      problem: `its last start has failed on every standby (${causes.join('; ')})`,
      remedy: remedyForUnstartedStandby(
        templateOf(contest),
        name,
        lockOf(contest),
        nameOf(contest, unstarted[0].node),
      ),
    });
  }
  let remedy: string | undefined;
  for (const { node, session, cause, isLatest, isHeldBack } of lifeCycle?.setbacks ?? []) {
    // The record outlasts a node's part in the service.
    const place = nameOf(contest, node);
    const isListed = standbys.some((standby) => shortPlaceOf(standby, facts.nodes) === place);
    // The row may know a standby only by its program's name, or by that of its member.
    const isQueued = session !== undefined && lock?.waiters.some((waiter) => waiter.session === session);
    if (node === report?.node || !(isListed || (isQueued && standbys.length > 0))) continue;
    if (isLatest && isUnproven)
      findings.push({
        code: 'follows-failed-start',
        problem: `its start on ${place} failed, because ${cause}`,
      });
    else if (isHeldBack) {
      findings.push({
        code: 'held-back',
        problem: `--prefer does not return it to ${place} for now, where ${cause}`,
      });
      remedy = remedyForHeldBackNode(name, place);
    } else if (unstarted.length === 0)
      findings.push(note(`last start on ${place} failed, so test it with bramble move`));
  }
  // If several nodes are held back, the remedy names the one with the latest record.
  return remedy === undefined ? findings : [...findings, { code: 'held-back', remedy }];
}

export function crashFindings(contest: Contest): Finding[] {
  const { name = '', crashes = [] } = contest.lifeCycle ?? {};
  const last = crashes.at(-1);
  if (last === undefined || crashes.length < CRASHES_MIN || isDormant(contest)) return [];
  const place = nameOf(contest, last.node);
  const problem = `it has crashed at least ${crashes.length} times within an hour, last on ${place}, where ${last.cause}`;
  return [{ code: 'crashing', problem, remedy: remedyForCrashes(name, place) }];
}

/** The disks, and the service that the holder has launched. Their nodes give the reasons, as warnings or states. */
export function conditionFindings(contest: Contest): Finding[] {
  const { name, lifeCycle, report, folder } = contest;
  if (lifeCycle === undefined || isDormant(contest)) return [];
  const ofDisk = (code: Code, { node }: CandidateFacts): Finding[] => [
    { code, remedy: remedyForReadOnlyDisk(nameOf(contest, node)) },
  ];
  if (report?.diskFault) return ofDisk('holder-disk', report);
  if (report?.condition === 'unproven' || report?.condition === 'faltering') {
    const remedy = remedyForFailingProbe(templateOf(contest), name, nameOf(contest, report.node));
    if ((folder?.problem ?? null) === null) return [{ code: report.condition, remedy }];
    const offersMove = !folder?.isLost && contest.standbys.length > 0;
    return [{ code: 'unsaved-hang', remedy: offersMove ? remedyForUnsavedHang(name) : remedy }];
  }
  if (report === undefined ? lifeCycle.isUnannounced : report.condition === 'starting')
    return [{ code: 'starting' }];
  const standby = lifeCycle.candidates.find(({ diskFault }) => diskFault);
  return standby === undefined ? [] : ofDisk('standby-disk', standby);
}
