/**
 * Scenario: n3 restarts with an empty disk just as a new leader is elected, and the other voters' disks stall. The
 * leader must not demote n3 until it has committed an entry of its own term (invariants.ts).
 */

import type { ServerProcess } from '../world/server-process.ts';
import type { ScenarioContext, Steps } from './context.ts';

const ELECTION_MS_MAX = 10_000;
/** Longer than the leader takes to conclude that a member has lost its disk. */
const STALL_MS = 2_500;

/** `members`: the servers of the converged cluster. */
export function* changeMembershipEarly(
  { events, leader, advance }: ScenarioContext,
  members: readonly ServerProcess[],
): Steps {
  const oldLeader = leader();
  const raft = oldLeader?.raft;
  const wipedServer = members.find((member) => member !== oldLeader);
  if (!oldLeader || !raft || !wipedServer) return;
  if (members.length < 3 || raft.configuration.members.some(({ voter }) => !voter)) return;
  for (const server of [oldLeader, wipedServer]) server.kill();
  wipedServer.wipe();
  for (const server of [oldLeader, wipedServer]) server.start();
  if (!(yield* advance(ELECTION_MS_MAX, () => leader() !== null))) return;
  const stalledServers = members.filter((member) => member !== leader() && member !== wipedServer);
  for (const { disk } of stalledServers) disk.stalledUntil = events.now + STALL_MS;
  yield* advance(STALL_MS);
}
