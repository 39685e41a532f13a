// Runs a workload until its rate has stopped rising. V8 needs some seconds to optimize bramble's code, and the other
// systems fill caches and open connections.

/** The rate is steady once this many intervals in a row have not exceeded the best one before them by STEADY_GAIN. */
export const STEADY_INTERVALS = 3;
export const STEADY_GAIN = 0.05;
const INTERVALS_MAX = 20;

/** `measureRate` runs the workload for one interval. Resolves to the number of intervals. */
export async function warmUp(measureRate: () => Promise<number>): Promise<number> {
  const rates: number[] = [];
  const isSteady = (): boolean =>
    rates.length > STEADY_INTERVALS &&
    Math.max(...rates.slice(-STEADY_INTERVALS)) <=
      (1 + STEADY_GAIN) * Math.max(...rates.slice(0, -STEADY_INTERVALS));
  while (rates.length < INTERVALS_MAX && !isSteady()) rates.push(await measureRate());
  return rates.length;
}
