/** Runs an interactive lab until it is stopped: drives the workload and prints a line for each cluster event. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterView, ScenarioView } from '../../agent/api.ts';
import { EXIT } from '../../host/process/exit.ts';
import type { Agents } from '../chaos/agents.ts';
import { agentsOf } from '../chaos/run-scenario.ts';
import { type Stop, untilAborted } from '../local/stop.ts';
import type { Lab } from '../local/with-lab.ts';
import { Monitoring, type MonitoringPlan } from '../monitoring/monitoring.ts';
import type { Audit } from './audit.ts';
import { follow } from './follow.ts';
import { runQueue } from './queue.ts';
import { runSensor } from './sensor.ts';
import { StallMeter } from './stall.ts';
import { type StatusBoard, work } from './work.ts';

/** How long the console shows a scenario's verdict before it returns to the lab's own workload. */
const VERDICT_MS = 60_000;
const WORKERS_END_MS_MAX = 2_000;
const NAME = 'lab';

export interface SupervisorOptions {
  readonly stop: Stop;
  readonly workload: boolean;
  readonly queue: boolean;
  readonly monitoring: MonitoringPlan | null;
}

export async function supervise(
  lab: Lab,
  { stop, workload, queue, monitoring }: SupervisorOptions,
): Promise<number> {
  const { signal } = stop;
  const board = new LabStatusBoard(lab);
  void board.follow(signal);
  const stopMonitoring = monitoring && startMonitoring(monitoring, lab, stop);
  const workers = Promise.all([
    queue && runQueue(lab, () => board.faults, signal),
    workload && runSensor(lab.access, signal),
  ]).catch(({ message }: Error) => stop.fail(message));
  try {
    if (workload) await work({ lab, board, stop: signal, hurry: stop.hurry });
    await untilAborted(signal);
    lab.printer.emit('stopping', 'stopping');
    // Without a majority, the workers cannot return their jobs.
    await Promise.race([workers, sleep(WORKERS_END_MS_MAX, null, { ref: false })]);
    return EXIT.fine;
  } finally {
    await stopMonitoring?.();
  }
}

/**
 * Starts the monitoring programs in the background, because Grafana can take minutes. Returns a function that stops
 * them.
 */
function startMonitoring(plan: MonitoringPlan, lab: Lab, stop: Stop): () => Promise<void> {
  const monitoring = new Monitoring(plan, lab);
  const starting = monitoring
    .start()
    .catch((error: Error) => stop.fail(`Cannot start monitoring: ${error.message}`));
  return async () => {
    await monitoring.stop();
    await starting;
  };
}

/** Prints the agents' events, and reports the lab's workload to them while no other scenario runs. */
class LabStatusBoard implements StatusBoard {
  readonly #lab: Lab;
  readonly #agents: Agents;
  #shown: ScenarioView | null = null;
  #shownSince = 0;
  /** The node whose agent sent the last view. Reports go there, so that they do not wait for a frozen agent. */
  #followed: string | null = null;
  readonly #stallMeter = new StallMeter();
  /** The last leadership message that was printed. */
  #leadership: string | null = null;
  /** Checks the history of the lab's clients. Null without a workload. */
  audit: Audit | null = null;
  /** The active faults. */
  faults: ClusterView['faults'] = [];

  constructor(lab: Lab) {
    const { cluster } = lab;
    this.#lab = lab;
    this.#agents = agentsOf(cluster.describe(), cluster.token);
  }

  async follow(signal: AbortSignal): Promise<void> {
    const { printer, cluster } = this.#lab;
    await follow({
      urls: cluster.describe().agents.map(({ url }) => url),
      signal,
      onView: (view) => this.#observe(view),
      onEvent: ({ kind, node, text }) => {
        if (signal.aborted || text.startsWith(`${NAME}:`)) return;
        if (kind === 'leader') this.#printLeadership(text, node);
        else printer.emit(kind, text, { node });
      },
    });
  }

  #observe(view: ClusterView): void {
    const { scenario, leader, term } = view;
    this.faults = view.faults;
    this.#followed = view.node;
    const isScenarioRunning = scenario !== null && scenario.name !== NAME && !hasFinished(scenario);
    this.audit?.observe(view, isScenarioRunning, performance.now());
    this.#stallMeter.observe(view, performance.now());
    // An agent sends no event for a leader that it finds on its first poll, but the user should still see it.
    if (leader !== null && this.#leadership === null)
      this.#printLeadership(`${leader} is leader, term ${term}`, leader);
    if (scenario?.name !== this.#shown?.name || scenario?.state !== this.#shown?.state) {
      this.#shownSince = performance.now();
    }
    // A verdict does not cover a later fault, so the lab's own status may replace it immediately.
    if (view.faults.length > 0) this.#shownSince = Number.NEGATIVE_INFINITY;
    this.#shown = scenario;
  }

  /** Prints each leader once, although it appears both as an event and in the view. */
  #printLeadership(text: string, node: string | null): void {
    if (text === this.#leadership) return;
    this.#leadership = text;
    this.#lab.printer.emit('leader', text, { node });
  }

  recordWrite(): void {
    this.#stallMeter.recordWrite(performance.now());
  }

  async report(work: Omit<ScenarioView, 'name' | 'recoveredAfterMs' | 'standstill'>): Promise<string | null> {
    const shown = this.#shown;
    const mayShow =
      shown === null ||
      shown.name === NAME ||
      (hasFinished(shown) && performance.now() - this.#shownSince > VERDICT_MS);
    const { longestMs: recoveredAfterMs, last } = this.#stallMeter;
    const standstill = last === null ? {} : { standstill: last };
    // A report without `pausable` means that the clients have stopped permanently, which is not a stall.
    const stalledForMs = work.pausable === undefined ? null : this.#stallMeter.ongoingMs(performance.now());
    const stall = stalledForMs === null ? {} : { stalledForMs };
    return mayShow
      ? this.#agents.report(
          { name: NAME, recoveredAfterMs, ...standstill, ...stall, ...work },
          this.#followed,
        )
      : null;
  }
}

function hasFinished({ state }: ScenarioView): boolean {
  return state !== 'running' && state !== 'checking';
}
