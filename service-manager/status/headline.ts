/** The verdict with which `bramble status` opens on a terminal. */

import { escapeControls } from '../../core/base/printable.ts';
import { WRITES_STALLED_MS } from '../../core/base/timeouts.ts';
import type { ClusterStatus } from '../../core/index.ts';
import type { Output } from '../../host/io/output.ts';
import { slowness } from '../../host/io/slowness.ts';
import { describeStall, stallOf } from '../../host/io/stalls.ts';
import { tableUsage } from '../../host/io/tables.ts';
import { titleOf } from '../records/names.ts';
import { type AgentFacts, agentProblems } from './agent-facts.ts';
import { LEVELS, type ServiceRow } from './row.ts';

/** The alert about a table has the same limit. */
const NEARLY_FULL = 0.8;

type Problem = { readonly level: ServiceRow['level']; readonly text: string };

const warning = (text: string): Problem => ({ level: 'warning', text });
const failure = (text: string): Problem => ({ level: 'failure', text });

function clusterProblems(status: ClusterStatus): Problem[] {
  const stall = stallOf(status);
  const nameOf = (address: string): string =>
    status.members.find((member) => member.address === address)?.id ?? address;
  const isQuiet = (id: string): boolean =>
    status.servers.some((server) => server.status?.node === id && server.status.health === 'ok');
  return [
    ...(status.leader === null ? [failure('the cluster has no leader')] : []),
    ...(stall.writesMs >= WRITES_STALLED_MS ? [failure(describeStall(stall) as string)] : []),
    ...status.servers.flatMap(({ address, status: server }) => {
      if (server === null) return warning(`${nameOf(address)} does not respond`);
      return server.health === 'ok' ? [] : warning(`${server.node}: ${server.health}`);
    }),
    ...status.members.flatMap(({ id, reachable }) =>
      !reachable && isQuiet(id) ? warning(`the leader cannot reach ${id}`) : [],
    ),
    ...tableUsage(status).flatMap(({ table, used, limit }) =>
      used > NEARLY_FULL * limit ? warning(`the table of ${table} is nearly full`) : [],
    ),
    ...(slowness(status) === null ? [] : [warning('a failover is too slow for the default TTL')]),
  ];
}

/** Names the worst problem, and counts the others. */
export function headline(
  status: ClusterStatus,
  rows: readonly ServiceRow[],
  facts: AgentFacts,
  { colour }: Pick<Output, 'colour'>,
): string {
  const [worst, ...others] = [
    ...clusterProblems(status),
    ...rows.flatMap(({ kind, level, state, ...names }) =>
      level === 'ok' ? [] : { level, text: `${kind} ${titleOf(names)}: ${state}` },
    ),
    ...agentProblems(facts),
  ].sort((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level));
  if (worst === undefined) return colour('green', 'No problem found.');
  const more = others.length === 0 ? '' : ` (and ${others.length} more below)`;
  return colour(
    worst.level === 'failure' ? 'red' : 'yellow',
    `Needs attention: ${escapeControls(worst.text)}${more}`,
  );
}
