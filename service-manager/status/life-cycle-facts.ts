/** Derives the facts for `status` and the console from the keys in which the candidates record their life cycle. */

import { ELECTIONS_PREFIX, parseValue } from '../../core/client/recipes/layout.ts';
import type { Client, KvEntry } from '../../core/index.ts';
import { BY_HAND, parseStop } from '../records/by-hand.ts';
import { DISK_FAULTS } from '../records/disk-faults.ts';
import { type MemberRecord, parseMembers } from '../records/groups.ts';
import {
  CONDITIONS,
  CRASHES_MAX,
  type CrashFacts,
  type FailureFacts,
  isHeldBack,
  NEWER_COPIES_MAX,
  type NewerRecord,
  parseFailures,
  parseRun,
  RECORDS_PREFIX,
  type RunRecord,
  recordKey,
  STATE_NAMES,
  type StateRecord,
  type UnstartedRecord,
} from '../records/life-cycles.ts';
import { aliasOf } from '../records/names.ts';
import type { CandidateFacts, GroupFacts, LifeCycleFacts, NewerFilesFacts, SetbackFacts } from './facts.ts';

const TEXT_CHARACTERS_MAX = 400;

/** Any client may write to any key. */
const shorten = (text: string): string => text.slice(0, TEXT_CHARACTERS_MAX).toWellFormed();
const textOrNull = (value: unknown): string | null => (typeof value === 'string' ? shorten(value) : null);

function newerFiles(node: string, paths: unknown, tooLarge: unknown, key: string | null): NewerFilesFacts[] {
  const texts = Array.isArray(paths) ? paths.flatMap((path) => textOrNull(path) ?? []) : [];
  return texts.slice(0, NEWER_COPIES_MAX + 1).map((path) => ({
    node: shorten(node),
    path,
    key,
    ...(Array.isArray(tooLarge) && tooLarge.includes(path) && { isTooLarge: true }),
  }));
}

const crashOf = ({ node, cause }: CrashFacts): CrashFacts => ({ node: shorten(node), cause: shorten(cause) });

function historyOf(entries: readonly KvEntry[], isAnnounced: boolean): Partial<LifeCycleFacts> {
  const ofKind = (kind: string): KvEntry[] =>
    entries.filter(({ key }) => key.split('@')[1] === kind).sort((a, b) => a.revision - b.revision);
  const crashes = ofKind('crash')
    .slice(-CRASHES_MAX)
    .flatMap((entry) => parseValue<CrashFacts>(entry, { node: 'string', cause: 'string' }) ?? [])
    .map(crashOf);
  const runs = ofKind('runs').flatMap((entry) => parseRun(entry) ?? []);
  const lastWorked = runs.reduce((last, run) => Math.max(last, run.workedToken, run.passedToken), 0);
  const unstarted = ofKind('unstarted').map(
    (entry) => parseValue<UnstartedRecord>(entry, { token: 'number' })?.token,
  );
  const cannotStart = ({ failedToken }: RunRecord): boolean =>
    failedToken > 0 && unstarted.includes(failedToken);
  const setbacks = runs
    .filter(
      (run) => (run.hasProbe && run.failedToken > run.workedToken) || isHeldBack(run) || cannotStart(run),
    )
    .map(
      (run): SetbackFacts => ({
        ...crashOf(run),
        session: run.session,
        isLatest: run.failedToken > lastWorked,
        isHeldBack: isHeldBack(run),
        ...(cannotStart(run) && { cannotStart: true }),
      }),
    );
  return {
    ...(crashes.length > 0 && { crashes }),
    ...(setbacks.length > 0 && { setbacks }),
    ...(!isAnnounced && runs.some(({ hasProbe }) => hasProbe) && { isUnannounced: true }),
  };
}

function stopOf(name: string, entries: readonly KvEntry[]): Pick<LifeCycleFacts, 'stop'> {
  const stop = parseStop(entries.find(({ key }) => key === recordKey(name, 'stop')) ?? null);
  return stop === null
    ? {}
    : {
        stop: {
          node: shorten(stop.node),
          path: textOrNull(stop.path),
          stoppedMsAgo: Math.max(0, Date.now() - stop.stoppedAt),
        },
      };
}

function factsOf(name: string, entries: readonly KvEntry[], isAnnounced: boolean): LifeCycleFacts {
  const candidates: CandidateFacts[] = [];
  const failures: FailureFacts[] = [];
  const newer: NewerFilesFacts[] = [];
  for (const entry of entries) {
    const [, kind, token] = entry.key.split('@');
    if (kind === 'failures')
      for (const { node, count, exitCode } of parseFailures(entry))
        failures.push({ node: shorten(node), count, exitCode });
    const record = parseValue<NewerRecord & StateRecord>(entry, { node: 'string' });
    if (record === null) continue;
    if (kind === 'newer') newer.push(...newerFiles(record.node, record.paths, record.tooLarge, entry.key));
    if (kind !== 'state') continue;
    newer.push(...newerFiles(record.node, record.newer, record.tooLarge, null));
    const alias = aliasOf(record.alias);
    const state = STATE_NAMES.find((each) => each === record.state);
    const unknownState = state === undefined ? textOrNull(record.state) : null;
    const condition = CONDITIONS.find((each) => each === record.condition);
    const diskFault = DISK_FAULTS.find((each) => each === record.diskFault);
    const byHand = BY_HAND.find((each) => each === record.byHand);
    candidates.push({
      node: shorten(record.node),
      token: Number.parseInt(token ?? '', 10) || 0,
      state: state ?? 'unknown',
      ...(unknownState !== null && { unknownState }),
      reason: textOrNull(record.reason),
      warning: textOrNull(record.programWarning) ?? textOrNull(record.warning),
      ...(typeof record.awaitedNode === 'string' && { awaitedNode: shorten(record.awaitedNode) }),
      ...(alias && { alias }),
      ...(condition && { condition }),
      ...(byHand && { byHand }),
      ...(diskFault && { diskFault }),
      ...(record.cannotProbe === true && { cannotProbe: true }),
      ...(record.isEdited === true && { isEdited: true }),
      ...(record.preparation && !record.preparation.problem && { isPreparing: true }),
    });
  }
  const distinct = new Map(newer.map((files) => [`${files.node}\0${files.path}`, files]));
  return {
    name,
    candidates,
    failures,
    newerFiles: [...distinct.values()],
    ...historyOf(entries, isAnnounced),
    ...stopOf(name, entries),
  };
}

function groupOf(members: readonly MemberRecord[]): GroupFacts {
  const word = members.find((member) => member.with !== undefined)?.with;
  const alias = members.find((member) => member.alias !== undefined)?.alias;
  const nodes = members.map(({ node, isReady }) => ({ node: shorten(node), isReady }));
  return {
    ...(word !== undefined && { with: shorten(word) }),
    ...(alias && { alias }),
    nodes: nodes.sort((a, b) => (a.node < b.node ? -1 : 1)),
  };
}

/** `elections` has the keys below ELECTIONS_PREFIX. */
export async function readLifeCycles(
  client: Client,
  elections: readonly KvEntry[],
): Promise<LifeCycleFacts[]> {
  const { entries } = await client.kv.snapshot(RECORDS_PREFIX);
  // A running node's own report comes last, and so replaces its lasting record.
  const byName = Map.groupBy(
    [...entries, ...elections],
    ({ key }) =>
      /^_bramble\/[^/]+\/([^@]+)@(state@|newer@|crash@|runs@|unstarted@|failures$|stop$)/.exec(key)?.[1],
  );
  const keys = new Set(elections.map(({ key }) => key));
  const groups = Map.groupBy(parseMembers(elections), ({ name }) => shorten(name));
  return [...new Set([...byName.keys(), ...groups.keys()])].flatMap((name) => {
    if (name === undefined) return [];
    const members = groups.get(name);
    const facts = factsOf(name, byName.get(name) ?? [], keys.has(ELECTIONS_PREFIX + name));
    return members === undefined ? facts : { ...facts, group: groupOf(members) };
  });
}
