/** Scenario: all servers lose power at once. They must recover from their disks and serve requests again. */

import { describeProgress } from '../checks/agreement.ts';
import type { ServerProcess } from '../world/server-process.ts';
import type { ScenarioContext, Steps } from './context.ts';

const RECOVERY_MS_MAX = 60_000;

export function* coldStart(
  { leader, advance, fail }: ScenarioContext,
  members: readonly ServerProcess[],
): Steps {
  for (const server of members) server.powerCut('synced');
  for (const server of members) server.start();
  const isServing = (): boolean =>
    members.every(({ server }) => server !== null) && leader()?.raft?.serving === true;
  if (!(yield* advance(RECOVERY_MS_MAX, isServing)))
    fail(`the servers do not serve a minute after a power cut: ${describeProgress(members)}`);
}
