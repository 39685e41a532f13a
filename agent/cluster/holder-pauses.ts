/**
 * Passes on a person's wish to pause a lock's holder. Only the lab can do that, to its own clients, and it reports to one
 * agent. So the wish goes to that agent, and waits there for the lab's next report.
 */

import type { Clock } from 'bramble';
import type { ScenarioView } from '../api.ts';
import { askFarAgent, type FarAgent } from '../faults/remote-agent.ts';
import { badRequest, conflict, notFound } from '../http/problem.ts';
import type { Secret } from '../http/proof.ts';

/** The lab reports every second. If it does not, the wish is forgotten. */
const WAITS_MS_MAX = 5_000;

export interface HolderPausesOptions {
  readonly clock: Clock;
  readonly secret: Secret | null;
  /** What the lab or a scenario has reported to this agent. */
  readonly own: () => ScenarioView | null;
  /** The other agents, with what was reported to them. */
  readonly others: () => readonly (FarAgent & { readonly scenario: ScenarioView | null })[];
}

const canPause = (scenario: ScenarioView | null, lock: string): boolean =>
  scenario?.pausable?.includes(lock) === true;

export class HolderPauses {
  readonly #options: HolderPausesOptions;
  #wanted: { readonly lock: string; readonly at: number } | null = null;

  constructor(options: HolderPausesOptions) {
    this.#options = options;
  }

  async ask(body: unknown): Promise<{ readonly lock: string }> {
    const { clock, secret, own, others } = this.#options;
    const { lock } = (body ?? {}) as { readonly lock?: unknown };
    if (typeof lock !== 'string') throw badRequest('Say which lock, as { "lock": NAME }');
    if (canPause(own(), lock)) {
      if (this.#isWaiting) throw conflict('busy', 'Another holder is about to be paused');
      this.#wanted = { lock, at: clock.now() };
      return { lock };
    }
    const far = others().find(({ scenario }) => canPause(scenario, lock));
    if (far === undefined) {
      throw notFound(
        `No client of the lab can be paused with lock ${JSON.stringify(lock.slice(0, 200))} now`,
      );
    }
    await askFarAgent(far, { method: 'POST', path: '/api/paused-holder', body: { lock } }, secret);
    return { lock };
  }

  get #isWaiting(): boolean {
    return this.#wanted !== null && this.#options.clock.now() - this.#wanted.at < WAITS_MS_MAX;
  }

  /** The lock whose holder is to be paused, told once; null: none. */
  take(): string | null {
    const lock = this.#isWaiting ? (this.#wanted?.lock ?? null) : null;
    this.#wanted = null;
    return lock;
  }
}
