/**
 * Scenario: one client has many pending acquires, first while all servers are unreachable and then while there is no
 * leader. The acquires must take turns polling for a leader; polling independently would keep slow servers from
 * electing one (busy-machine.ts). Few elections are slow enough to expose that, so this scenario counts the requests.
 */

import { HEALTHY } from '../world/network.ts';
import type { ScenarioContext, Steps } from './context.ts';

const WAITERS = 100;
const QUEUED_MS_MAX = 20_000;
const ELECTION_MS_MAX = 60_000;
const STEP_DOWN_MS_MAX = 5_000;
/** Time for every request to detect the outage. */
const DETECTION_MS = 5_000;
const MEASUREMENT_MS = 5_000;
/** About 50 requests are sent if one acquire at a time polls for a leader, and usually over 400 if all do. */
const REQUESTS_MAX = 300;

export function* countLeaderPolls(context: ScenarioContext): Steps {
  const { network, servers, isServing, startClient, advance, fail } = context;
  let queuedCount = 0;
  let messagesSent = (): number => 0;
  const sharedClient = startClient(async ({ client, endpoint }) => {
    messagesSent = () => endpoint.counters.messagesSent;
    const onQueued = (): void => {
      queuedCount += 1;
    };
    const wait = () => client.lock('in_turns', { ttlMs: 60_000, onQueued }).catch(() => {});
    await Promise.all(Array.from({ length: WAITERS + 1 }, wait));
  });
  function* count(outage: string): Steps {
    yield* advance(DETECTION_MS);
    const before = messagesSent();
    yield* advance(MEASUREMENT_MS);
    const requests = messagesSent() - before;
    if (requests > REQUESTS_MAX)
      fail(
        `${WAITERS} pending acquires of one client send ${requests} requests in ${MEASUREMENT_MS} ms while ${outage}`,
      );
  }
  yield* advance(QUEUED_MS_MAX, () => queuedCount >= WAITERS);
  network.conditions = { ...HEALTHY, loss: 1 };
  yield* count('no server responds');
  network.conditions = HEALTHY;
  const heal = network.block(servers, servers);
  // A leader that is the only voter does not step down.
  const isLeaderless = (): boolean => servers.every(({ server }) => server?.inside.raft.serving !== true);
  if (yield* advance(STEP_DOWN_MS_MAX, isLeaderless)) yield* count('no server leads');
  heal();
  sharedClient.dead = true;
  yield* advance(ELECTION_MS_MAX, isServing);
}
