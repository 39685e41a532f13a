// Runs jobs side by side within a capacity.

export interface Schedulable {
  readonly name: string;
  /** The share of the capacity that the job takes while it runs. */
  readonly weight: number;
  /** Jobs of the same lane run one at a time. */
  readonly lane?: string;
  /** The name of a job that must end first, if it is in the same run. */
  readonly after?: string;
}

/**
 * Starts the jobs in their order. A job that waits for its lane or for another job is passed over. A job that waits
 * for capacity is not, since light jobs would otherwise keep a heavy one waiting until the end.
 */
export async function schedule<Job extends Schedulable>(
  jobs: readonly Job[],
  capacity: number,
  run: (job: Job) => Promise<unknown>,
): Promise<void> {
  const waiting = new Set(jobs);
  const running = new Map<Job, Promise<unknown>>();
  const isBlocked = ({ lane, after }: Job): boolean =>
    [...running.keys(), ...waiting].some(({ name }) => name === after) ||
    (lane !== undefined && [...running.keys()].some((other) => other.lane === lane));

  while (waiting.size + running.size > 0) {
    for (const job of waiting) {
      if (isBlocked(job)) continue;
      const used = [...running.keys()].reduce((sum, { weight }) => sum + weight, 0);
      if (used > 0 && job.weight > 0 && used + job.weight > capacity) break;
      waiting.delete(job);
      running.set(
        job,
        run(job).finally(() => running.delete(job)),
      );
    }
    await Promise.race(running.values());
  }
}
