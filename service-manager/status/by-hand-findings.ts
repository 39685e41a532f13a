/** The rules about what the owner of an address or an election has done by hand: an edit, a stop or a rescue. No IO. */

import { isInState } from '../records/life-cycles.ts';
import { type Contest, nameOf, runsService, templateOf } from './contest.ts';
import { isPinned, isVacant } from './holder-findings.ts';
import { advised, type Finding, note } from './ranking.ts';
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

export function stopFindings(contest: Contest): Finding[] {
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
  if (isInState(report, 'holding', 'stopping', 'saving', 'unsaved')) return notes;
  if ((report?.node === node || on.includes(place)) && !isVacant(contest)) {
    const overdue =
      report?.byHand === 'overdue' ? [advised('run-by-hand', adviseOnRunByHand(name, place))] : [];
    return [...notes, ...overdue, { code: 'stopped' }];
  }
  // A node defers to its own stop only if that was made with another folder.
  const defers = lifeCycle.candidates.some((each) => each.node === node && each.state === 'deferring');
  const advice = defers
    ? adviseOnChangedFolder(name, place, path)
    : adviseOnAbsentStop(name, place, hasFolder);
  return [...notes, advised('stop-absent', advice)];
}

export const rescuingNodes = ({ units }: Contest): string[] =>
  units.flatMap(({ id, rescue }) => (rescue ? id : []));

function suggestRescue(contest: Contest): Finding[] {
  const { facts, name, units, on } = contest;
  const able = units.filter(runsService);
  const unit = able.find(({ state }) => state === 'running') ?? able[0];
  // An address that was added by hand has started nothing.
  if (!facts.isLeaderless || unit === undefined || (on.length > 0 && !isPinned(contest))) return [];
  return [
    advised('needs-rescue', adviseToRescue(name, units.find(({ isPermanent }) => isPermanent) ?? unit)),
  ];
}

/** Only the nodes know of a rescue, so this needs no majority. */
export function rescueFindings(contest: Contest): Finding[] {
  const { name, units } = contest;
  const { locks, isLeaderless, formatSpan } = contest.facts;
  const rescues = units.flatMap(({ id, rescue }) => (rescue ? { id, ...rescue } : []));
  const rescue = rescues.find(({ isRunning }) => isRunning) ?? rescues[0];
  if (rescue === undefined) return suggestRescue(contest);
  const age = formatSpan(Math.max(0, Date.now() - (Number(rescue.startedAt) || 0)));
  const isIdle = isLeaderless === true && !rescue.isRunning;
  const advice = isIdle
    ? adviseOnIdleRescue(templateOf(contest), name, rescue.id, age)
    : adviseOnRescue(name, rescuingNodes(contest), age, locks !== null && !isLeaderless);
  // The row reports the rescue even if its line yields.
  return [
    { code: 'note', problem: advice.text },
    { code: isIdle || rescues.length > 1 ? 'rescue-failed' : 'rescued', remedy: advice.remedy },
  ];
}
