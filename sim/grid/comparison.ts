/** Decides which measurements of a situation are worse than a release's by more than the seeds' own spread. */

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
const BATCH_WAIT: Rule = { ...WAIT, amount: 1_000 };

export const RULES = {
  lostLocks: COUNT,
  stoppedJobs: COUNT,
  failedCalls: COUNT,
  leaseLeftMs: { better: 'more', amount: 150, fraction: 0, fails: false },
  loadWaitMs: WAIT,
  writeWaitMs: WAIT,
  elections: COUNT,
  callsPerSecond: { better: 'more', amount: 0, fraction: 1 / 5, fails: true },
  datagrams: { better: 'less', amount: 0, fraction: 1 / 5, fails: false },
  parkedGoodJobs: COUNT,
  cancelledStarts: COUNT,
  goodJobsMs: BATCH_WAIT,
  batchMs: BATCH_WAIT,
  unknownStates: COUNT,
} satisfies Record<string, Rule>;

export type Measure = keyof typeof RULES;
/** A run has only the measures of its workload. The others count as 0. */
export type Result = Readonly<Partial<Record<Measure, number>>>;

export const MEASURES = Object.keys(RULES) as Measure[];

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
  readonly measure: Measure;
  readonly mean: number;
  readonly release: string;
  readonly releaseMean: number;
}

/** Returns the results of a version's first seeds in one situation. */
export type Sampler = (version: string, seeds: number) => Promise<readonly Result[]>;

/** The mean of a measure, and the square of its standard error. */
export function summarize(runs: readonly Result[], measure: Measure): { mean: number; variance: number } {
  const values = runs.map((run) => run[measure] ?? 0);
  const mean = values.reduce((sum, value) => sum + value, 0) / runs.length;
  const squares = values.reduce((sum, value) => sum + (value - mean) ** 2, 0);
  return { mean, variance: squares / Math.max(1, runs.length - 1) / runs.length };
}

export function worseBy(measure: Measure, value: number, other: number): number {
  return RULES[measure].better === 'less' ? value - other : other - value;
}

/** Returns what is worse in one round of seeds. */
export async function compareOnce(
  sample: Sampler,
  version: string,
  release: string,
  { seeds, errors }: Record<'seeds' | 'errors', number>,
): Promise<Finding[]> {
  const [runs, releaseRuns] = [await sample(version, seeds), await sample(release, seeds)];
  return MEASURES.flatMap((measure) => {
    const [own, other] = [summarize(runs, measure), summarize(releaseRuns, measure)];
    const { amount, fraction } = RULES[measure];
    const margin = Math.max(amount, fraction * other.mean, errors * Math.sqrt(own.variance + other.variance));
    const isWorse = worseBy(measure, own.mean, other.mean) > margin;
    return isWorse ? { measure, mean: own.mean, release, releaseMean: other.mean } : [];
  });
}

/**
 * Compares a version with one release. Whatever is worse than the better release is worse than one of them. No further
 * seeds run for a difference that does not matter to the caller.
 */
export async function compare(
  sample: Sampler,
  version: string,
  release: string,
  matters: (finding: Finding) => boolean = () => true,
): Promise<Finding[]> {
  let findings: Finding[] = [];
  for (const round of ROUNDS) {
    findings = (await compareOnce(sample, version, release, round)).filter(matters);
    if (findings.length === 0) break;
  }
  return findings;
}
