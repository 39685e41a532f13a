/** The agents as chaos and the lab use them: they start and end faults, and take a scenario's reports. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { FaultRequest, FaultView, ScenarioAnswer, ScenarioView } from '../../agent/api.ts';
import type { AgentsClient } from '../../agent/faults/agents-client.ts';
import { CommandError, EXIT } from '../../core/cli/index.ts';

const LOOK_EVERY_MS = 100;
/** An agent that does not answer for longer than this counts as lost. */
const AWAY_MS_MAX = 30_000;

export class Agents {
  readonly #client: AgentsClient;

  constructor(client: AgentsClient) {
    this.#client = client;
  }

  /** Resolves to the fault once it is in force. */
  async inject(fault: FaultRequest & { readonly node: string }): Promise<FaultView> {
    const { url } = await this.#client.for(fault.node);
    return this.#client.ask(`${url}/api/faults`, 'POST', fault);
  }

  /** Ends a fault early. A fault that is already over is no error. */
  async clear({ id, node }: Pick<FaultView, 'id' | 'node'>): Promise<void> {
    const { url } = await this.#client.for(node);
    await this.#client.ask(`${url}/api/faults/${id}`, 'DELETE').catch((error: unknown) => {
      if (!(error instanceof CommandError && error.exit === EXIT.no)) throw error;
    });
  }

  /** Resolves when the agents no longer see the fault in force. */
  async over({ id, node }: Pick<FaultView, 'id' | 'node'>, signal: AbortSignal): Promise<void> {
    let heardAt = performance.now();
    while (!signal.aborted) {
      try {
        const agent = await this.#client.for(node);
        // The node's own agent has the latest state; the other agents only know what it told them.
        const which = agent.node === node ? '?here=1' : '';
        const { faults } = await this.#client.ask<{ faults: readonly FaultView[] }>(
          `${agent.url}/api/faults${which}`,
        );
        heardAt = performance.now();
        if (!faults.some((fault) => fault.id === id)) return;
      } catch (error) {
        if (!(error instanceof CommandError) || performance.now() - heardAt > AWAY_MS_MAX) throw error;
      }
      await sleep(LOOK_EVERY_MS, undefined, { signal }).catch(() => {});
    }
  }

  /**
   * Reports to one agent, from which the others learn it. The run goes on if no agent answers. Resolves to the lock whose
   * holder a person wants to be paused, or to null.
   */
  async report(scenario: ScenarioView): Promise<string | null> {
    try {
      const { url } = await this.#client.for(null);
      const { pause } = await this.#client.ask<ScenarioAnswer>(`${url}/api/scenario`, 'PUT', scenario);
      return pause ?? null;
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      return null;
    }
  }
}
