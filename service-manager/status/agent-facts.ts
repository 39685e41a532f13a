/** What `status` and `doctor` learn from the agents: backups, a second cluster, injected faults and failed disks. */

import type { OtherServer } from '../../core/base/other-cluster.ts';
import { escapeControls } from '../../core/base/printable.ts';
import type { ClusterStatus } from '../../core/index.ts';
import { type AgentView, readClusterAgent } from '../../host/installation/agent-view.ts';
import type { Output } from '../../host/io/output.ts';
import { compactDuration } from '../../host/parsing/durations.ts';
import { backupProblems, type ClusterBackups, describeClusterBackups } from './backups.ts';
import type { Advice } from './facts.ts';
import { describeFaults } from './faults.ts';
import { describeOtherServers } from './other-servers.ts';
import { adviseOnReadOnlyNode } from './remedies.ts';

export interface AgentFacts {
  readonly backups: ClusterBackups | null;
  readonly otherServers: readonly OtherServer[];
  readonly faults: Advice | null;
  /** The nodes whose server has exited, so that only their agent knows the cause. */
  readonly readOnlyNodes: readonly string[];
}

/** The agents are not authenticated, so their names are escaped for the terminal. */
export async function readAgentFacts(status: ClusterStatus, handshakeMs?: number): Promise<AgentFacts> {
  const view = await readClusterAgent<AgentView & { readonly backups?: ClusterBackups }>(
    status,
    undefined,
    handshakeMs,
  );
  const {
    backups = null,
    otherServers = [],
    faults,
    nodes = [],
  } = JSON.parse(JSON.stringify(view ?? {}), (_, value) =>
    typeof value === 'string' ? escapeControls(value) : value,
  );
  const found = status.servers.flatMap(({ other }) => (other && other.relation !== 'unknown' ? other : []));
  const isNew = ({ address }: OtherServer): boolean => !found.some((each) => each.address === address);
  const readOnlyNodes = status.members
    .map(({ id }) => id)
    .filter((id) => !status.servers.some((server) => server.status?.node === id))
    .filter((id) =>
      nodes.some(
        (node: { id: string; isDiskReadOnly?: boolean } | null) => node?.id === id && node.isDiskReadOnly,
      ),
    );
  return {
    backups,
    otherServers: [...found, ...otherServers.filter(isNew)],
    faults: describeFaults(faults),
    readOnlyNodes,
  };
}

type Problem = Advice & { readonly level: 'failure' | 'warning' };

export function agentProblems({ backups, otherServers, faults, readOnlyNodes }: AgentFacts): Problem[] {
  const rated = (level: Problem['level'], problems: readonly Advice[]): Problem[] =>
    problems.map((problem) => ({ ...problem, level }));
  return [
    ...rated('warning', backups === null ? [] : backupProblems(backups, compactDuration)),
    ...rated('failure', [...describeOtherServers(otherServers), ...readOnlyNodes.map(adviseOnReadOnlyNode)]),
    ...rated('warning', faults === null ? [] : [faults]),
  ];
}

export function agentFactLines(facts: AgentFacts, { colour }: Pick<Output, 'colour'>): string[] {
  return [
    ...(facts.backups === null ? [] : [describeClusterBackups(facts.backups, compactDuration)]),
    ...agentProblems(facts).flatMap(({ level, text, remedy }) => [
      colour(level === 'failure' ? 'red' : 'yellow', text),
      `→ ${remedy}`,
    ]),
  ];
}
