/**
 * Scenario: the followers' disks stall, and then the leader's does. The leader must keep leading, because no successor
 * could do better (bad-disk.ts).
 */

import { STALL_LIMIT_MS } from '../../core/base/limits.ts';
import type { ScenarioContext, Steps } from './context.ts';

const STEP_MS = 1.5 * STALL_LIMIT_MS;

export function* stallDisksInTurn({
  events,
  servers,
  advance,
  administer,
  awaitRoles,
}: ScenarioContext): Steps {
  const roles = yield* awaitRoles();
  if (roles === null) return;
  const endsAt = events.now + 2 * STEP_MS;
  for (const group of [servers.filter((server) => server !== roles.oldLeader), [roles.oldLeader]]) {
    for (const { disk } of group) disk.stalledUntil = endsAt;
    // A disk counts as stalled only while a write waits for it.
    administer(async (client) => void (await client.kv.put('spreading-stall', '')));
    yield* advance(STEP_MS);
  }
}
