/** The rows of rows.ts for `status` and `doctor`. This machine reads its own units, and an agent knows the others. */

import { hostname, networkInterfaces } from 'node:os';
import { BrambleError } from '../../core/base/errors.ts';
import { escapeControls } from '../../core/base/printable.ts';
import { STALL_MS } from '../../core/client/recipes/queue/describe.ts';
import type { Client, ClusterStatus } from '../../core/index.ts';
import { type AgentSearch, readClusterAgent } from '../../host/installation/agent-view.ts';
import type { Output } from '../../host/io/output.ts';
import { columns } from '../../host/io/record-text.ts';
import { compactDuration } from '../../host/parsing/durations.ts';
import { wrap } from '../../host/parsing/help.ts';
import { titleOf } from '../records/names.ts';
import type { Facts, NodeFacts, RecipeFacts, Unit } from './facts.ts';
import { lockFacts, readFormerAddresses, readRecipes } from './read.ts';
import { listed } from './row.ts';
import { describeDetails, type ServiceRow, serviceRows } from './rows.ts';
import { type NodeUnits, readNodeUnits } from './units.ts';

/** The command must respond even if the leader has just lost its quorum, or has very many locks to list. */
const READ_MS_MAX = 3_000;
const LINES_MAX = 10;
const COLOURS = { ok: 'green', warning: 'yellow', failure: 'red' } as const;

/**
 * Resolves to null if the read fails or takes too long. It then calls `onMissing`, unless the key does not permit it:
 * an observer key, for one, may not read keys.
 */
export async function attempt<T>(
  read: Promise<T>,
  onMissing: () => void,
  waitMs = READ_MS_MAX,
): Promise<T | null> {
  const timeout = new Promise<null>((resolve) => setTimeout(resolve, waitMs, null).unref());
  try {
    const result = await Promise.race([read, timeout]);
    if (result !== null) return result;
  } catch (error) {
    if (!(error instanceof BrambleError)) throw error;
    if (error.reason === 'not-allowed-for-this-key') return null;
  }
  onMissing();
  return null;
}

/** Says what a report lacks; null if it is whole. */
export function describeMissing(facts: Pick<Facts, 'missing'> | null): string | null {
  return facts?.missing?.length
    ? `This report is incomplete, because these could not be read in time: ${facts.missing.join('; ')}.`
    : null;
}

/** An agent is not authenticated, so its response may be anything. */
const isUnit = (unit: Partial<Unit> | null): boolean =>
  (unit?.kind === 'address' || unit?.kind === 'election') &&
  typeof unit.name === 'string' &&
  typeof unit.state === 'string';

function otherNode(
  { id, address, reachable }: ClusterStatus['members'][number],
  reported: readonly (Partial<NodeFacts> | null)[],
): NodeFacts {
  const {
    units,
    isDown = true,
    hostName,
    silentMs,
    workers,
    failedWorkers,
  } = reported.find((node) => node?.id === id) ?? {};
  return {
    id,
    address,
    hostName,
    isDown: !reachable && isDown,
    units: Array.isArray(units) ? units.filter(isUnit) : [],
    silentMs,
    workers: Array.isArray(workers) ? workers : undefined,
    failedWorkers: Array.isArray(failedWorkers)
      ? failedWorkers.filter((unit) => typeof unit?.name === 'string')
      : [],
  };
}

function nodeFacts(
  { members }: ClusterStatus,
  units: NodeUnits,
  reported: readonly Partial<NodeFacts>[],
): NodeFacts[] {
  const own = Object.values(networkInterfaces()).flat();
  const local = members.filter(({ address }) => own.some((one) => address.startsWith(`${one?.address}:`)));
  const self = local.length === 1 ? local[0] : members.find(({ id }) => id === hostname());
  const here = { isDown: false, hostName: hostname(), ...units };
  const hasUnits = here.units.length + here.failedWorkers.length > 0;
  return [
    ...members.map((member) =>
      member === self ? { id: member.id, address: member.address, ...here } : otherNode(member, reported),
    ),
    ...(self === undefined && hasUnits ? [{ id: hostname(), address: hostname(), ...here }] : []),
  ];
}

/** Only a cluster that has responded in time gets the further seconds in which a stalled queue shows. */
async function readRecipesAndStalls(client: Client, missing: string[]): Promise<RecipeFacts | null> {
  const recipes = await attempt(readRecipes(client), () =>
    missing.push('the services, jobs, consumers and queues'),
  );
  if (
    !recipes?.queues.some(
      ({ waiting, workers }) => waiting > 0 && workers.some(({ jobs }) => jobs.length === 0),
    )
  )
    return recipes;
  const onMissing = () => missing.push('the progress of the queues');
  return (
    (await attempt(readRecipes(client, { detectStalls: true }), onMissing, READ_MS_MAX + STALL_MS)) ?? recipes
  );
}

/** `hasAgent`: whether the other nodes' units are known. `isLate`: see NodeUnits. */
export async function readNodes(
  status: ClusterStatus,
  search?: AgentSearch,
): Promise<{ nodes: NodeFacts[]; hasAgent: boolean; isLate: boolean }> {
  const [{ isLate = false, ...units }, agent] = await Promise.all([
    readNodeUnits(),
    readClusterAgent(status, '/api/services', search),
  ]);
  return { nodes: nodeFacts(status, units, agent?.nodes ?? []), hasAgent: agent !== null, isLate };
}

export async function readServiceFacts(
  client: Client,
  status: ClusterStatus,
  search?: AgentSearch,
): Promise<Facts & { readonly hasAgent: boolean }> {
  const hasLeader = status.leader !== null;
  const missing: string[] = [];
  const [locks, recipes, formerAddresses, { nodes, hasAgent, isLate }] = await Promise.all([
    hasLeader ? attempt(client.locks.list(), () => missing.push('the locks')) : null,
    hasLeader ? readRecipesAndStalls(client, missing) : null,
    hasLeader ? attempt(readFormerAddresses(client), () => missing.push('the former addresses')) : null,
    readNodes(status, search),
  ]);
  if (isLate) missing.push('the states of this machine’s units');
  return {
    nodes,
    hasAgent,
    missing: missing.sort(),
    locks: locks?.map(lockFacts) ?? null,
    recipes,
    isLeaderless: !hasLeader,
    formerAddresses: (!hasAgent && formerAddresses) || [],
    formatSpan: compactDuration,
  };
}

/** The rows of this machine's rescues, for when not even its own server responds. */
export async function readOwnRescues(): Promise<ServiceRow[]> {
  const units = (await readNodeUnits()).units.filter(({ rescue }) => rescue);
  const nodes = [{ id: hostname(), address: hostname(), isDown: false, units }];
  return serviceRows({ nodes, locks: null, recipes: null, isLeaderless: true, formatSpan: compactDuration });
}

/** A table of the first rows; empty without any. On a terminal that is too narrow, the details follow their row. */
export function serviceLines(
  rows: readonly ServiceRow[],
  {
    colour,
    columns: width,
    isTerminal,
  }: Pick<Output, 'colour' | 'columns'> & { readonly isTerminal?: boolean },
): string[] {
  if (rows.length === 0) return [];
  const cells = rows.slice(0, LINES_MAX).map((row) => {
    const details = [...row.problems, ...describeDetails(row)].join('; ');
    return [row.kind, isTerminal ? titleOf(row) : row.name, row.state, listed(row.on) || '–', details].map(
      escapeControls,
    );
  });
  const table = [['KIND', 'NAME', 'STATE', 'ON', 'DETAILS'], ...cells];
  const isNarrow = width !== null && columns(table).some(({ length }) => length > width);
  const [header = '', ...lines] = columns(isNarrow ? table.map((row) => row.slice(0, -1)) : table);
  const rest = rows.slice(LINES_MAX);
  const needy = rest.filter(({ level }) => level !== 'ok').length;
  const adviceOf = ({ level, remedy }: ServiceRow, subject = ''): string[] =>
    level === 'ok' || remedy === undefined ? [] : `→ ${subject}${remedy}`.split('\n').map(escapeControls);
  // Scripts read the piped lines, where a remedy follows its row.
  const below = isTerminal
    ? rows.slice(0, LINES_MAX).flatMap((row) => adviceOf(row, `${escapeControls(titleOf(row))}: `))
    : [];
  return [
    header,
    ...lines.flatMap((line, at) => {
      const row = rows[at] as ServiceRow;
      const details = cells[at]?.at(-1);
      const texts = [line.trimEnd(), ...(isNarrow && details ? wrap(details, 4, width) : [])];
      const advice = isTerminal ? [] : adviceOf(row);
      return row.level === 'ok'
        ? texts
        : [...texts.map((text) => colour(COLOURS[row.level], text)), ...advice];
    }),
    ...(rest.length === 0
      ? []
      : [`and ${rest.length} more, of which ${needy} need attention; --json lists all`]),
    ...(below.length === 0 ? [] : ['', ...below]),
  ];
}
