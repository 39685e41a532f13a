/**
 * Derives one row for each thing that the cluster keeps running, for `bramble status` and the console's Services page.
 * The rules report findings, and ranking.ts chooses among them. No IO, so that it also runs in a browser.
 */

import { editFindings, rescueFindings, rescuingNodes, stopFindings } from './by-hand-findings.ts';
import { type Contest, findContests } from './contest.ts';
import type { Facts } from './facts.ts';
import { holderFindings } from './holder-findings.ts';
import {
  candidateFindings,
  conditionFindings,
  crashFindings,
  failedStartFindings,
  newerFilesFindings,
  saveAgeFindings,
  saveFindings,
  setbackFindings,
} from './life-cycle-findings.ts';
import { placeOf, UNKNOWN_PLACE } from './places.ts';
import { judge } from './ranking.ts';
import { recipeRows } from './recipe-rows.ts';
import { KINDS, LEVELS, listed, type ServiceRow } from './row.ts';
import { findGaps, setUpFindings } from './set-up-findings.ts';

export type { ServiceRow };

/** Their order is that of a row's texts, and has no effect on its state. */
const RULES = [
  rescueFindings,
  stopFindings,
  failedStartFindings,
  newerFilesFindings,
  candidateFindings,
  saveFindings,
  holderFindings,
  saveAgeFindings,
  setbackFindings,
  crashFindings,
  conditionFindings,
  setUpFindings,
  editFindings,
];

function contestRow(contest: Contest): ServiceRow {
  const { facts, kind, name, alias } = contest;
  const { level, state, ...texts } = judge(RULES.flatMap((rule) => rule(contest)));
  const isRescued = state === 'rescued';
  const unfit = [
    ...(facts.isRollout ? [] : findGaps(contest).map(({ place }) => place)),
    // The sessions from before an outage stay in the queue until they expire, and the new leader cannot name them.
    UNKNOWN_PLACE,
  ];
  const on = isRescued ? rescuingNodes(contest) : contest.on;
  const standbys = contest.standbys
    .map((standby) => placeOf(standby, facts.nodes))
    .filter((place) => !unfit.includes(place));
  return { kind, name, ...(alias && { alias }), level, state, on, standbys, ...texts };
}

/** Whatever needs attention comes first. */
export function serviceRows(facts: Facts): ServiceRow[] {
  const rows = [...findContests(facts).map(contestRow), ...recipeRows(facts)];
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
