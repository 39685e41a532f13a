/** Passes what `status` and `doctor` have collected to `findProblems`. It decides no problem itself. No IO. */

import type { ClusterStatus } from '../../core/index.ts';
import type { Facts } from '../../problems/facts.ts';
import { findProblems, type Problem } from '../../problems/find.ts';
import { hasFacts, statusFacts } from '../../problems/status-facts.ts';
import type { Code } from '../../problems/table.ts';
import type { Facts as ServiceFacts } from '../../service-manager/status/facts.ts';
import { describeFaults } from '../../service-manager/status/faults.ts';
import { type ServiceRow, serviceRows } from '../../service-manager/status/rows.ts';

export interface Collected {
  /** Null if no server responds. */
  readonly status: ClusterStatus | null;
  /** An agent's response, which may be anything, or null if none responds. */
  readonly agentView: object | null;
  readonly services: ServiceFacts | null;
  readonly showsAliases: boolean;
  /** This machine's node, if it is set up to run an agent. */
  readonly ownNode?: string | undefined;
}

export interface Diagnosis {
  readonly facts: Facts;
  /** Also those that another one explains. */
  readonly problems: readonly Problem[];
  readonly services: ServiceFacts | null;
  readonly rows: readonly ServiceRow[];
  /** Says which problems would go unnoticed; null if an agent has reported what only it knows. */
  readonly unchecked: string | null;
  /** False if the commands exit with 1. */
  readonly isAvailable: boolean;
}

const OUTAGES: readonly Code[] = [
  'no-leader',
  'majority-lost',
  'writes-stalled',
  'writes-late',
  'not-serving',
];
const UNCHECKED =
  'no agent responds, so crashes, clocks, packet loss, gateways and monitoring are not checked';

export function diagnose({ status, agentView, services, showsAliases, ownNode }: Collected): Diagnosis {
  const named = <T extends { readonly alias?: string | undefined }>(item: T): T =>
    showsAliases ? item : { ...item, alias: undefined };
  const rows = (services === null ? [] : serviceRows(services)).map(named);
  // A command that cannot read the keys, as with an observer's key, knows less than the agent.
  const isInformed =
    services !== null && (services.recipes !== null || services.isLeaderless || !hasFacts(agentView));
  const reported = statusFacts(status, agentView, isInformed ? rows : undefined);
  const nodes = reported.nodes.map((node) => {
    const units =
      node.units ?? services?.nodes.find(({ id, units }) => id === node.id && units.length > 0)?.units;
    const agent = agentView === null && node.id === ownNode ? 'silent' : node.agent;
    return { ...node, agent, units: units?.map(named) };
  });
  const injected = describeFaults((agentView as { readonly faults?: unknown } | null)?.faults) ?? undefined;
  const facts: Facts = { ...reported, nodes, services: reported.services?.map(named), injected };
  const problems = findProblems(facts);
  return {
    facts,
    problems,
    services,
    rows,
    unchecked: hasFacts(agentView) ? null : UNCHECKED,
    isAvailable: status?.leader != null && !problems.some(({ code }) => OUTAGES.includes(code)),
  };
}

/** Whether an agent's facts say why no server responds. Otherwise the cause is on this machine, such as its key. */
export const explainsSilence = ({ problems }: Diagnosis): boolean =>
  problems.some(({ code }) => code === 'client-blocked' || OUTAGES.includes(code));

/** The problems of these rows alone, for when no server responds. */
export function diagnoseRows(rows: readonly ServiceRow[]): Pick<Diagnosis, 'problems' | 'isAvailable'> {
  // The leader is unknown, whereas null would say that there is none.
  return {
    problems: findProblems({ cluster: '', leader: '', nodes: [], services: rows }),
    isAvailable: false,
  };
}
