/** Fetches a server's Raft trace. */
import { assert } from '../../base/assert.ts';
import type { RaftNotes } from '../../wire/raft-trace.ts';
import { checkNonNegativeInteger } from '../options/arguments.ts';
import { adaptiveBackoff } from '../request/backoff.ts';
import type { Channel } from '../request/channel.ts';
import { readFailure } from '../request/outcome.ts';

export async function fetchRaftTrace(channel: Channel, timeoutMs: number, since: number): Promise<RaftNotes> {
  const action = 'Cannot fetch the Raft trace';
  checkNonNegativeInteger(since, 'since', action);
  const { entropy, tracker } = channel;
  const body = { type: 'raft-notes', since } as const;
  const outcome = await channel.start({
    body,
    pinned: tracker.firstSeed,
    backoff: adaptiveBackoff(entropy),
    timeoutMs,
  }).outcome;
  if (outcome.type !== 'response') throw readFailure({ action }, outcome, timeoutMs);
  assert(outcome.body.type === 'raft-notes', 'the response type does not match the request');
  return outcome.body.page;
}
