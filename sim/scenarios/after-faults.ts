/** Selects, by seed, the slow scenarios that run after the faults have healed. */

import type { Extras } from '../extras.ts';
import type { QuietTime, Steps } from '../run.ts';
import type { ServerProcess } from '../world/server-process.ts';
import { breakFetchOff } from './broken-fetch.ts';
import { startCold } from './cold-start.ts';
import { denyFromMemory } from './denial-from-memory.ts';
import { changeEarly } from './early-change.ts';
import { leaveOneServer } from './last-server.ts';
import { repeatAfterTenMinutes } from './late-retry.ts';
import { longRun } from './long-run.ts';
import { loseReleases } from './lost-release.ts';
import { repeatChange } from './repeated-change.ts';
import { replaceWrites } from './replaced-write.ts';
import { leadAgain } from './second-term.ts';
import { returnSlowly } from './slow-return.ts';
import { clientStarter } from './start-client.ts';
import { freeEntries } from './stuck-entries.ts';
import { travel } from './suspended-client.ts';
import { hangWithEntries } from './unapplied-entries.ts';

const LONG_EVERY = 35;
const TRAVEL_EVERY = 9;
const LOST_RELEASES_EVERY = 11;
const DENIAL_EVERY = 13;
/** Ten simulated minutes take about ten seconds. */
const TEN_MINUTES_EVERY = 105;

export function* afterwards(seed: number, quiet: QuietTime): Steps {
  if (seed % LONG_EVERY === 0) yield* longRun(quiet);
  if (seed % TRAVEL_EVERY === 0) yield* travel(quiet);
  if (seed % LOST_RELEASES_EVERY === 0) yield* loseReleases(seed, quiet);
  if (seed % DENIAL_EVERY === 0) yield* denyFromMemory(quiet);
  if (seed % TEN_MINUTES_EVERY === 0) yield* repeatAfterTenMinutes(quiet, clientStarter(quiet));
}

interface Agreed {
  readonly seed: number;
  readonly extra: Extras['name'];
  readonly members: readonly ServerProcess[];
}

/** Runs the scenarios that require a converged cluster. Returns true if the cluster must converge again. */
export function* atTheEnd({ seed, extra, members }: Agreed, quiet: QuietTime): Steps<boolean> {
  switch (extra) {
    case 'power-cut':
      yield* replaceWrites(quiet);
      yield* startCold(quiet, members);
      return false;
    case 'stale':
      yield* leaveOneServer(quiet);
      return false;
    case 'coursework':
      yield* breakFetchOff(quiet);
      return false;
    case 'errands':
      yield* returnSlowly(quiet);
      return false;
    case 'upgrade':
      yield* leadAgain(quiet);
      yield* repeatChange(quiet);
      return false;
    case 'crowd':
      yield* changeEarly(quiet, members);
      return true;
    case 'watcher':
      yield* seed % 8 === 0 ? freeEntries(quiet) : hangWithEntries(quiet);
      return true;
  }
}
