/** Asks the agents for injected faults, which may explain the other findings. That needs no running server. */

import { AGENT_PORT, agentOf, localAddress } from '../../host/installation/addresses.ts';
import { type AgentView, readAgentView } from '../../host/installation/agent-view.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { describeFaults } from '../../service-manager/status/faults.ts';
import { type Finding, warning } from './finding.ts';

const TIMEOUT_MS = 1_500;

const withPort = (address: string): string => (/:\d+$/.test(address) ? address : `${address}:0`);

function configuredAgents(variable = ''): string[] {
  const listed = variable.split(',').flatMap((text) => text.trim() || []);
  if (listed.length > 0) return listed.map((text) => (/:\d+$/.test(text) ? text : `${text}:${AGENT_PORT}`));
  try {
    const listen = thisNode.read('agent')?.listen;
    return listen === undefined ? [] : [localAddress(listen)];
  } catch {
    // The agent does not start with a damaged file, and the check of the units reports that.
    return [];
  }
}

/** `agentsVariable` is BRAMBLE_AGENTS. Without it or an agent on this node, the agents are sought beside `servers`. */
export async function checkFaults(
  servers: readonly string[],
  agentsVariable: string | undefined,
): Promise<Finding[]> {
  const configured = configuredAgents(agentsVariable);
  // Servers on the loopback interface share a host, so their agents have no usual port.
  const remote = servers.filter((server) => !/^(127\.|\[::1\]|localhost\b)/.test(server));
  const agents = configured.length > 0 ? configured : remote.map((server) => agentOf(withPort(server)));
  const done = new AbortController();
  const views = agents.map(
    async (agent) =>
      (await readAgentView<AgentView & { faults?: unknown }>(agent, TIMEOUT_MS, done.signal)) ??
      Promise.reject(),
  );
  const view = await Promise.any(views)
    .catch(() => null)
    .finally(() => done.abort());
  const advice = describeFaults(view?.faults);
  return advice === null ? [] : [warning('faults', advice.text, advice.remedy)];
}
