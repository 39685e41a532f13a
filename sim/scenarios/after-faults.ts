/** Runs the scripts of a run's scenarios (names.ts) after the faults have healed. */

import { describeProgress } from '../checks/agreement.ts';
import type { ServerProcess } from '../world/server-process.ts';
import { interruptSnapshotFetch } from './broken-fetch.ts';
import type { ScenarioContext, Steps } from './context.ts';
import { rejectFromStaleState } from './denial-from-memory.ts';
import { changeMembershipEarly } from './early-change.ts';
import { leaveOneServer } from './last-server.ts';
import { retryAfterTenMinutes } from './late-retry.ts';
import { longRun } from './long-run.ts';
import { loseReleases } from './lost-release.ts';
import type { Extra, Scenarios } from './names.ts';
import { retryMembershipChange } from './repeated-change.ts';
import { overwritePendingWrites } from './replaced-write.ts';
import { regainLeadership } from './second-term.ts';
import { rejoinWithSlowDisk } from './slow-return.ts';
import { stallDisksInTurn } from './spreading-stall.ts';
import { deliverDelayedEntries } from './stuck-entries.ts';
import { suspendClient } from './suspended-client.ts';
import { stallWithUnappliedEntries } from './unapplied-entries.ts';

export function* runSlowScenarios(seed: number, { additions }: Scenarios, context: ScenarioContext): Steps {
  if (additions.has('long-run')) yield* longRun(context);
  if (additions.has('suspension')) yield* suspendClient(context);
  if (additions.has('lost-releases')) yield* loseReleases(seed, context);
  if (additions.has('stale-rejection')) yield* rejectFromStaleState(context);
  if (additions.has('late-retry')) yield* retryAfterTenMinutes(context);
}

interface ConvergedRun {
  readonly extra: Extra;
  readonly members: readonly ServerProcess[];
}

/** Runs the scenarios that require a converged cluster. Returns true if the cluster must converge again. */
export function* runConvergedScenarios(
  { extra, members }: ConvergedRun,
  context: ScenarioContext,
): Steps<boolean> {
  switch (extra) {
    case 'recipes':
    case 'mixed-releases':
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
    case 'stuck-entries':
      yield* deliverDelayedEntries(context);
      return true;
    case 'unapplied-entries':
      yield* stallWithUnappliedEntries(context);
      yield* stallDisksInTurn(context);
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
