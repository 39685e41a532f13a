/** Collects what `status` and `doctor` can learn from the servers, an agent and this machine. diagnosis.ts does the rest. */

import type { Client, ClusterStatus } from '../../core/index.ts';
import {
  type AgentSearch,
  handshakeLimitMs,
  ownAgent,
  readAgentBeside,
  readClusterAgent,
} from '../../host/installation/agent-view.ts';
import { readServiceFacts } from '../../service-manager/status/summary.ts';
import { type Diagnosis, diagnose } from './diagnosis.ts';

/** An election is no outage, so the commands wait this long for a leader. */
const LEADER_WAIT_MS = 3_000;
const LEADER_POLL_MS = 200;
const FACTS_PATH = '/api/status?facts=1';

export interface ExamineOptions extends Pick<AgentSearch, 'agents'> {
  /** Scripts know a service only by its own name. */
  readonly showsAliases: boolean;
  /** Shortens the wait for a leader. */
  readonly timeoutMs?: number;
}

export type Examination = Diagnosis & { readonly status: ClusterStatus };

/** Throws UnreachableError if no server responds. */
export async function examine(client: Client, options: ExamineOptions): Promise<Examination> {
  const { agents, showsAliases, timeoutMs = LEADER_WAIT_MS } = options;
  const { clock } = client;
  const deadline = clock.now() + Math.min(timeoutMs, LEADER_WAIT_MS);
  for (;;) {
    const startedAt = clock.now();
    const status = await client.status({ everyMember: true });
    if (status.leader === null && clock.now() < deadline) {
      await new Promise<void>((resolve) => clock.after(LEADER_POLL_MS, resolve));
      continue;
    }
    const search = { agents, handshakeMs: handshakeLimitMs(clock.now() - startedAt) };
    // The client might read the services of either cluster.
    const isAmbiguous = status.servers.some(
      ({ other }) => other !== undefined && other.relation !== 'unknown',
    );
    const [facts, agentView] = await Promise.all([
      isAmbiguous ? null : readServiceFacts(client, status, search),
      readClusterAgent(status, FACTS_PATH, search),
    ]);
    // The diagnosis says if no agent responds at all.
    const lacksUnits = facts?.hasAgent === false && agentView !== null;
    const services = lacksUnits
      ? { ...facts, missing: [...(facts.missing ?? []), 'the other nodes’ units'] }
      : facts;
    const ownNode = ownAgent(status.members.map(({ address }) => address))?.node;
    return { ...diagnose({ status, agentView, services, showsAliases, ownNode }), status };
  }
}

/** For when none of `servers` responds. An agent may know why. */
export async function examineThroughAgent(
  servers: readonly string[],
  { agents, showsAliases }: ExamineOptions,
): Promise<Diagnosis | null> {
  const agentView = await readAgentBeside(servers, FACTS_PATH, { agents });
  return agentView && diagnose({ status: null, agentView, services: null, showsAliases });
}
