/** The agent operations that chaos and the lab need: injecting and clearing faults, and reporting scenario state. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { FaultRequest, FaultView, ScenarioResponse, ScenarioView } from '../../agent/api.ts';
import { AgentError, type AgentsClient } from '../../agent/faults/agents-client.ts';
import { ownerOf } from '../../agent/faults/plan/parts.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';

const POLL_INTERVAL_MS = 100;
/** An agent that is unresponsive for longer than this fails the run. */
const AGENT_OUTAGE_MS_MAX = 30_000;

/** The error codes with which an agent declines a valid fault: it is not allowed, not possible, or conflicts with another. */
const REFUSAL_CODES = [
  'faults-not-allowed',
  'not-possible',
  'not-supervised',
  'server-elsewhere',
  'cannot-be-combined',
];

/** False for a failure, such as a wrong token or an unresponsive server, which says nothing about the fault. */
export function isRefusal(error: unknown): error is AgentError {
  return error instanceof AgentError && REFUSAL_CODES.includes(error.code);
}

export class Agents {
  readonly #client: AgentsClient;

  constructor(client: AgentsClient) {
    this.#client = client;
  }

  /** Resolves to the fault once it is active. */
  async inject(fault: FaultRequest & { readonly node: string }): Promise<FaultView> {
    const { url } = await this.#client.agentFor(fault.node);
    return this.#client.request(`${url}/api/faults`, 'POST', fault);
  }

  /** Clears a fault early. It is not an error if the fault has already ended. */
  async clear({ id, node }: Pick<FaultView, 'id' | 'node'>): Promise<void> {
    const { url } = await this.#client.agentFor(node);
    await this.#client.request(`${url}/api/faults/${id}`, 'DELETE').catch((error: unknown) => {
      if (!(error instanceof CommandError && error.exit === EXIT.no)) throw error;
    });
  }

  /** Resolves when the agents no longer report the fault as active. */
  async waitUntilEnded({ id }: Pick<FaultView, 'id'>, signal: AbortSignal): Promise<void> {
    // With tc, a peer's agent injects a fault of incoming datagrams.
    const node = ownerOf(id);
    let lastResponseAt = performance.now();
    while (!signal.aborted) {
      try {
        const agent = await this.#client.agentFor(node);
        // The node's own agent has the latest state; the others have only its last report.
        const query = agent.node === node ? '?here=1' : '';
        const { faults } = await this.#client.request<{ faults: readonly FaultView[] }>(
          `${agent.url}/api/faults${query}`,
        );
        lastResponseAt = performance.now();
        if (!faults.some((fault) => fault.id === id)) return;
      } catch (error) {
        if (!(error instanceof CommandError) || performance.now() - lastResponseAt > AGENT_OUTAGE_MS_MAX)
          throw error;
      }
      await sleep(POLL_INTERVAL_MS, undefined, { signal }).catch(() => {});
    }
  }

  /**
   * Reports to one agent, preferably that of `node`, which shares the state with the others. The run continues if no
   * agent responds. Resolves to the lock whose holder a user has requested to pause, or to null.
   */
  async report(scenario: ScenarioView, node: string | null = null): Promise<string | null> {
    try {
      const { url } = await this.#client.agentFor(node);
      const { pause } = await this.#client.request<ScenarioResponse>(`${url}/api/scenario`, 'PUT', scenario);
      return pause ?? null;
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      return null;
    }
  }
}
