/** Reads the cluster from a node's agent, which needs no key. */

export interface AgentView {
  readonly node: string;
  readonly leader: string | null;
  readonly nodes: readonly { readonly id: string; readonly address: string }[];
}

/** The cluster as the agent at `address` sees it, or null if no agent responds there. */
export async function readAgentView(address: string, timeoutMs: number): Promise<AgentView | null> {
  const view = await fetch(`http://${address}/api/status`, { signal: AbortSignal.timeout(timeoutMs) })
    .then((response) => response.json() as Promise<AgentView | null>)
    .catch(() => null);
  return Array.isArray(view?.nodes) ? view : null;
}
