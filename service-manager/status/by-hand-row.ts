/** Adds to the row of an address or an election what its owner has done by hand: a stop, a rescue or an edit. No IO. */

import type { LifeCycleFacts, LockFacts, NodeFacts, RecipeFacts, Unit } from './facts.ts';
import { holderOf, templateOf } from './life-cycle-row.ts';
import { UNKNOWN_PLACE } from './places.ts';
import {
  adviseOnAbsentStop,
  adviseOnIdleRescue,
  adviseOnRescue,
  adviseOnRunByHand,
  adviseToRescue,
  noteEditedFiles,
  startCommand,
} from './remedies.ts';
import type { RowState, ServiceRow } from './row.ts';

/** These need the owner even while the service is stopped. */
const OUTLASTS_STOP: readonly RowState[] = ['conflict', 'pinned', 'not saved', 'newer files', 'disk failing'];

interface Surroundings {
  readonly nodes: readonly NodeFacts[];
  readonly locks: readonly LockFacts[] | null;
  readonly recipes: RecipeFacts | null;
  readonly isLeaderless?: boolean;
  readonly formatSpan: (ms: number) => string;
}

export const runsService = ({ kind, alias, hasService }: Unit): boolean =>
  kind === 'election' || alias !== undefined || hasService === true;

export function withEdits(
  row: ServiceRow,
  facts: LifeCycleFacts | undefined,
  nameOf: (node: string) => string,
): ServiceRow {
  const notes = facts?.candidates.flatMap(({ node, isEdited }) =>
    isEdited && !row.on.includes(nameOf(node)) ? noteEditedFiles(row.name, nameOf(node)) : [],
  );
  return { ...row, details: [...row.details, ...(notes ?? [])] };
}

export function withStop(
  { recipes, formatSpan }: Surroundings,
  row: ServiceRow,
  facts: LifeCycleFacts | undefined,
  lock: LockFacts | undefined,
  nameOf: (node: string) => string,
): ServiceRow {
  if (facts?.stop === undefined) return row;
  const { node, stoppedMsAgo } = facts.stop;
  const [place, holder] = [nameOf(node), holderOf(facts, lock)];
  const hasFolder = recipes?.folders?.some(({ name }) => name === facts.name) === true;
  const details = [
    `stopped by its owner ${formatSpan(stoppedMsAgo)} ago, ${hasFolder ? 'with its files ' : ''}on ${place}`,
    ...(holder?.byHand === 'running' ? ['runs by hand, without saves'] : []),
    `to resume, run: ${startCommand(row.name)}`,
    ...row.details,
  ];
  const isStopping = ['holding', 'stopping', 'saving', 'unsaved'].includes(holder?.state ?? '');
  // The row already has that state if every node has disabled the service.
  if (isStopping || ['stopped', 'unknown'].includes(row.state)) return { ...row, details };
  const isPresent =
    (holder?.node === node || row.on.includes(place)) && !['no holder', 'no leader'].includes(row.state);
  if (isPresent && holder?.byHand === 'overdue' && row.level !== 'failure') {
    const { text, remedy } = adviseOnRunByHand(row.name, place);
    return {
      ...row,
      level: 'warning',
      state: 'run by hand',
      details,
      problems: [text, ...row.problems],
      remedy,
    };
  }
  if (OUTLASTS_STOP.includes(row.state)) return { ...row, details };
  const { remedy: _, ...known } = row;
  if (isPresent) return { ...known, level: 'ok', state: 'stopped', details };
  const { text, remedy } = adviseOnAbsentStop(row.name, place, hasFolder);
  return { ...known, level: 'warning', state: 'stopped', details, problems: [text, ...row.problems], remedy };
}

/** Only the nodes know of a rescue, so this needs no majority. */
export function withRescue(
  { nodes, locks, isLeaderless, formatSpan }: Surroundings,
  row: ServiceRow,
): ServiceRow {
  const units = nodes.flatMap(({ id, isDown, units }) =>
    units.flatMap((unit) =>
      unit.kind === row.kind && unit.name === row.name && !isDown ? { ...unit, id } : [],
    ),
  );
  const rescues = units.flatMap(({ id, rescue }) => (rescue ? { id, ...rescue } : []));
  const rescue = rescues.find(({ isRunning }) => isRunning) ?? rescues[0];
  if (rescue === undefined) {
    const able = units.filter(runsService);
    const unit = able.find(({ state }) => state === 'running') ?? able[0];
    // An address that was added by hand has started nothing.
    if (!isLeaderless || unit === undefined || (row.on.length > 0 && row.state !== 'pinned')) return row;
    const { text, remedy } = adviseToRescue(row.name, units.find(({ isPermanent }) => isPermanent) ?? unit);
    return { ...row, problems: [text, ...row.problems], remedy };
  }
  const on = rescues.map(({ id }) => id);
  const age = formatSpan(Math.max(0, Date.now() - (Number(rescue.startedAt) || 0)));
  const isIdle = isLeaderless === true && !rescue.isRunning;
  const { text, remedy } = isIdle
    ? adviseOnIdleRescue(templateOf(row), row.name, rescue.id, age)
    : adviseOnRescue(row.name, on, age, locks !== null && !isLeaderless);
  const problems = [text, ...row.problems];
  if (row.state === 'conflict') return { ...row, problems };
  return {
    ...row,
    level: isIdle || on.length > 1 ? 'failure' : 'warning',
    state: 'rescued',
    on,
    // The sessions from before the outage stay in the queue until they expire, and the new leader cannot name them.
    standbys: row.standbys.filter((place) => place !== UNKNOWN_PLACE),
    problems,
    remedy,
  };
}
