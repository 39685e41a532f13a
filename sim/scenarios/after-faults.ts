/** Selects, by seed, the slow scenarios that run after the faults have healed. */

import { describeProgress } from '../checks/agreement.ts';
import type { Extras } from '../faults/extras.ts';
import type { ServerProcess } from '../world/server-process.ts';
import { interruptSnapshotFetch } from './broken-fetch.ts';
import type { ScenarioContext, Steps } from './context.ts';
import { rejectFromStaleState } from './denial-from-memory.ts';
import { changeMembershipEarly } from './early-change.ts';
import { leaveOneServer } from './last-server.ts';
import { retryAfterTenMinutes } from './late-retry.ts';
import { longRun } from './long-run.ts';
import { loseReleases } from './lost-release.ts';
import { retryMembershipChange } from './repeated-change.ts';
import { overwritePendingWrites } from './replaced-write.ts';
import { regainLeadership } from './second-term.ts';
import { rejoinWithSlowDisk } from './slow-return.ts';
import { deliverDelayedEntries } from './stuck-entries.ts';
import { suspendClient } from './suspended-client.ts';
import { stallWithUnappliedEntries } from './unapplied-entries.ts';

const LONG_RUN_EVERY_SEEDS = 35;
const SUSPENSION_EVERY_SEEDS = 9;
const LOST_RELEASES_EVERY_SEEDS = 11;
const STALE_REJECTION_EVERY_SEEDS = 13;
/** This scenario is rare, because ten simulated minutes take about ten seconds of real time. */
const LATE_RETRY_EVERY_SEEDS = 105;

export function* runSlowScenarios(seed: number, context: ScenarioContext): Steps {
  if (seed % LONG_RUN_EVERY_SEEDS === 0) yield* longRun(context);
  if (seed % SUSPENSION_EVERY_SEEDS === 0) yield* suspendClient(context);
  if (seed % LOST_RELEASES_EVERY_SEEDS === 0) yield* loseReleases(seed, context);
  if (seed % STALE_REJECTION_EVERY_SEEDS === 0) yield* rejectFromStaleState(context);
  if (seed % LATE_RETRY_EVERY_SEEDS === 0) yield* retryAfterTenMinutes(context);
}

interface ConvergedRun {
  readonly seed: number;
  readonly extra: Extras['name'];
  readonly members: readonly ServerProcess[];
}

/** Runs the scenarios that require a converged cluster. Returns true if the cluster must converge again. */
export function* runConvergedScenarios(
  { seed, extra, members }: ConvergedRun,
  context: ScenarioContext,
): Steps<boolean> {
  switch (extra) {
    case 'none':
      return false;
    case 'power-cut':
      yield* overwritePendingWrites(context);
      yield* coldStart(context, members);
      return false;
    case 'stale-reader':
      yield* leaveOneServer(context);
      return false;
    case 'coursework':
      yield* interruptSnapshotFetch(context);
      return false;
    case 'rare-operations':
      yield* rejoinWithSlowDisk(context);
      return false;
    case 'upgrade':
      yield* regainLeadership(context);
      yield* retryMembershipChange(context);
      return false;
    case 'shared-client':
      yield* changeMembershipEarly(context, members);
      return true;
    case 'watcher':
      yield* seed % 8 === 0 ? deliverDelayedEntries(context) : stallWithUnappliedEntries(context);
      return true;
  }
}

const RECOVERY_MS_MAX = 60_000;

/** Scenario: all servers lose power at once. They must recover from their disks and serve requests again. */
function* coldStart({ leader, advance, fail }: ScenarioContext, members: readonly ServerProcess[]): Steps {
  for (const server of members) server.powerCut('synced');
  for (const server of members) server.start();
  const isServing = (): boolean =>
    members.every(({ server }) => server !== null) && leader()?.raft?.serving === true;
  if (!(yield* advance(RECOVERY_MS_MAX, isServing)))
    fail(`the servers do not serve a minute after a power cut: ${describeProgress(members)}`);
}
