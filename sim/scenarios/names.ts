/** The scenarios of the fault simulation. A run has those that its caller names, and others that its seed draws. */

import { Prng } from '../../core/base/prng.ts';

/** Extra workloads, most with a script that follows the faults. Each costs time, so a run has exactly one. */
const DRAWN_EXTRAS = [
  'stuck-entries',
  'unapplied-entries',
  'rare-operations',
  'coursework',
  'power-cut',
  'upgrade',
  'stale-reader',
  'shared-client',
] as const;
/** No seed draws these. `recipes` replaces the usual workload, and `mixed-releases` needs git history. */
const NAMED_EXTRAS = ['recipes', 'mixed-releases'] as const;

/** Any run may have these in addition: one run in this many. The slow ones are rare. */
const ADDITIONS = {
  'five-servers': 6,
  idle: 4,
  suspension: 9,
  'lost-releases': 11,
  'stale-rejection': 13,
  'long-run': 35,
  // Ten simulated minutes take about ten seconds of real time.
  'late-retry': 105,
  damage: 3,
} as const;

const EXTRAS = [...DRAWN_EXTRAS, ...NAMED_EXTRAS];

export type Extra = (typeof EXTRAS)[number];
export type Addition = keyof typeof ADDITIONS;
export type ScenarioName = Extra | Addition;

export const SCENARIO_NAMES: readonly ScenarioName[] = [...EXTRAS, ...(Object.keys(ADDITIONS) as Addition[])];

export interface Scenarios {
  readonly extra: Extra;
  readonly additions: ReadonlySet<Addition>;
}

/** Naming a scenario that the seed draws anyway does not change the run. */
export function chooseScenarios(seed: number, named: readonly string[]): Scenarios {
  const unknown = named.find((name) => !SCENARIO_NAMES.some((known) => known === name));
  if (unknown !== undefined)
    throw new Error(`there is no scenario "${unknown}"; the scenarios are ${SCENARIO_NAMES.join(', ')}`);
  // The previous release can serve the recipes' workload, since that scenario changes only the servers.
  const hasBoth = named.includes('recipes') && named.includes('mixed-releases');
  const extras = EXTRAS.filter((name) => named.includes(name) && !(hasBoth && name === 'recipes'));
  if (extras.length > 1) throw new Error(`the scenarios ${extras.join(' and ')} exclude each other`);
  const prng = new Prng(seed).fork().fork();
  const drawn = prng.pick(DRAWN_EXTRAS);
  const additions = Object.entries(ADDITIONS)
    .filter(([name, every]) => prng.chance(1 / every) || named.includes(name))
    .map(([name]) => name as Addition);
  return { extra: extras[0] ?? drawn, additions: new Set(additions) };
}
