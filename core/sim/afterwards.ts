/** Scenarios that take long. Only some runs try them, after the faults are over. */

import { longRun } from './long-run.ts';
import { loseReleases } from './lost-release.ts';
import type { QuietTime, Steps } from './run.ts';
import { somebodyAmong } from './somebody.ts';
import { repeatAfterTenMinutes } from './ten-minutes.ts';
import { travel } from './traveller.ts';

const LONG_EVERY = 35;
const TRAVEL_EVERY = 9;
const LOST_RELEASES_EVERY = 11;
/** Ten simulated minutes take some ten seconds. */
const TEN_MINUTES_EVERY = 105;

export function* afterwards(seed: number, quiet: QuietTime): Steps {
  if (seed % LONG_EVERY === 0) yield* longRun(quiet);
  if (seed % TRAVEL_EVERY === 0) yield* travel(quiet);
  if (seed % LOST_RELEASES_EVERY === 0) yield* loseReleases(seed, quiet);
  if (seed % TEN_MINUTES_EVERY === 0) yield* repeatAfterTenMinutes(quiet, somebodyAmong(quiet));
}
