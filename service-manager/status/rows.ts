/**
 * Derives one row for each thing that the cluster keeps running, for `bramble status` and the console's Services page.
 * The rules report findings, and ranking.ts chooses among them. No IO, so that it also runs in a browser.
 */

import { chainOf, findPrimary } from '../records/groups.ts';
import { lockOf } from '../records/names.ts';
import { editFindings, rescueFindings, rescuingNodes, stopFindings } from './by-hand-findings.ts';
import { type Contest, findContests } from './contest.ts';
import type { Facts } from './facts.ts';
import { type Member, membersOf, withGroupFindings } from './group-findings.ts';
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

function contestRow(contest: Contest, members: readonly Member[]): ServiceRow {
  const { facts, kind, name, alias } = contest;
  const findings = withGroupFindings(
    contest,
    members,
    RULES.flatMap((rule) => rule(contest)),
  );
  const { level, state, ...texts } = judge(findings);
  const primary = contest.group && findPrimary(members, lockOf(contest));
  const group = primary && {
    with: primary.contest.name,
    ...(findings.some(({ code }) => code === 'primary-down' || code === 'awaits-primary') && {
      awaitsPrimary: true as const,
    }),
  };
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
  return { kind, name, ...(alias && { alias }), ...group, level, state, on, standbys, ...texts };
}

/** Whatever needs attention comes first. A group has the place of its worst member, and is in the order of its starts. */
export function serviceRows(facts: Facts): ServiceRow[] {
  const members = membersOf(findContests(facts));
  const chains = new Map(
    members.map(({ name, contest }) => [
      contestRow(contest, members),
      contest.group ? chainOf(members, name) : [name],
    ]),
  );
  const rows = [...chains.keys(), ...recipeRows(facts)];
  const rank = ({ level, kind }: ServiceRow): number =>
    LEVELS.indexOf(level) * KINDS.length + KINDS.indexOf(kind);
  rows.sort((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1));
  const pathOf = (row: ServiceRow): string => chains.get(row)?.toReversed().join(' ') ?? '';
  return [...Map.groupBy(rows, (row) => chains.get(row)?.at(-1) ?? row).values()].flatMap((group) =>
    group.sort((a, b) => (pathOf(a) < pathOf(b) ? -1 : 1)),
  );
}

/** A row's details as phrases, with its standbys. */
export const describeDetails = ({ details, standbys }: ServiceRow): string[] => [
  ...details,
  ...(standbys.length === 0
    ? []
    : [`${standbys.length === 1 ? 'standby' : 'standbys'}: ${listed(standbys)}`]),
];
