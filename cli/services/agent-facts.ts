/** What `status` and `doctor` learn from the agents: the cluster's backups, and the servers of a second cluster. */

import type { OtherServer } from '../../core/base/other-cluster.ts';
import { escapeControls } from '../../core/base/printable.ts';
import type { ClusterStatus } from '../../core/index.ts';
import { type AgentView, readClusterAgent } from '../installation/agent-view.ts';
import type { Output } from '../io/output.ts';
import { compactDuration } from '../parsing/durations.ts';
import { backupProblems, type ClusterBackups, describeClusterBackups } from './backups.ts';
import type { Advice } from './facts.ts';
import { describeOtherServers } from './other-servers.ts';

export interface AgentFacts {
  readonly backups: ClusterBackups | null;
  readonly otherServers: readonly OtherServer[];
}

/** The agents are not authenticated, so their names are escaped for the terminal. */
export async function readAgentFacts(status: ClusterStatus): Promise<AgentFacts> {
  const view = await readClusterAgent<AgentView & { readonly backups?: ClusterBackups }>(status);
  const { backups = null, otherServers = [] } = JSON.parse(JSON.stringify(view ?? {}), (_, value) =>
    typeof value === 'string' ? escapeControls(value) : value,
  );
  const found = status.servers.flatMap(({ other }) => (other && other.relation !== 'unknown' ? other : []));
  const isNew = ({ address }: OtherServer): boolean => !found.some((each) => each.address === address);
  return { backups, otherServers: [...found, ...otherServers.filter(isNew)] };
}

export function agentFactLines(
  { backups, otherServers }: AgentFacts,
  { colour }: Pick<Output, 'colour'>,
): string[] {
  const lines = (problems: readonly Advice[], tone: 'red' | 'yellow'): string[] =>
    problems.flatMap(({ text, remedy }) => [colour(tone, text), `→ ${remedy}`]);
  return [
    ...(backups === null ? [] : [describeClusterBackups(backups, compactDuration)]),
    ...lines(backups === null ? [] : backupProblems(backups, compactDuration), 'yellow'),
    ...lines(describeOtherServers(otherServers), 'red'),
  ];
}
