/**
 * Plans a change to an address, a service or a worker on one node: which settings change, what starts, restarts or
 * stops, whose files win, and what the owner should know first. No IO.
 */

import { type Decision, decide } from '../folder/decision.ts';
import { aliasOf } from '../records/names.ts';
import { type Description, type UnitId, unitName, valuesOf } from './description.ts';
import type { Facts } from './plan-facts.ts';
import { type Change, describeLosingFiles, warnOfChange, warnOfStop } from './plan-warnings.ts';
import { SETTING_NAMES, TRAITS } from './settings.ts';
import { survivedOutageMs } from './times.ts';

export interface SettingChange {
  /** A setting's name, or `environment.` and the name of a variable. */
  readonly setting: string;
  readonly from: string | null;
  readonly to: string | null;
}

/**
 * Whose files win when this node next takes the service over. `first`: nothing is saved, and its files are declared the
 * first. `none`: nothing is saved, so it waits. `other-lock`: the folder follows another service. `unknown`: the cluster
 * or the folder could not be read.
 */
export type Winner = 'first' | 'none' | 'own' | 'save' | 'other-lock' | 'unknown';

export interface Plan extends UnitId {
  readonly unit: string;
  readonly action: 'start' | 'restart' | 'stop' | 'none';
  /** The values may contain passwords. */
  readonly changes: readonly SettingChange[];
  /** Null without a folder. */
  readonly files: Winner | null;
  /** Present if the node would not start the service, because that has a save and the unit has no folder. */
  readonly lacksFolder?: true;
  /** The plan as sentences; empty if nothing changes. Those for an inventory omit values that may have passwords. */
  readonly lines: readonly string[];
  readonly warnings: readonly string[];
}

const WINNERS: Readonly<Record<Decision['type'], Winner>> = {
  first: 'first',
  wait: 'none',
  keep: 'own',
  restore: 'save',
  refuse: 'other-lock',
};

/** `present` is null if the node lacks the unit, and `wanted` is null to disable it. */
export function planChange(present: Description | null, wanted: Description | null, facts: Facts): Plan {
  const { template, name } = facts.id;
  const unit = unitName(facts.id);
  const changes = wanted === null ? [] : compare(present, wanted);
  const action = chooseAction(wanted, changes, facts);
  const situation = facts.folder?.situation;
  const winner = situation && facts.folder?.isSaveKnown ? WINNERS[decide(situation).type] : 'unknown';
  const files = wanted?.folder ? winner : null;
  const warnings = wanted === null ? warnOfStop(facts) : warnOfChange({ present, wanted, facts });
  const heading = {
    start: `Start ${unit}.`,
    restart: `Restart ${unit}.`,
    stop: `Stop and disable ${unit}.`,
    none: changes.length > 0 ? `Change ${unit}, which stays stopped.` : null,
  }[action];
  const isFolderNews = files === 'first' || wanted?.folder?.path !== present?.folder?.path;
  const lines = [
    heading,
    ...changes.map((change) => describeChange(change, facts)),
    describeOutage(present, wanted),
    ...(heading === null && !facts.hasOtherChange ? [] : describeJobs(present, wanted)),
    wanted !== null && files !== null && isFolderNews
      ? describeFiles({ present, wanted, facts }, files)
      : null,
  ].filter((line): line is string => line !== null && !warnings.includes(line));
  return {
    unit,
    template,
    name,
    action,
    changes,
    files,
    lines,
    warnings,
    ...(facts.hasSave && { lacksFolder: true }),
  };
}

function chooseAction(
  wanted: Description | null,
  changes: readonly SettingChange[],
  { origin, state, isEnabled, hasOtherChange }: Facts,
): Plan['action'] {
  if (wanted === null) return state === 'running' || isEnabled || origin === 'inventory' ? 'stop' : 'none';
  if (state === 'running') return changes.length > 0 || hasOtherChange ? 'restart' : 'none';
  // `set` leaves a unit that its owner has stopped, but may be the repair of one that has refused its settings.
  return origin !== 'set' || (state === 'failed' && isEnabled) ? 'start' : 'none';
}

function compare(present: Description | null, wanted: Description): SettingChange[] {
  const flatten = (description: Description): Record<string, string> => ({
    ...valuesOf(description),
    ...Object.fromEntries(
      Object.entries(description.environment).map(([name, value]) => [`environment.${name}`, value]),
    ),
  });
  const before = present === null ? {} : flatten(present);
  const after = flatten(wanted);
  return Object.keys({ ...before, ...after })
    .map((setting) => ({ setting, from: before[setting] ?? null, to: after[setting] ?? null }))
    .filter(({ from, to }) => from !== to);
}

function describeChange({ setting, from, to }: SettingChange, { origin }: Facts): string {
  if (to === null) return `Unset ${setting}.`;
  const name = SETTING_NAMES.find((each) => each === setting);
  if (name === undefined || TRAITS[name].isSwitch || (origin === 'inventory' && TRAITS[name].mayHavePassword))
    return `${from === null ? 'Set' : 'Change'} ${setting}.`;
  const show = (value: string): string => (/^[\w/@.,:-]+$/.test(value) ? value : JSON.stringify(value));
  return from === null
    ? `Set ${setting} to ${show(to)}.`
    : `Change ${setting} from ${show(from)} to ${show(to)}.`;
}

/** Null unless that time is new. */
function describeOutage(present: Description | null, wanted: Description | null): string | null {
  const [before, after = null] = [present, wanted].map((each) => each && survivedOutageMs(each));
  if (after === null || after === before) return null;
  return `The service survives an outage of the cluster or the network of up to ${after / 1_000} s.`;
}

function describeJobs(present: Description | null, wanted: Description | null): string[] {
  return (['unit', 'container'] as const).flatMap((job) => {
    const [from, to] = [present, wanted].map((each) => aliasOf(each?.[job] ?? ''));
    if (from === to) return [];
    return [
      ...(from ? [`The ${job} ${from} stops on this node, and stays off at boot.`] : []),
      ...(to ? [`The ${job} ${to} then runs only while this node holds the lock.`] : []),
    ];
  });
}

function describeFiles(change: Change, files: Winner): string | null {
  const { wanted } = change;
  const path = wanted.folder?.path;
  return {
    first: `The files in ${path} on this node are the first of ${wanted.name}.`,
    none: `Nothing is saved, so this node waits for the first files of ${wanted.name}.`,
    own: `The files in ${path} stay, because they continue the last save.`,
    save: describeLosingFiles(change) ?? `${path} gets the last save when this node takes over.`,
    'other-lock': null,
    unknown: `It is unknown whose files win, because the cluster or ${path} could not be read.`,
  }[files];
}
