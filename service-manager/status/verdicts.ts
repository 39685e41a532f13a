/**
 * The rows of rows.ts without their texts, which anyone may read in an agent's metrics and its console. No process has
 * all the facts: only the gateway may read keys, and only the agent knows the units. No IO.
 */

import { lockOf, type ServiceId } from '../records/names.ts';
import type { SetUpFacts } from '../records/parts.ts';
import { withoutDisabledNodes } from './contest.ts';
import { type Facts, type LifeCycleFacts, type LockFacts, NO_RECIPES, type RecipeFacts } from './facts.ts';
import { nodeOf, UNKNOWN_PLACE } from './places.ts';
import { LEVELS } from './row.ts';
import { type ServiceRow, serviceRows } from './rows.ts';
import { withFailedWorkers } from './worker-rows.ts';

/** Bounds the series that an agent exports. Whatever needs attention comes first. */
export const VERDICTS_MAX = 100;

export interface Verdict
  extends Pick<ServiceRow, 'kind' | 'name' | 'alias' | 'level' | 'state' | 'awaitsPrimary'> {
  /** For an address or an election, the member that holds it, `other`, `unknown` or `nobody`. */
  readonly holder?: string;
  /** Its crashes in the last hour, and the nodes on which its folder's disk fails. A worse state would hide both. */
  readonly crashes?: number;
  readonly failingDisks?: readonly string[];
  readonly stoppedMsAgo?: number;
}

/** What the gateway passes to its node's agent. It has no value, path or error message. */
export interface PublicFacts {
  /** Those that depend on no unit. */
  readonly verdicts: readonly Verdict[];
  readonly elections: readonly { readonly name: string; readonly hasConflict: boolean }[];
  readonly unsavedFolders: readonly string[];
  readonly lifeCycles: readonly LifeCycleFacts[];
  readonly setUps: readonly SetUpFacts[];
}

const verdictOf = ({ kind, name, alias, level, state, awaitsPrimary }: ServiceRow): Verdict => ({
  kind,
  name,
  ...(alias && { alias }),
  level,
  state,
  ...(awaitsPrimary && { awaitsPrimary }),
});
export const rowOf = (verdict: Verdict): ServiceRow => ({
  ...verdict,
  on: [],
  standbys: [],
  details: [],
  problems: [],
});
const isContest = ({ kind }: ServiceRow): boolean => kind === 'address' || kind === 'election';

export function publicFacts(recipes: RecipeFacts, locks: readonly LockFacts[]): PublicFacts {
  const { elections, folders, lifeCycles, setUps } = recipes;
  const rows = serviceRows({ nodes: [], locks, recipes, formatSpan: String });
  return {
    verdicts: rows.flatMap((row) => (isContest(row) ? [] : verdictOf(row))).slice(0, VERDICTS_MAX),
    elections: elections.map(({ name, conflict }) => ({ name, hasConflict: conflict !== undefined })),
    setUps,
    unsavedFolders: folders.flatMap(({ name, problem }) => (problem === null ? [] : name)),
    lifeCycles: lifeCycles.map(({ candidates, newerFiles, ...rest }) => ({
      ...rest,
      candidates: candidates.map((each) => ({ ...each, reason: null, warning: each.warning && '' })),
      newerFiles: newerFiles.map(({ node }) => ({ node, path: '', key: null })),
    })),
  };
}

function contestVerdict(facts: Facts, row: ServiceRow): Verdict {
  const { nodes, recipes } = facts;
  const [place] = row.on;
  const isPublic = place === UNKNOWN_PLACE || nodes.some(({ id }) => id === place);
  const verdict = { ...verdictOf(row), holder: place === undefined ? 'nobody' : isPublic ? place : 'other' };
  const lifeCycle = recipes?.lifeCycles.find(({ name }) => name === lockOf(row as ServiceId));
  if (lifeCycle === undefined) return verdict;
  const { crashes = [], candidates, stop } = withoutDisabledNodes(facts, lifeCycle);
  const failing = candidates.flatMap(({ node, diskFault }) =>
    diskFault === undefined ? [] : (nodeOf({ client: node }, nodes)?.id ?? 'other'),
  );
  return {
    ...verdict,
    crashes: crashes.length,
    failingDisks: [...new Set(failing)],
    ...(stop && { stoppedMsAgo: stop.stoppedMsAgo }),
  };
}

/** `known` is null without a gateway. */
export function verdicts(facts: Pick<Facts, 'nodes' | 'locks'>, known: PublicFacts | null): Verdict[] {
  // The gateway's facts are some seconds older than the locks, and an election ends with its holder.
  const held = new Set(facts.locks?.flatMap(({ name, holder }) => (holder === null ? [] : name)));
  const recipes = known && {
    ...NO_RECIPES,
    elections: known.elections
      .filter(({ name }) => held.has(name))
      .map(({ name, hasConflict }) => ({ name, value: null, ...(hasConflict && { conflict: '' }) })),
    folders: known.unsavedFolders.map((name) => ({ name, savedMsAgo: null, problem: '' })),
    lifeCycles: known.lifeCycles,
    setUps: known.setUps,
  };
  const all = { ...facts, recipes, formatSpan: String };
  const contests = serviceRows(all)
    .filter(isContest)
    .map((row) => contestVerdict(all, row));
  const others = withFailedWorkers(known?.verdicts.map(rowOf) ?? [], facts.nodes).sort(
    (a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level),
  );
  return [...contests.slice(0, VERDICTS_MAX), ...others.slice(0, VERDICTS_MAX).map(verdictOf)];
}
