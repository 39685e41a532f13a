/** The output that the commands of the grid and the search share. */

import process from 'node:process';
import { type Finding, MEASURES, type Sampler, SEEDS_MIN, summarize } from '../grid/comparison.ts';

export const print = (line: string): void => void process.stdout.write(`${line}\n`);
const round = (value: number): number => Number(value.toFixed(value < 100 ? 1 : 0));

export function describeFinding({ measure, mean, release, releaseMean }: Finding): string {
  return `${measure} is ${round(mean)}, and ${round(releaseMean)} in ${release}`;
}

export async function describeMeans(sample: Sampler, version: string): Promise<string> {
  const runs = await sample(version, SEEDS_MIN);
  return MEASURES.filter((measure) => measure in runs[0]!)
    .map((measure) => `${measure} ${round(summarize(runs, measure).mean)}`)
    .join(', ');
}
