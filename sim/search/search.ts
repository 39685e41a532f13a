/** Finds what is worse in a situation. Most show no difference, so a single seed decides whether further ones run. */

import { compare, compareOnce, type Finding, RULES, type Sampler } from '../grid/comparison.ts';
import { listedCause } from './costs.ts';
import type { Situation } from './situations.ts';

export interface Comparison {
  readonly version: string;
  readonly releases: readonly string[];
  /** If true, the known costs are confirmed and returned too. */
  readonly withListed?: boolean;
}

const RELEASES_WITHOUT_QUEUES = ['0.9.0', '0.10.0', '0.11.0'];

export const canRun = (situation: Situation, version: string): boolean =>
  situation.type !== 'batch' || !RELEASES_WITHOUT_QUEUES.includes(version);

export async function search(
  situation: Situation,
  sample: Sampler,
  { version, releases, withListed = false }: Comparison,
): Promise<Finding[]> {
  const matters = (finding: Finding): boolean =>
    RULES[finding.measure].fails && (withListed || listedCause(situation, finding) === undefined);
  const findings: Finding[] = [];
  for (const release of releases.filter((each) => canRun(situation, each))) {
    const suspected = await compareOnce(sample, version, release, { seeds: 1, errors: 0 });
    if (suspected.some(matters)) findings.push(...(await compare(sample, version, release, matters)));
  }
  return findings;
}
