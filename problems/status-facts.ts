/** Joins what a command has learned from the servers with what only an agent knows. */

import { escapeControls } from '../core/base/printable.ts';
import type { ClusterStatus } from '../core/index.ts';
import type { ServiceRow } from '../service-manager/status/row.ts';
import type { Facts, NodeFacts, ServiceFacts } from './facts.ts';
import { findProblems } from './find.ts';
import { agentOf, serverOf } from './rules/finding.ts';
import { metricsOf, serverFacts } from './server-facts.ts';
import { adviseTtl, describeSlowness, slowness } from './slowness.ts';

/** An agent's response to `GET /api/status?facts=1`. */
interface AgentView extends Pick<Facts, 'backups' | 'otherServers'> {
  readonly facts?: Facts;
}

export const hasFacts = (agentView: unknown): boolean =>
  Array.isArray((agentView as AgentView | null)?.facts?.nodes);

function memberFacts(
  status: ClusterStatus,
  member: ClusterStatus['members'][number],
  view: AgentView,
): NodeFacts {
  const { id, voter: isVoter, address } = member;
  const reported = view.facts?.nodes.find((node) => node.id === id);
  const own = status.servers.find((server) => server.status?.node === id)?.status;
  const watched = reported && serverOf(reported);
  if (own) {
    const server = serverFacts(own);
    const diskStalledMs = server.diskStalledMs && Math.max(server.diskStalledMs, watched?.diskStalledMs ?? 0);
    const remembered = watched && { links: watched.links, upMs: watched.upMs, diskStalledMs };
    return { agent: 'unknown', ...reported, id, isVoter, server: { ...server, ...remembered } };
  }
  const query = status.servers.find((server) => server.address === address);
  const agent = reported?.agent ?? 'unknown';
  const isSilentToClient = query !== undefined && query.other === undefined;
  const server = watched ?? (query !== undefined || reported?.server === 'silent' ? 'silent' : 'unknown');
  return { ...reported, id, isVoter, server, agent, isSilentToClient };
}

function withServers(status: ClusterStatus, view: AgentView): Facts {
  const own = status.servers.find((server) => server.status?.node === status.leader)?.status;
  const slow = slowness(status);
  const others = status.servers.flatMap(({ other }) => (other && other.relation !== 'unknown' ? other : []));
  const nodes = status.members.map((member) => memberFacts(status, member, view));
  // The leader may respond only to its agent, as behind a firewall or if this machine has the wrong key.
  const hidden = nodes.find((node) => node.isSilentToClient && serverOf(node)?.leader === node.id);
  return {
    ...view.facts,
    cluster: status.cluster,
    leader: status.leader ?? hidden?.id ?? null,
    writeStallMs: own ? (metricsOf(own)('write_stall_ms') ?? 0) : view.facts?.writeStallMs,
    nodes,
    backups: view.backups,
    otherServers: [...(view.otherServers ?? []), ...others],
    slowFailover: slow === null ? undefined : { text: describeSlowness(slow), remedy: adviseTtl(slow) },
  };
}

function withoutServers({ facts }: AgentView): Facts {
  // A server ignores a client with the wrong key, too. The client library explains that.
  const isSilentToClient = !facts?.nodes.some((node) => agentOf(node)?.refusesStrangers);
  const nodes = (facts?.nodes ?? []).map((node) => ({ ...node, isSilentToClient }));
  return { cluster: '', leader: null, ...facts, nodes, slowFailover: undefined };
}

/** The command's own rows are newer, and have texts. An agent adds what it remembers, but never a remedy. */
function services(
  reported: readonly ServiceFacts[],
  rows: readonly ServiceRow[] | undefined,
): ServiceFacts[] {
  const verdicts = reported.map(({ problems: _, remedy: __, ...verdict }) => verdict);
  const isSame = (a: ServiceFacts, b: ServiceFacts): boolean => a.kind === b.kind && a.name === b.name;
  const own = (rows ?? []).map((row) => ({
    holder: row.on[0] ?? 'nobody',
    ...verdicts.find((each) => isSame(each, row)),
    awaitsPrimary: undefined,
    ...row,
  }));
  // Without a leader, only an agent remembers the services that have no unit.
  const rest = verdicts.filter(
    (each) => (rows === undefined || each.state === 'unknown') && !own.some((row) => isSame(each, row)),
  );
  return [...own, ...rest];
}

function join(status: ClusterStatus | null, view: AgentView, rows: readonly ServiceRow[] | undefined): Facts {
  const facts = status === null ? withoutServers(view) : withServers(status, view);
  return {
    ...facts,
    services: services(facts.services ?? [], rows),
    injected: undefined,
    isForPrometheus: false,
  };
}

/**
 * `status` is null if no server has responded. An agent is not authenticated, so `agentView` may be anything: its
 * strings are escaped for the terminal, and it is ignored if the rules cannot read it.
 */
export function statusFacts(
  status: ClusterStatus | null,
  agentView: unknown,
  rows?: readonly ServiceRow[],
): Facts {
  try {
    const view = JSON.parse(JSON.stringify(agentView ?? {}), (_, value) =>
      typeof value === 'string' ? escapeControls(value) : value,
    );
    const facts = join(status, view, rows);
    findProblems(facts);
    return facts;
  } catch {
    return join(status, {}, rows);
  }
}
