/** Transfers leadership to another voter before the leader shuts down (dissertation §3.10). */

import type { Clock } from '../../base/ports.ts';
import type { Raft } from '../../raft/raft.ts';
import type { ReadyProcessor } from './interface.ts';
import type { Policy } from './policy.ts';

/** How long a stopping leader waits until another voter has taken over. */
const TRANSFER_MS_MAX = 2_000;

/** Resolves when this server is no longer the leader, when no voter can take over, or on timeout. */
export async function transferBeforeShutdown(options: {
  readonly raft: Raft;
  readonly policy: Policy;
  readonly clock: Clock;
  readonly replica: ReadyProcessor;
}): Promise<void> {
  const { raft, policy, clock, replica } = options;
  const deadline = clock.now() + TRANSFER_MS_MAX;
  while (raft.role === 'leader' && clock.now() < deadline) {
    const successor = policy.bestSuccessor({ needsRoom: false });
    if (successor === null) return;
    if (!raft.transferring) raft.transferTo(successor, clock.now(), { atOnce: false });
    replica.processReady();
    await new Promise<void>((resolve) => clock.after(10, resolve));
  }
}
