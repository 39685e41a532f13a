/** Finds what is worse in a situation. Most show no difference, so a single seed decides whether further ones run. */

import { compare, compareOnce, type Finding, RULES, type Sampler } from '../grid/comparison.ts';
import { listedCause } from './costs.ts';
import type { Situation } from './situations.ts';

export interface Comparison {
  readonly version: string;
  readonly release: string;
  /** If true, the known costs are confirmed and returned too. */
  readonly withListed?: boolean;
}

export async function search(
  situation: Situation,
  sample: Sampler,
  { version, release, withListed = false }: Comparison,
): Promise<Finding[]> {
  const matters = (finding: Finding): boolean =>
    RULES[finding.measure].fails && (withListed || listedCause(situation, finding) === undefined);
  const suspected = await compareOnce(sample, version, release, { seeds: 1, errors: 0 });
  return suspected.some(matters) ? compare(sample, version, release, matters) : [];
}
