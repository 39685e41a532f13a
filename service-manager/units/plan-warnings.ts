/**
 * The warnings of a plan. A standby runs no command and prefers nobody, so its unit would start without an error, and
 * most of these mistakes would show only at a takeover. No IO.
 */

import { hostOf } from '../../host/installation/addresses.ts';
import type { AgentView } from '../../host/installation/agent-view.ts';
import { parseEnvironmentFile, splitCommandLine } from '../../host/installation/environment-file.ts';
import { shellWord } from '../../host/parsing/paths.ts';
import { decide } from '../folder/decision.ts';
import { STATE_FOLDER } from '../folder/exclusions.ts';
import { predictLastingCopy } from '../folder/lasting-copy.ts';
import { type PreferredNode, shortName } from '../life-cycle/preference.ts';
import { remedyForMissingFolder } from '../records/missing-folder.ts';
import { aliasOf } from '../records/names.ts';
import { type Description, formatFlags, unitName, valuesOf } from './description.ts';
import { fieldOf, INVENTORY_LISTS } from './entry.ts';
import type { Facts } from './plan-facts.ts';
import { isIdle, SETTING_NAMES, type SettingName, selectValues, type Values } from './settings.ts';
import { hasRoomForGrace } from './times.ts';

export interface Change {
  readonly present: Description | null;
  readonly wanted: Description;
  readonly facts: Facts;
}

/** What the `ProtectHome=` of an address's unit hides. */
const HIDDEN = /^\/(home|root)(?=\/|$)/;

export const warnOfStop = ({ id, origin, isDeclared }: Facts): string[] =>
  isDeclared && origin !== 'inventory'
    ? [`site.yml enables it again, unless you remove it from ${INVENTORY_LISTS[id.template]}.`]
    : [];

export function warnOfChange(change: Change): string[] {
  const { wanted, facts } = change;
  const { template, settings, folder } = wanted;
  const outsideFolder = splitCommandLine(settings.command ?? '').filter(
    (word) => folder === null || !word.startsWith(folder.path),
  );
  return [
    ...droppedSettings(change),
    ...replacedJob(change),
    ...missingFolder(change),
    ...doubtfulFolder(change),
    ...unsavedExclusions(change),
    ...endangeredFiles(change),
    ...overriddenSettings(change),
    ...unreachedVariables(wanted),
    ...checkOfOwnJob(wanted),
    ...unclosedQuotes(facts),
    ...(template === 'vip' ? hiddenPaths(outsideFolder, unitName(wanted)) : []),
    ...(facts.preference === null ? [] : unknownPreference(facts.preference.node, facts.preference.members)),
    ...facts.findings,
    ...(facts.origin === 'set' && facts.isDeclared
      ? [`site.yml applies the entry again, so also make this change in ${INVENTORY_LISTS[template]}.`]
      : []),
  ];
}

function droppedSettings({ present, wanted, facts }: Change): string[] {
  if (present === null) return [];
  const before = valuesOf(present);
  const after = valuesOf(wanted);
  const meantToStay = selectValues(before, (name) => !facts.named.includes(name));
  const restored = { ...meantToStay, ...after };
  const dropped = SETTING_NAMES.filter(
    (name) => name in meantToStay && !(name in after) && !isIdle(name, restored),
  );
  if (dropped.length === 0) return [];
  const job = dropped.find((name) => name === 'unit' || name === 'container');
  const effect = job === undefined ? '' : `, so ${before[job]} no longer runs on this node`;
  if (facts.origin === 'inventory')
    return [`${unitName(wanted)} loses ${dropped.map(fieldOf).join(', ')}, which its entry omits${effect}.`];
  const flags = dropped.map((name) => (name === 'command' ? 'CMD' : `--${name}`)).join(', ');
  const words = [
    'sudo',
    'bramble',
    wanted.template,
    'set',
    wanted.name,
    ...restoringFlags(before, after, dropped),
  ];
  return [
    `this command drops ${flags} from ${unitName(wanted)}${effect}. To restore that, run: ${words.map(shellWord).join(' ')}`,
  ];
}

/** They also revert a new setting beside which the dropped ones would be refused. */
function restoringFlags(before: Values, after: Values, dropped: readonly SettingName[]): string[] {
  const reverted = [...dropped];
  if (dropped.includes('unit')) reverted.push('stop-signal');
  if (!hasRoomForGrace({ ...before, ...after })) reverted.push('ttl', 'grace');
  const unset = reverted.filter((name) => name in after && !(name in before));
  return [
    ...(unset.length === 0 ? [] : ['--unset', unset.join()]),
    ...formatFlags(selectValues(before, (name) => reverted.includes(name))),
  ];
}

/** A job that gives way to one of another kind is a dropped setting. */
function replacedJob({ present, wanted }: Change): string[] {
  return (['unit', 'container'] as const).flatMap((job) => {
    const [from, to] = [present?.[job], wanted[job]].map((name) => aliasOf(name) ?? name);
    if (!from || !to || from === to) return [];
    return [`${unitName(wanted)} gets the ${job} ${to} instead, so ${from} no longer runs on this node.`];
  });
}

function missingFolder({ wanted, facts: { hasSave, override } }: Change): string[] {
  if (hasSave === false || (override?.description ?? wanted).folder !== null) return [];
  const { name } = wanted;
  if (hasSave === null)
    return [
      `the cluster did not respond, so it is unknown whether ${name} has a save. If it has one, this node will not start it without --folder, and bramble status will say so.`,
    ];
  return [
    `this node will not start ${name} without --folder, because the service has a save; ${remedyForMissingFolder(name)}`,
  ];
}

/** bramble cannot tell where a service writes, and saves a mistyped folder without an error. */
function doubtfulFolder({ present, wanted, facts }: Change): string[] {
  const from = present?.folder?.path;
  const to = wanted.folder?.path;
  if (to === undefined) return [];
  const job = wanted.unit ?? wanted.container ?? `the command of ${wanted.name}`;
  const advice = `Check the spelling: ${job} itself must keep its data in ${to}, and bramble does not configure that.`;
  if (from !== undefined && from !== to) return [`${from} is no longer saved. ${advice}`];
  // A new standby gets its files from the save.
  return facts.runsWithoutFolder && (facts.isFirst || !facts.folder?.situation.head)
    ? [`${to} is created empty, although ${job} already runs. ${advice}`]
    : [];
}

/** The holder's final save still has the former patterns, so the next holder would lack those files. */
function unsavedExclusions({ present, wanted: { name, folder } }: Change): string[] {
  if (folder === null || present?.folder?.path !== folder.path) return [];
  const removed = present.folder.patterns.filter((pattern) => !folder.patterns.includes(pattern));
  if (removed.length === 0) return [];
  const service = shellWord(name);
  return [
    `the files that match ${removed.map(shellWord).join(', ')} are not saved until the holder has this change, and its restart moves the service without them. To keep them, change the holder between bramble failover stop ${service} and bramble failover start ${service}.`,
  ];
}

/** Null unless the folder has files that lose to the save. */
export function describeLosingFiles({ present, wanted: { name, folder }, facts }: Change): string | null {
  if (folder === null || facts.folder === null) return null;
  const { isSaveKnown, situation } = facts.folder;
  // After a rename, a former holder's files are merely outdated.
  if (situation.isEmpty || (present === null && situation.marker !== null)) return null;
  const copy = predictLastingCopy(facts.folder);
  if (copy === null)
    return isSaveKnown
      ? null
      : `the cluster did not respond, so it is unknown whether the files in ${folder.path} lose to the save. If they do, find them with: sudo bramble folder history ${shellWord(name)}`;
  const save = isSaveKnown ? '' : ', if it has one (the cluster did not respond)';
  const command = `sudo bramble folder restore ${shellWord(name)} ${shellWord(`${folder.path}/${STATE_FOLDER}/${copy}`)}`;
  return `${folder.path} has files of its own, which lose to the save of ${name}${save}, and are set aside when this node takes over. If they are the right files, give every node this folder, and then run on this node: ${command}`;
}

function endangeredFiles({ present, wanted, facts }: Change): string[] {
  if (wanted.folder === null || facts.folder === null) return [];
  const { path } = wanted.folder;
  const decision = decide(facts.folder.situation);
  if (decision.type === 'refuse')
    return [
      `${path} follows ${JSON.stringify(decision.owner)}, so this node cannot run ${wanted.name} with it.`,
    ];
  const isNewPath = present?.folder?.path !== path;
  const mustWait = decision.type === 'wait' && facts.folder.isSaveKnown;
  // A play knows whether another node has the first files.
  if (mustWait && isNewPath && facts.state === 'running' && facts.origin !== 'inventory')
    return [
      `nothing is saved, so this node cannot run ${wanted.name} until you pass --first on the node with the right files.`,
    ];
  // The files of a new standby, such as those of a package, are meant to lose.
  const isSurprise = isNewPath ? present !== null || facts.isFirst : facts.isFirst && facts.origin === 'set';
  const warning = isSurprise ? describeLosingFiles({ present, wanted, facts }) : null;
  return warning === null ? [] : [warning];
}

function overriddenSettings({ present, wanted, facts: { override, named } }: Change): string[] {
  if (override === null) return [];
  const before = present === null ? {} : valuesOf(present);
  const after = valuesOf(wanted);
  const effective = valuesOf(override.description);
  const ignored = SETTING_NAMES.filter(
    (name) => (named.includes(name) || after[name] !== before[name]) && after[name] !== effective[name],
  );
  if (ignored.length === 0) return [];
  return [`the ExecStart= in ${override.path} takes precedence, so change ${ignored.join(', ')} there.`];
}

function unreachedVariables({ name, environment, settings, unit, container }: Description): string[] {
  const isForBramble = (variable: string): boolean =>
    /^(BRAMBLE_|DOCKER_HOST$)/.test(variable) ||
    new RegExp(`\\$\\{?${variable}\\b`).test(`${settings.check} ${settings.probe}`);
  const variables = Object.keys(environment).filter((variable) => !isForBramble(variable));
  if (variables.length === 0 || (unit ?? container) === null) return [];
  const [job, remedy] =
    unit === null
      ? [`container ${container}`, 'when you create the container.']
      : [`adopted unit ${unit}`, `with: sudo systemctl edit ${unit}`];
  return [
    `the environment of ${name} does not reach the ${job}, but only bramble and the check. Set ${variables.join(', ')} ${remedy}`,
  ];
}

function checkOfOwnJob({ template, name, settings, unit, container }: Description): string[] {
  const { check = '' } = settings;
  const words = splitCommandLine(check);
  const job = unit ?? container;
  if (job === null || words.includes('||')) return [];
  const asksForProcess =
    words.some((word) => aliasOf(word) === (aliasOf(job) ?? job)) &&
    words.some((word) => /^(is-active|status|pidof|pgrep|exec)$/.test(word));
  const ownHosts = ['localhost', '127.0.0.1', ...(template === 'vip' ? [name] : [])];
  // An owner who has also set a probe knows the difference, and may check another service on this node.
  const asksThisNode =
    settings.probe === undefined && check.split(/[^\w.]+/).some((host) => ownHosts.includes(host));
  if (!asksForProcess && !asksThisNode) return [];
  return [
    `the check of ${name} seems to need ${job} running, but a node starts ${job} only after its check has passed. To test the running service, use --probe instead, or probe in an inventory.`,
  ];
}

const unclosedQuotes = ({ id, file }: Facts): string[] =>
  parseEnvironmentFile(file.text)
    .filter(({ hasOpenQuote }) => hasOpenQuote)
    .map(
      ({ line }) =>
        `line ${line} of ${file.path} has an unclosed quote, so systemd ignores the lines after it. Close the quote, and restart ${unitName(id)}.`,
    );

/** These are only warnings, because a drop-in can open the sandbox. */
export function hiddenPaths(command: readonly string[], unit: string): string[] {
  return command
    .filter((word) => HIDDEN.test(word))
    .map(
      (word) =>
        `the unit’s sandbox hides ${HIDDEN.exec(word)?.[0]}, so the command cannot use ${word}. Move it to /usr/local or /srv, or open the sandbox with: sudo systemctl edit ${unit}`,
    );
}

/** This is only a warning, because the cluster does not know its members' host names, and a node may join later. */
export function unknownPreference({ name, isThisNode }: PreferredNode, nodes: AgentView['nodes']): string[] {
  const isMember = nodes.some(({ id, address }) => id === shortName(name) || hostOf(address) === name);
  if (isThisNode || isMember || nodes.length === 0) return [];
  const members = nodes.map(({ id }) => id).join(', ');
  return [
    `--prefer ${name} names none of the members (${members}). It has no effect unless a machine has that host name, address or client name.`,
  ];
}
