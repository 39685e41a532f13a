/**
 * The keys in which the candidates of `elect` and `vip` record their life cycle, which are a stored format
 * (docs/internals/recipes.md), and the facts that `status` and the console derive from them.
 */

import { ELECTIONS_PREFIX, hasShape, INTERNAL_PREFIX, parseValue } from '../../core/client/recipes/layout.ts';
import type { Client, KvEntry } from '../../core/index.ts';
import { BY_HAND, parseStop } from './by-hand.ts';
import {
  type CandidateFacts,
  CONDITIONS,
  type CrashFacts,
  DISK_FAULTS,
  type FailureFacts,
  type LifeCycleFacts,
  type NewerFilesFacts,
  type SetbackFacts,
} from './facts.ts';
import { aliasOf } from './names.ts';

const RECORDS_PREFIX = `${INTERNAL_PREFIX}life-cycles/`;
const TEXT_CHARACTERS_MAX = 400;
/** A node reports its further copies once the owner has removed these. */
export const NEWER_COPIES_MAX = 4;
/** A further crash replaces the oldest. */
export const CRASHES_MAX = 16;
/** --prefer waits once the service has failed after this many returns in a row. */
export const FAILED_RETURNS_MIN = 2;

export const recordKey = (
  lock: string,
  kind:
    | 'holder'
    | 'running'
    | 'failures'
    | 'successor'
    | 'stop'
    | 'rescues'
    | `${'newer' | 'abandoned' | 'crash' | 'runs'}@${string}`,
): string => `${RECORDS_PREFIX}${lock}@${kind}`;

/** Like the key of `reportKey`, it is accepted on a full disk, and skipped by the readers of elections. */
export const stateKey = (lock: string, token: number): string => `${ELECTIONS_PREFIX}${lock}@state@${token}`;

/** How far a standby has downloaded the folder for a planned move. */
export interface PreparationRecord {
  /** That of the command's request; absent for --prefer. */
  readonly id?: number | undefined;
  /** It is 100 only when the standby is ready. */
  readonly percent: number;
  /** Why the download has failed. */
  readonly problem?: string;
}

export interface StateRecord extends Omit<CandidateFacts, 'token' | 'isPreparing'> {
  readonly preparation?: PreparationRecord | undefined;
  /** As `paths` in a NewerRecord. */
  readonly newer: readonly string[];
  /** Unlike `warning`, which is about the holder's saves, a standby may have it too. */
  readonly programWarning?: string | undefined;
  /** Whether --prefer names this node. */
  readonly isPreferred?: boolean | undefined;
}

export interface NewerRecord {
  readonly node: string;
  readonly paths: readonly string[];
  /** The term whose files are ahead of the last save, although a failed disk has kept its marker from saying so. */
  readonly unmarkedToken?: number | undefined;
}

/** How the service last fared on a node. Fencing tokens order the events, and are 0 for one that has not occurred. */
export interface RunRecord extends CrashFacts {
  /** The session in which the node last held the lock or waited for it. */
  readonly session: number;
  /** Other settings begin a new record, which keeps only `passedToken`. */
  readonly settingsId: string;
  readonly hasProbe: boolean;
  readonly isPreferred: boolean;
  /** The last terms in which the service started successfully, and in which a probe passed. */
  readonly workedToken: number;
  readonly passedToken: number;
  /** The term that failed for `cause`, unless the service has started here since. */
  readonly failedToken: number;
  /** How often in a row it has failed after --prefer had returned it here. */
  readonly failedReturns: number;
}

export const parseRun = (entry: KvEntry): RunRecord | null =>
  parseValue<RunRecord>(entry, {
    node: 'string',
    cause: 'string',
    session: 'number',
    isPreferred: 'boolean',
    workedToken: 'number',
    passedToken: 'number',
    failedToken: 'number',
    failedReturns: 'number',
  });

export const isHeldBack = ({ isPreferred, failedToken, failedReturns }: RunRecord): boolean =>
  isPreferred && failedToken > 0 && failedReturns >= FAILED_RETURNS_MIN;

export interface Failure extends FailureFacts {
  readonly settingsId: string;
  /** How long the service ran before its last failure. */
  readonly ranMs: number;
}

/** The latest failure is the last. */
export function parseFailures(entry: KvEntry | null): Failure[] {
  const shape = { node: 'string', count: 'number', exitCode: 'number', ranMs: 'number' } as const;
  const list = entry && parseValue<unknown>(entry, {});
  return Array.isArray(list) ? list.filter((failure) => hasShape(failure, shape)) : [];
}

/** Any client may write to any key. */
const shorten = (text: string): string => text.slice(0, TEXT_CHARACTERS_MAX).toWellFormed();
const textOrNull = (value: unknown): string | null => (typeof value === 'string' ? shorten(value) : null);

function newerFiles(node: string, paths: unknown, key: string | null): NewerFilesFacts[] {
  const texts = Array.isArray(paths) ? paths.flatMap((path) => textOrNull(path) ?? []) : [];
  return texts.slice(0, NEWER_COPIES_MAX + 1).map((path) => ({ node: shorten(node), path, key }));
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
  const setbacks = runs
    .filter((run) => (run.hasProbe && run.failedToken > run.workedToken) || isHeldBack(run))
    .map(
      (run): SetbackFacts => ({
        ...crashOf(run),
        session: run.session,
        isLatest: run.failedToken > lastWorked,
        isHeldBack: isHeldBack(run),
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
    : { stop: { node: shorten(stop.node), stoppedMsAgo: Math.max(0, Date.now() - stop.stoppedAt) } };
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
    if (kind === 'newer') newer.push(...newerFiles(record.node, record.paths, entry.key));
    if (kind !== 'state') continue;
    newer.push(...newerFiles(record.node, record.newer, null));
    const alias = aliasOf(record.alias);
    const condition = CONDITIONS.find((each) => each === record.condition);
    const diskFault = DISK_FAULTS.find((each) => each === record.diskFault);
    const byHand = BY_HAND.find((each) => each === record.byHand);
    candidates.push({
      node: shorten(record.node),
      token: Number.parseInt(token ?? '', 10) || 0,
      state: textOrNull(record.state) ?? 'unknown',
      reason: textOrNull(record.reason),
      warning: textOrNull(record.programWarning) ?? textOrNull(record.warning),
      ...(alias && { alias }),
      ...(condition && { condition }),
      ...(byHand && { byHand }),
      ...(diskFault && { diskFault }),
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

/** `elections` has the keys below ELECTIONS_PREFIX. */
export async function readLifeCycles(
  client: Client,
  elections: readonly KvEntry[],
): Promise<LifeCycleFacts[]> {
  const { entries } = await client.kv.snapshot(RECORDS_PREFIX);
  // A running node's own report comes last, and so replaces its lasting record.
  const byName = Map.groupBy(
    [...entries, ...elections],
    ({ key }) => /^_bramble\/[^/]+\/([^@]+)@(state@|newer@|crash@|runs@|failures$|stop$)/.exec(key)?.[1],
  );
  const keys = new Set(elections.map(({ key }) => key));
  return [...byName].flatMap(([name, own]) =>
    name === undefined ? [] : factsOf(name, own, keys.has(ELECTIONS_PREFIX + name)),
  );
}
