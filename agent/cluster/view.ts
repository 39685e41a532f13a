/**
 * Builds one agent's view of the cluster by merging its own report with those of the other agents. A node whose agent
 * is unresponsive or unknown is described from the other servers' status. No IO.
 */

import { clusterBackups, type MemberBackups } from '../../problems/backups.ts';
import type {
  ClusterView,
  FaultView,
  LinkView,
  LockView,
  MemberView,
  NodeReport,
  NodeView,
  ScenarioView,
} from '../api.ts';
import type { AgedReport } from '../collectors/other-agents.ts';

/** A report older than this is stale. */
export const FRESH_MS = 3_000;
/**
 * Agents are polled every second. If a node's report is older than this, a peer that still reaches the node has newer
 * information about it.
 */
const REPORT_LATE_MS = 1_200;
/**
 * A scenario reports to one agent, and fails over to another within this time. Until then, the view keeps the
 * scenario's last report.
 */
const SCENARIO_FAILOVER_MS = 10_000;

export const isHealthy = ({ role, ailment, isDiskStalled }: NodeView): boolean =>
  role !== 'unknown' && ailment === undefined && !isDiskStalled;

/** `others` are the latest reports of the other agents, whatever their age. */
export function clusterView(own: NodeReport, otherReports: readonly AgedReport[]): ClusterView {
  const reports = [{ report: own, msAgo: 0 }, ...otherReports];
  const freshReports = reports.filter(({ msAgo }) => msAgo < FRESH_MS).map(({ report }) => report);
  const authoritative = authoritativeReport(freshReports);
  const nodes = nodeViews(reports, freshReports, authoritative);
  const scenarios = freshReports.flatMap(({ scenario }) => scenario ?? []);
  const leader = freshReports.find(({ node }) => node.id === authoritative.leader);
  const lastWithScenario = reports.find(
    ({ report, msAgo }) => report.scenario !== null && msAgo < SCENARIO_FAILOVER_MS,
  );
  const scenario =
    scenarios.find(({ state }) => state === 'running') ??
    scenarios[0] ??
    lastWithScenario?.report.scenario ??
    null;
  const otherServers = new Map(
    freshReports.flatMap((report) => report.otherServers ?? []).map((server) => [server.address, server]),
  );
  const backups = clusterBackups(memberBackups(nodes, freshReports));
  return {
    node: own.node.id,
    cluster: freshReports.find(({ cluster }) => cluster !== '')?.cluster ?? '',
    leader: authoritative.leader,
    term: authoritative.term,
    nodes,
    links: linkViews(nodes, freshReports),
    locks: (leader?.locks ?? []).map((lock) => withPause(lock, scenario)),
    // Without a leader nothing is committed.
    committedPerSecond: authoritative.leader === null ? 0 : (leader?.committedPerSecond ?? null),
    faults: reports.flatMap(unexpiredFaults),
    scenario,
    ...(own.origin === undefined ? {} : { clusterId: own.origin.clusterId }),
    ...(otherServers.size === 0 ? {} : { otherServers: [...otherServers.values()] }),
    ...(backups === null ? {} : { backups }),
    ...(reports.some(({ report }) => report.units?.length || report.failedWorkers?.length)
      ? { hasUnits: true }
      : {}),
  };
}

/** The leader's last index and commit index, or 0 without a leader. If its agent does not report, the followers' count. */
export function leaderIndexes({ leader, nodes }: ClusterView): [last: number, commit: number] {
  const inRole = (role: NodeView['role']) =>
    leader === null ? [] : nodes.filter((node) => node.role === role && node.agent !== null);
  const leaders = inRole('leader').filter(({ id }) => id === leader);
  const witnesses = leaders.length > 0 ? leaders : inRole('follower');
  const highest = (index: 'lastIndex' | 'commitIndex') =>
    Math.max(0, ...witnesses.map((node) => node[index]));
  return [highest('lastIndex'), highest('commitIndex')];
}

export const memberBackups = (
  nodes: readonly NodeView[],
  freshReports: readonly NodeReport[],
): MemberBackups =>
  nodes.map(({ id }) => ({ node: id, facts: freshReports.find(({ node }) => node.id === id)?.backup }));

/** Marks a lock as pausable, and its holder as paused, according to the scenario. */
function withPause(lock: LockView, scenario: ScenarioView | null): LockView {
  const { pausable = [], paused } = scenario ?? {};
  const holders = lock.holders.map((holder) =>
    paused?.lock === lock.name && paused.token === holder.token
      ? { ...holder, paused: true as const }
      : holder,
  );
  return { ...lock, holders, ...(pausable.includes(lock.name) ? { pausable: true } : {}) };
}

/** The faults of an unresponsive agent stay in the view until they expire. */
function unexpiredFaults({ report, msAgo }: AgedReport): readonly FaultView[] {
  const faults = ageFaults(report.faults, msAgo);
  return msAgo < FRESH_MS ? faults : faults.filter(({ expiresInMs }) => expiresInMs > 0);
}

/**
 * Subtracts the report's age, `ms`, from each fault's remaining time. The result stops at 0, because only a new
 * observation can show that a fault is overdue.
 */
export function ageFaults(faults: readonly FaultView[], ms: number): readonly FaultView[] {
  return faults.map((fault) => {
    const { expiresInMs } = fault;
    return { ...fault, expiresInMs: Math.min(expiresInMs, Math.max(0, Math.round(expiresInMs - ms))) };
  });
}

/** Picks the most authoritative report: the highest term wins, and within a term the leader's own report. */
function authoritativeReport(reports: readonly NodeReport[]): NodeReport {
  return reports.reduce((best, report) => {
    if (report.term !== best.term) return report.term > best.term ? report : best;
    if (best.leader === best.node.id || report.leader === null) return best;
    return best.leader === null || report.leader === report.node.id ? report : best;
  });
}

function nodeViews(
  reports: readonly AgedReport[],
  freshReports: readonly NodeReport[],
  authoritative: NodeReport,
): NodeView[] {
  const members = new Map(authoritative.members.map((member) => [member.id, member]));
  const own = reports[0]?.report.node.id;
  const nodes = new Map<string, NodeView>();
  for (const { report, msAgo } of reports) {
    const { node } = report;
    // Omit nodes that have left the cluster, except the local node.
    if (members.size > 0 && !members.has(node.id) && node.id !== own) continue;
    const reportedMsAgo = node.heardMsAgo === null ? null : Math.round(node.heardMsAgo + msAgo);
    // A healthy server's status has already aged while its own agent waited for its next poll.
    const hasAged = isHealthy(node) && (node.heardMsAgo ?? 0) < 2 * REPORT_LATE_MS;
    const ageMs = hasAged ? (reportedMsAgo ?? msAgo) : msAgo;
    const witness =
      ageMs < REPORT_LATE_MS ? undefined : freshReports.find((other) => receivesFrom(other, node.id));
    const heardMsAgo = witness === undefined ? reportedMsAgo : witness.node.heardMsAgo;
    const isStale = msAgo >= FRESH_MS;
    const overrides = isStale
      ? ({ role: 'unknown', health: 'agent not responding', ailment: 'silent' } as const)
      : {};
    // Until its server has responded, an agent does not know whether the node is a voter.
    const voter = members.get(node.id)?.voter ?? node.voter;
    nodes.set(node.id, { ...node, voter, heardMsAgo, ...overrides });
  }
  for (const member of authoritative.members) {
    if (!nodes.has(member.id)) nodes.set(member.id, inferNodeView(member, authoritative));
  }
  return [...nodes.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
}

const receivesFrom = ({ links }: NodeReport, id: string): boolean =>
  links.some((link) => link.peer === id && link.hears);

/**
 * Infers the state of a node without a known agent from another server's status. The leader knows the state of all
 * members; a follower knows only who the leader is.
 */
function inferNodeView(member: MemberView, authoritative: NodeReport): NodeView {
  const { id, address, role, voter, commitIndex, reachable } = member;
  const { node, leader, term } = authoritative;
  const base = { id, address, voter, term, agent: null, snapshotIndex: 0 };
  if (leader !== node.id) {
    const { commitIndex, heardMsAgo } = node;
    const isLeader = id === leader;
    return {
      ...base,
      commitIndex,
      lastIndex: commitIndex,
      appliedIndex: commitIndex,
      heardMsAgo,
      role: isLeader ? 'leader' : 'unknown',
      ...(isLeader ? { health: 'ok' } : { health: 'agent unknown', ailment: 'silent' }),
    };
  }
  return {
    ...base,
    commitIndex,
    lastIndex: commitIndex,
    appliedIndex: commitIndex,
    role: reachable ? role : 'unknown',
    ...(reachable ? { health: 'ok' } : { health: 'not reachable', ailment: 'cut-off' }),
    heardMsAgo: reachable ? node.heardMsAgo : null,
  };
}

function linkViews(nodes: readonly NodeView[], freshReports: readonly NodeReport[]): LinkView[] {
  const reports = new Map(freshReports.map((report) => [report.node.id, report]));
  const linkAt = (at: string, peer: string) => reports.get(at)?.links.find((link) => link.peer === peer);
  const pairs = nodes.flatMap(({ id: from }) =>
    nodes.filter(({ id }) => id !== from).map(({ id: to }) => ({ from, to })),
  );
  return pairs.flatMap(({ from, to }) => {
    const senderLink = linkAt(from, to);
    if (senderLink === undefined) return [];
    // Only the receiver can measure packet loss.
    const receiverLink = linkAt(to, from);
    const lossIfNothingArrives = senderLink.sentPerSecond > 0 ? 1 : null;
    const loss =
      receiverLink === undefined ? null : receiverLink.hears ? receiverLink.lossInward : lossIfNothingArrives;
    const { roundTripMs, sentPerSecond, hears: receivesFrom } = senderLink;
    return [{ from, to, roundTripMs, sentPerSecond, loss, reachable: receivesFrom }];
  });
}
