/** Decides which measurements of a cell are worse than a release's by more than the seeds' own spread. */

import type { Measured } from './simulation.ts';

interface Rule {
  readonly better: 'less' | 'more';
  /** A difference counts if it exceeds both this amount and this fraction of the release's mean. */
  readonly amount: number;
  readonly fraction: number;
  /** False if the difference is only reported. */
  readonly fails: boolean;
}

const COUNT: Rule = { better: 'less', amount: 0, fraction: 0, fails: true };
const WAIT: Rule = { better: 'less', amount: 50, fraction: 1 / 5, fails: true };

export const RULES: Record<keyof Measured, Rule> = {
  lostLocks: COUNT,
  stoppedJobs: COUNT,
  leaseLeftMs: { better: 'more', amount: 150, fraction: 0, fails: false },
  loadWaitMs: WAIT,
  writeWaitMs: WAIT,
  elections: COUNT,
  callsPerSecond: { better: 'more', amount: 0, fraction: 1 / 5, fails: true },
  datagrams: { better: 'less', amount: 0, fraction: 1 / 5, fails: false },
};

export const MEASURES = Object.keys(RULES) as (keyof Measured)[];

export const SEEDS_MIN = 3;

/**
 * Each round adds seeds, and runs only if the one before it has found a difference of that many standard errors. The
 * last one is strict, because the grid makes hundreds of comparisons.
 */
const ROUNDS = [
  { seeds: SEEDS_MIN, errors: 1.5 },
  { seeds: 6, errors: 2 },
  { seeds: 10, errors: 3.5 },
] as const;

export interface Finding {
  readonly measure: keyof Measured;
  readonly mean: number;
  readonly release: string;
  readonly releaseMean: number;
}

/** Returns the results of a version's first seeds in one cell. */
export type Sampler = (version: string, seeds: number) => Promise<readonly Measured[]>;

/** The mean of a measure, and the square of its standard error. */
export function summarize(
  runs: readonly Measured[],
  measure: keyof Measured,
): { mean: number; variance: number } {
  const mean = runs.reduce((sum, run) => sum + run[measure], 0) / runs.length;
  const squares = runs.reduce((sum, run) => sum + (run[measure] - mean) ** 2, 0);
  return { mean, variance: squares / (runs.length - 1) / runs.length };
}

export function worseBy(measure: keyof Measured, value: number, other: number): number {
  return RULES[measure].better === 'less' ? value - other : other - value;
}

/** Compares a version with one release. Whatever is worse than the better release is worse than one of them. */
export async function compare(sample: Sampler, version: string, release: string): Promise<Finding[]> {
  let findings: Finding[] = [];
  for (const { seeds, errors } of ROUNDS) {
    const [runs, releaseRuns] = [await sample(version, seeds), await sample(release, seeds)];
    findings = MEASURES.flatMap((measure) => {
      const [own, other] = [summarize(runs, measure), summarize(releaseRuns, measure)];
      const { amount, fraction } = RULES[measure];
      const margin = Math.max(
        amount,
        fraction * other.mean,
        errors * Math.sqrt(own.variance + other.variance),
      );
      const isWorse = worseBy(measure, own.mean, other.mean) > margin;
      return isWorse ? { measure, mean: own.mean, release, releaseMean: other.mean } : [];
    });
    if (findings.length === 0) break;
  }
  return findings;
}
