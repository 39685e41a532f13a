/** The simulator's output: one report per run, and a summary with coverage figures. */

import { ENTRIES_MIN, FAULT_KINDS_MIN, type FaultRun, LEADERS_MIN } from '../faults/simulation.ts';
import type { Run } from '../runner.ts';

/** Child processes send this to their parent, and --json prints it. */
export interface SeedReport extends Run {
  /** The command that replays a failure. */
  readonly replay: string | null;
}

/** Leaves out the history and the schedule. `flags` are those that replay the run, besides its seed. */
export function toReport(
  { history: _, schedule: __, ...run }: Run & Partial<FaultRun>,
  flags = '',
): SeedReport {
  return {
    ...run,
    replay: run.failure === null ? null : `npm run sim -- --seed ${run.seed} ${flags}`.trim(),
  };
}

export class Summary {
  seeds = 0;
  failures = 0;
  #simulatedMs = 0;
  #leaders = 0;
  #leadersMin = Number.POSITIVE_INFINITY;
  #entries = 0;
  #entriesMin = Number.POSITIVE_INFINITY;
  #operations = 0;
  #inconclusiveCount = 0;
  #faultKindsMin = Number.POSITIVE_INFINITY;
  readonly #faults = new Map<string, number>();

  readonly #hasMinimums: boolean;

  /** `hasMinimums`: the runs have fault schedules and must reach the minimum coverage. */
  constructor({ hasMinimums } = { hasMinimums: true }) {
    this.#hasMinimums = hasMinimums;
  }

  add(report: SeedReport): void {
    const { leaders, entries, faults } = report;
    this.seeds += 1;
    this.#simulatedMs += report.simulatedMs;
    this.#operations += report.operations;
    if (report.failure !== null) {
      this.failures += 1;
      return;
    }
    if (report.verdict !== null && report.verdict !== 'linearizable') this.#inconclusiveCount += 1;
    this.#leaders += leaders;
    this.#entries += entries;
    this.#leadersMin = Math.min(this.#leadersMin, leaders);
    this.#entriesMin = Math.min(this.#entriesMin, entries);
    this.#faultKindsMin = Math.min(this.#faultKindsMin, Object.keys(faults).length);
    for (const [kind, count] of Object.entries(faults))
      this.#faults.set(kind, (this.#faults.get(kind) ?? 0) + count);
  }

  get passed(): boolean {
    return this.seeds > 0 && this.failures === 0;
  }

  lines(tookMs: number): string[] {
    const { seeds, failures } = this;
    const hours = this.#simulatedMs / 3_600_000;
    const faults = [...this.#faults].sort((a, b) => b[1] - a[1]).map(([kind, count]) => `${kind} ${count}`);
    const formatMinimum = (value: number, required: number): string =>
      `at least ${value === Number.POSITIVE_INFINITY ? 0 : value} per seed, required ${required}`;
    const coverage = [
      `${this.#leaders} leaders (${formatMinimum(this.#leadersMin, LEADERS_MIN)}), ${this.#entries} entries committed (${formatMinimum(this.#entriesMin, ENTRIES_MIN)}), ${this.#operations} operations`,
      `faults by kind (${formatMinimum(this.#faultKindsMin, FAULT_KINDS_MIN)}): ${faults.join(', ') || 'none'}`,
    ];
    return [
      `${seeds} ${seeds === 1 ? 'seed' : 'seeds'}: ${hours.toFixed(2)} simulated hours in ${(tookMs / 1_000).toFixed(0)} s (${(this.#simulatedMs / tookMs).toFixed(0)} times as fast)`,
      ...(this.#hasMinimums
        ? coverage
        : [
            `${this.#leaders} leaders, ${this.#entries} entries committed, ${this.#operations} operations`,
            ...(faults.length > 0 ? [`faults by kind: ${faults.join(', ')}`] : []),
          ]),
      ...(this.#inconclusiveCount > 0
        ? [`${this.#inconclusiveCount} histories exceeded the checker's limits`]
        : []),
      seeds === 0
        ? 'NOTHING WAS RUN: give --seeds 1 or more, or --for more time'
        : failures === 0
          ? 'no violation'
          : `${failures} ${failures === 1 ? 'VIOLATION' : 'VIOLATIONS'}`,
    ];
  }
}
