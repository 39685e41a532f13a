/** Turns the agents' reports into the facts of each member. No IO. */

import type { NodeFacts } from '../../problems/facts.ts';
import type { NodeView } from '../api.ts';
import type { AgedReport } from '../collectors/other-agents.ts';
import { FRESH_MS } from './view.ts';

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
      const { facts, workers, units = workers && [] } = report;
      const { server = 'silent', agent } = facts ?? ({ server: 'unknown', agent: 'unknown' } as const);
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
