/** Before a leader stops, it hands the leadership to another voter (dissertation §3.10). */

import type { Clock } from '../../base/ports.ts';
import type { Raft } from '../../raft/raft.ts';
import type { Policy } from './policy.ts';

/** How long a stopping leader waits until another voter has taken over. */
const HANDOVER_MS_MAX = 2_000;

/**
 * Resolves when this server no longer leads, when no voter can take over, or when the time is up. `pump` does what Raft
 * asks for.
 */
export async function handOver(options: {
  readonly raft: Raft;
  readonly policy: Policy;
  readonly clock: Clock;
  readonly pump: () => void;
}): Promise<void> {
  const { raft, policy, clock, pump } = options;
  const until = clock.now() + HANDOVER_MS_MAX;
  while (raft.role === 'leader' && clock.now() < until) {
    const successor = policy.bestSuccessor({ needsRoom: false });
    if (successor === null) return;
    if (!raft.transferring) raft.transferTo(successor, clock.now(), { atOnce: false });
    pump();
    await new Promise<void>((resolve) => clock.after(10, resolve));
  }
}
