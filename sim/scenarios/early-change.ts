/**
 * Scenario: n3 restarts with an empty disk just as a new leader is elected, and the other voters' disks stall. The
 * leader must not demote n3 until it has committed an entry of its own term (invariants.ts).
 */

import type { QuietTime, Steps } from '../run.ts';
import type { ServerProcess } from '../world/server-process.ts';

const LED_MS_MAX = 10_000;
/** Longer than the leader takes to conclude that a member has lost its disk. */
const HANGS_MS = 2_500;

/** `members`: the servers of the converged cluster. */
export function* changeEarly({ events, leader, pass }: QuietTime, members: readonly ServerProcess[]): Steps {
  const old = leader();
  const raft = old?.server?.inside.raft;
  const wiped = members.find((member) => member !== old);
  if (!old || !raft || !wiped) return;
  if (members.length < 3 || raft.configuration.members.some(({ voter }) => !voter)) return;
  for (const server of [old, wiped]) server.kill();
  wiped.wipe();
  for (const server of [old, wiped]) server.start();
  if (!(yield* pass(LED_MS_MAX, () => leader() !== null))) return;
  const hanging = members.filter((member) => member !== leader() && member !== wiped);
  for (const { disk } of hanging) disk.stalledUntil = events.now + HANGS_MS;
  yield* pass(HANGS_MS, () => false);
}
