/**
 * The rules about what the owner of an address or an election has done by hand: an edit, a stop or a rescue. A stop and
 * a rescue explain most other findings but not all, so their rules get the verdict that the row would have `otherwise`.
 * No IO.
 */

import { type Contest, nameOf, runsService, templateOf } from './contest.ts';
import { advised, type Finding, note, OUTLASTS_STOP, type Verdict } from './ranking.ts';
import {
  adviseOnAbsentStop,
  adviseOnChangedFolder,
  adviseOnIdleRescue,
  adviseOnRescue,
  adviseOnRunByHand,
  adviseToRescue,
  noteEditedFiles,
  startCommand,
} from './remedies.ts';

export function editFindings(contest: Contest): Finding[] {
  return (contest.lifeCycle?.candidates ?? []).flatMap(({ node, isEdited }) => {
    const place = nameOf(contest, node);
    return isEdited && !contest.on.includes(place) ? note(noteEditedFiles(contest.name, place)) : [];
  });
}

export function stopFindings(contest: Contest, otherwise: Verdict): Finding[] {
  const { facts, name, lifeCycle, report, on } = contest;
  if (lifeCycle?.stop === undefined) return [];
  const { node, stoppedMsAgo, path = null } = lifeCycle.stop;
  const place = nameOf(contest, node);
  const hasFolder = contest.folder !== undefined;
  const notes = [
    `stopped by its owner ${facts.formatSpan(stoppedMsAgo)} ago, ${hasFolder ? 'with its files ' : ''}on ${place}`,
    ...(report?.byHand === 'running' ? ['runs by hand, without saves'] : []),
    `to resume, run: ${startCommand(name)}`,
  ].map(note);
  const isStopping = ['holding', 'stopping', 'saving', 'unsaved'].includes(report?.state ?? '');
  // The row already says `stopped` if every node has disabled the service.
  if (isStopping || ['stopped', 'unknown'].includes(otherwise.state)) return notes;
  const isPresent =
    (report?.node === node || on.includes(place)) && !['no holder', 'no leader'].includes(otherwise.state);
  if (isPresent && report?.byHand === 'overdue' && otherwise.level !== 'failure')
    return [...notes, advised('run-by-hand', adviseOnRunByHand(name, place))];
  if (OUTLASTS_STOP.includes(otherwise.state)) return notes;
  if (isPresent) return [...notes, { code: 'stopped' }];
  // A node defers to its own stop only if that was made with another folder.
  const defers = lifeCycle.candidates.some((each) => each.node === node && each.state === 'deferring');
  const advice = defers
    ? adviseOnChangedFolder(name, place, path)
    : adviseOnAbsentStop(name, place, hasFolder);
  return [...notes, advised('stop-absent', advice)];
}

export const rescuingNodes = ({ units }: Contest): string[] =>
  units.flatMap(({ id, rescue }) => (rescue ? id : []));

function suggestRescue({ facts, name, units, on }: Contest, otherwise: Verdict): Finding[] {
  const able = units.filter(runsService);
  const unit = able.find(({ state }) => state === 'running') ?? able[0];
  // An address that was added by hand has started nothing.
  if (!facts.isLeaderless || unit === undefined || (on.length > 0 && otherwise.state !== 'pinned')) return [];
  return [
    advised('needs-rescue', adviseToRescue(name, units.find(({ isPermanent }) => isPermanent) ?? unit)),
  ];
}

/** Only the nodes know of a rescue, so this needs no majority. */
export function rescueFindings(contest: Contest, otherwise: Verdict): Finding[] {
  const { name, units } = contest;
  const { locks, isLeaderless, formatSpan } = contest.facts;
  const rescues = units.flatMap(({ id, rescue }) => (rescue ? { id, ...rescue } : []));
  const rescue = rescues.find(({ isRunning }) => isRunning) ?? rescues[0];
  if (rescue === undefined) return suggestRescue(contest, otherwise);
  const age = formatSpan(Math.max(0, Date.now() - (Number(rescue.startedAt) || 0)));
  const isIdle = isLeaderless === true && !rescue.isRunning;
  const advice = isIdle
    ? adviseOnIdleRescue(templateOf(contest), name, rescue.id, age)
    : adviseOnRescue(name, rescuingNodes(contest), age, locks !== null && !isLeaderless);
  if (otherwise.state === 'conflict') return [{ code: 'note', problem: advice.text }];
  return [advised(isIdle || rescues.length > 1 ? 'rescue-failed' : 'rescued', advice)];
}
