/** Turns the agents' reports into the facts of each member. No IO. */

import type { NodeFacts, ServerFacts } from '../../problems/facts.ts';
import { LIMITS } from '../../problems/limits.ts';
import type { NodeReport, NodeView } from '../api.ts';
import type { AgedReport } from '../collectors/other-agents.ts';
import { FRESH_MS } from './view.ts';

/** A report of the previous release has no facts, but says whether its server responds, and whom it hears. */
function serverFromView({ node, leader, term, links, members, vitals }: NodeReport): ServerFacts | undefined {
  if (node.role === 'unknown') return undefined;
  return {
    leader,
    term,
    upMs: vitals?.uptimeMs ?? 0,
    links: links.map(({ peer, hears }) => ({ peer, silentMs: hears ? 0 : LIMITS.silence.unreachableMs })),
    unreachable:
      leader === node.id ? members.flatMap(({ id, reachable }) => (reachable ? [] : id)) : undefined,
    isDiskReadOnly: node.isDiskReadOnly,
    diskStalledMs: node.isDiskStalled ? LIMITS.disk.stalledMs + 1 : undefined,
  };
}

/** `silentAgents` is the number of agents in `--agents` that do not respond. */
export function nodeFacts(
  members: readonly NodeView[],
  reports: readonly AgedReport[],
  silentAgents: number,
): NodeFacts[] {
  const reportOf = (id: string) => reports.find(({ report }) => report.node.id === id);
  const lacking = members.filter(({ id }) => (reportOf(id)?.msAgo ?? Infinity) >= FRESH_MS);
  return members.map(({ id, voter: isVoter }) => {
    const { report, msAgo = Infinity } = reportOf(id) ?? {};
    if (report !== undefined && msAgo < FRESH_MS) {
      // An agent that has just started has not read its units yet, and reports no `workers` until then.
      const { facts, node, workers, units = workers && [] } = report;
      const { server = 'silent', agent } = facts ?? {
        server: serverFromView(report),
        agent: { isDiskReadOnly: node.isDiskReadOnly },
      };
      return { id, isVoter, server, agent, units };
    }
    // An agent that has never responded is known only by its address, so it may be that of another member.
    const agent = report !== undefined || silentAgents >= lacking.length ? 'silent' : 'unknown';
    const units = report?.units?.map(({ kind, name, alias }) => ({
      kind,
      name,
      alias,
      state: 'unknown' as const,
      reason: null,
      hasAddress: false,
    }));
    return { id, isVoter, server: 'unknown', agent, units };
  });
}
