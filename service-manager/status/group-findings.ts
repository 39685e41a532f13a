/** The rule about a dependent, which runs only where its primary does. No IO. */

import { chainOf, findPrimary, type GroupedService } from '../records/groups.ts';
import { lockOf } from '../records/names.ts';
import { type Contest, nameOf } from './contest.ts';
import { isVacant } from './holder-findings.ts';
import { type Finding, note } from './ranking.ts';
import { remedyForAbsentDependent, remedyForBrokenGroup } from './remedies.ts';

export type Member = GroupedService & { readonly contest: Contest };

export const membersOf = (contests: readonly Contest[]): Member[] =>
  contests.map((contest) => ({
    name: lockOf(contest),
    alias: contest.alias,
    with: contest.group?.with,
    contest,
  }));

const labelOf = ({ alias, contest }: Member): string => alias ?? contest.name;

const isUp = ({ contest }: Member): boolean =>
  (contest.facts.recipes === null || contest.report?.state === 'holding') && !isVacant(contest);

/** `findings` are those of the other rules. That a dependent runs nowhere is not its failure while its primary is down. */
export function withGroupFindings(
  contest: Contest,
  members: readonly Member[],
  findings: readonly Finding[],
): readonly Finding[] {
  const word = contest.group?.with;
  if (word === undefined) return findings;
  const [, ...above] = chainOf(members, lockOf(contest)).map(
    (lock) => members.find(({ name }) => name === lock) as Member,
  );
  const primary = findPrimary(members, lockOf(contest));
  const others = findings.filter(({ code }) => !['no-holder', 'no-leader', 'address-advice'].includes(code));
  const broken = (problem: string): Finding[] =>
    isVacant(contest)
      ? [...others, { code: 'broken-group', problem, remedy: remedyForBrokenGroup(contest) }]
      : [...findings];
  // Without the keys, only the services with units are known.
  if (primary === undefined && contest.facts.recipes === null) return findings;
  if (primary === undefined) return broken(`it waits for ${word}, but no node has a service of that name`);
  const label = labelOf(primary);
  if (chainOf(members, primary.name).includes(lockOf(contest)))
    return broken(`it waits for ${label}, which in turn waits for it`);
  const [place] = primary.contest.on;
  if (!isVacant(contest)) {
    const isApart = isUp(primary) && contest.report?.state === 'holding' && contest.on[0] !== place;
    const problem = `it runs apart from ${label}, because ${contest.on[0]} lacks its --with, or has an older release`;
    return [note(`with ${label}`), ...findings, ...(isApart ? [{ code: 'apart', problem } as const] : [])];
  }
  if (isUp(primary)) return [note(`with ${label}`), ...findings, ...explainAbsence(contest, primary)];
  const cause = (above.findLast((member) => !isUp(member)) ?? primary).contest;
  const isDown = isVacant(cause) && cause.lifeCycle?.stop === undefined;
  return [{ code: isDown ? 'primary-down' : 'awaits-primary', detail: `waits for ${label}` }, ...others];
}

/** Why a dependent does not run beside its primary, unless its own node says that. */
function explainAbsence(contest: Contest, primary: Member): Finding[] {
  const { report, on } = primary.contest;
  if (report === undefined) return [];
  const isOn = ({ group }: Contest): boolean =>
    group?.nodes.some(({ node }) => node === report.node) === true;
  const place = on[0] ?? nameOf(contest, report.node);
  const where = `${labelOf(primary)} runs on ${place}`;
  if (!isOn(contest))
    return [
      {
        code: 'absent-dependent',
        problem: `${where}, where it does not stand by`,
        remedy: remedyForAbsentDependent(contest, place),
      },
    ];
  return isOn(primary.contest)
    ? []
    : [{ code: 'note', problem: `${where}, which may have an older release` }];
}
