/** The rules about who holds an address or an election, and about the nodes that have its unit. No IO. */

import { isInState } from '../records/life-cycles.ts';
import { lockOfAddress } from '../records/names.ts';
import { type Contest, isDormant, isWaiting, runsService, UNIT_PROBLEMS, unitOn } from './contest.ts';
import type { NodeFacts, Unit } from './facts.ts';
import { hasDied, hostOf, nodeOf } from './places.ts';
import { advised, type Code, type Finding, note } from './ranking.ts';
import {
  ADVICE_ON_FORMER_PROCESS,
  adviseOnConflict,
  adviseOnDeadHolder,
  adviseOnNamesake,
  adviseOnPinnedAddress,
  adviseWithoutMajority,
  remedyForBlockedTakeover,
  remedyForFailingCheck,
  remedyForLoneHolder,
  remedyForUnhealthyNode,
  remedyForVacancy,
} from './remedies.ts';
import { listed } from './row.ts';

export function holderFindings(contest: Contest): Finding[] {
  if (!contest.isInUse) return isDormant(contest) ? [{ code: 'disabled' }] : [];
  const { facts, kind, name, value, holder, lock, pinned } = contest;
  const age = holder && lock?.age;
  const notes = [
    ...(age ? [note(`held for ${age.isLowerBound ? 'over ' : ''}${facts.formatSpan(age.ms)}`)] : []),
    ...(value ? [note(`value: ${value}`)] : []),
  ];
  const mac = conflictOf(contest);
  // A pinned address makes the units fail, so their troubles would mislead.
  if (pinned !== undefined)
    return [
      advised(
        mac === undefined ? 'pinned' : 'conflict',
        adviseOnPinnedAddress(name, pinned.id, pinned.device),
      ),
      ...notes,
    ];
  const findings = [...lockFindings(contest), ...notes];
  if (mac !== undefined) return [advised('conflict', adviseOnConflict(name, mac)), ...findings];
  return kind === 'address' ? [...adviseOnAddress(contest, findings), ...findings] : findings;
}

const finds = (contest: Contest, ...codes: Code[]): boolean =>
  holderFindings(contest).some(({ code }) => codes.includes(code));

export const isVacant = (contest: Contest): boolean => finds(contest, 'no-holder', 'no-leader');
export const isPinned = (contest: Contest): boolean => finds(contest, 'pinned');

/** The MAC address of another machine that has the address. */
function conflictOf({ facts, kind, name, units }: Contest): string | undefined {
  if (kind !== 'address') return undefined;
  const election = facts.recipes?.elections.find((each) => each.name === lockOfAddress(name));
  return units.find(({ conflict }) => conflict !== undefined)?.conflict ?? election?.conflict;
}

function describeNodeTrouble(
  { id, isDown }: NodeFacts,
  { state, reason, isRestarting }: Unit,
  hasJoined: boolean,
): string | null {
  if (isDown) return `${id} is down`;
  if (state === 'running' && isRestarting && !hasJoined) return `${id} has a unit that keeps restarting`;
  if (state === 'running' || state === 'unknown') return null;
  return `${id} ${UNIT_PROBLEMS[state]}${reason === null ? '' : `: ${reason}`}`;
}

/** Without a known unit, the owner may have given the address up. */
const mayBeRetired = ({ facts, name, units, on }: Contest): boolean =>
  on.length === 0 &&
  units.length === 0 &&
  !facts.isLeaderless &&
  facts.formerAddresses?.includes(name) === true;

/** Whether the lock belongs to a process from before a power cut, although the unit has since started again. */
function isLeftBehind({ facts: { nodes }, lock, holder, report, units }: Contest): boolean {
  if (holder === null || holder.address !== undefined || units.length === 0) return false;
  const node = nodeOf(holder, nodes);
  if (node !== undefined) return isWaiting(node, lock, nodes);
  return (
    report === undefined && units.every(({ id }) => isWaiting(nodeOf({ client: id }, nodes)!, lock, nodes))
  );
}

function lockFindings(contest: Contest): Finding[] {
  const { kind, lock, holder, report, on, waiters } = contest;
  const { nodes, locks } = contest.facts;
  const findings: Finding[] = [];
  const holderNode = holder === null ? undefined : nodeOf(holder, nodes);
  const holderUnit = unitOn(holderNode, contest);
  const isDead = holder !== null && hasDied(holder, holderNode);
  if (isDead) findings.push(advised('dead-holder', adviseOnDeadHolder(listed(on), waiters.length > 0)));
  const isStale = !isDead && isLeftBehind(contest);
  if (isStale) findings.push(advised('dead-holder', ADVICE_ON_FORMER_PROCESS));
  for (const node of nodes) {
    const unit = unitOn(node, contest);
    if (unit === undefined || (isDead && node === holderNode)) continue;
    const problem = describeNodeTrouble(
      node,
      unit,
      node === holderNode ||
        isWaiting(node, lock, nodes) ||
        waiters.some((waiter) => nodeOf(waiter, nodes) === node),
    );
    if (problem !== null) findings.push({ code: 'node-trouble', problem });
  }
  // The address is removed before the final save.
  const isSaving = isInState(report, 'saving', 'unsaved');
  const isWithoutAddress =
    kind === 'address' && !isSaving && holderUnit?.hasAddress === false && holderUnit.state !== 'unknown';
  if (isWithoutAddress)
    findings.push({ code: 'note', problem: `${on[0]} has the lock, but not the address` });
  const add = (code: Code): Finding[] => [...findings, { code }];
  if (locks === null) return add('unknown');
  if (on.length === 0 || isWithoutAddress || isDead || isStale) {
    if (kind === 'election') return add('no-leader');
    return add(mayBeRetired(contest) ? 'former-address' : 'no-holder');
  }
  if (kind === 'address' && holderUnit?.state === 'unhealthy') return add('last-resort');
  // Without units, nothing says that an election should have a second candidate.
  const needsStandby = kind === 'address' || nodes.some((node) => unitOn(node, contest));
  return needsStandby && waiters.length === 0 ? add('no-standby') : findings;
}

/** The next step for an address of which `lockFindings` has found this. */
function adviseOnAddress({ facts, name, lock, units, on }: Contest, findings: readonly Finding[]): Finding[] {
  const { nodes, isLeaderless } = facts;
  const has = (wanted: Code): boolean => findings.some(({ code }) => code === wanted);
  const advise = (remedy: string): Finding[] => [{ code: 'address-advice', remedy }];
  const { id, device } =
    units.find((unit) => unit.device && unit.state !== 'unhealthy') ??
    units.find((unit) => unit.device) ??
    {};
  // `rescueFindings` advises on the others.
  if (isLeaderless && on.length === 0 && !units.some((unit) => runsService(unit) || unit.rescue))
    return [advised('address-advice', adviseWithoutMajority(name, id, device))];
  if (has('unknown')) return [];
  if (has('last-resort')) return advise(remedyForFailingCheck(name));
  if (has('former-address')) return advise(remedyForVacancy(name, true));
  const unhealthy = units.filter(({ state }) => state === 'unhealthy');
  if (!has('no-holder')) {
    if (unhealthy[0] !== undefined) return advise(remedyForUnhealthyNode(name, unhealthy[0].id));
    // A node that is down may have the unit too.
    const isAlone = units.length === 1 && nodes.length > 1 && !nodes.some(({ isDown }) => isDown);
    return has('no-standby') && isAlone ? advise(remedyForLoneHolder(name, units[0]?.id ?? '')) : [];
  }
  if (units.length > 0 && unhealthy.length === units.length) return advise(remedyForFailingCheck(name));
  if (has('dead-holder')) return [];
  const { client, address } = lock?.holder ?? {};
  const namesake = nodes.find((node) => node.id === client);
  if (namesake && address && !nodes.some((node) => hostOf(node.address) === hostOf(address)))
    return [advised('address-advice', adviseOnNamesake(name, namesake.id, hostOf(address)))];
  return advise(on.length > 0 ? remedyForBlockedTakeover(name, device) : remedyForVacancy(name, false));
}
