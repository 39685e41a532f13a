/** What the commands of the grid and the search share: the releases that they compare, and their output. */

import process from 'node:process';
import { type Finding, MEASURES, type Sampler, SEEDS_MIN, summarize } from '../grid/comparison.ts';
import { TODAY } from './grid-results.ts';
import { SIMULATED } from './releases.ts';

export const print = (line: string): void => void process.stdout.write(`${line}\n`);
const round = (value: number): number => Number(value.toFixed(value < 100 ? 1 : 0));

/**
 * The releases that a version is compared with: the last two before it, and those in `better`. An accepted cost names
 * the releases that are better, so that its limit still holds once later releases share that cost.
 */
export function releasesBefore(version: string, better: readonly string[] = []): string[] {
  const versions = [...SIMULATED.map((release) => release.version), TODAY];
  const at = versions.indexOf(version);
  if (at < 1) throw new Error(`--version is ${version}, not one of ${versions.slice(1).join(', ')}`);
  return versions.slice(0, at).filter((release, index) => index >= at - 2 || better.includes(release));
}

export function describeFinding({ measure, mean, release, releaseMean }: Finding): string {
  return `${measure} is ${round(mean)}, and ${round(releaseMean)} in ${release}`;
}

export async function describeMeans(sample: Sampler, version: string): Promise<string> {
  const runs = await sample(version, SEEDS_MIN);
  return MEASURES.filter((measure) => measure in runs[0]!)
    .map((measure) => `${measure} ${round(summarize(runs, measure).mean)}`)
    .join(', ');
}
