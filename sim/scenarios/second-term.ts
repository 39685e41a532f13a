/**
 * Scenario: the outgoing links of the leader n1 are cut when a client releases its lock, and the client crashes. n2 is
 * elected and overwrites the release in n1's log. When n1 becomes leader again, it must not wait for that release, but
 * revoke the grant when its lease expires.
 */

import { CLOCK_DRIFT_MAX } from '../../core/base/limits.ts';
import type { ScenarioContext, Steps } from './context.ts';

const LOCK = 'files';
const TTL_MS = 1_600;
const ELECTION_MS_MAX = 10_000;
const SLACK_MS = 3_000;
/** A leadership transfer may fail and is retried. */
const TRIES = 5;
const TRANSFER_MS = 1_000;

export function* regainLeadership(context: ScenarioContext): Steps {
  const { network, servers, leader, isServing, startClient, administer, advance, fail } = context;
  const roles = yield* context.awaitRoles();
  if (roles === null) return;
  const { oldLeader, raft } = roles;
  let isHeld = false;
  let isReleasing = false;
  const holder = startClient(async ({ client, clock }) => {
    const handle = await client.lock(LOCK, { ttlMs: TTL_MS });
    isHeld = true;
    while (!isReleasing) await clock.pause(1);
    await handle.release();
  });
  if (!(yield* advance(SLACK_MS, () => isHeld)))
    return fail(`no client gets lock ${LOCK} on a healthy cluster`);

  const heal = network.block([oldLeader], servers);
  const { lastIndex } = raft.log;
  isReleasing = true;
  yield* advance(SLACK_MS, () => raft.log.lastIndex > lastIndex);
  holder.dead = true;
  yield* advance(ELECTION_MS_MAX, () => leader() !== oldLeader && isServing());
  heal();
  for (let tries = 0; tries < TRIES && leader() !== oldLeader; tries++) {
    administer(({ members }) => members.transferLeader(oldLeader.node));
    yield* advance(TRANSFER_MS, () => leader() === oldLeader && isServing());
  }
  if (leader() !== oldLeader) return;

  const next = startClient(({ client }) => client.lock(LOCK, { ttlMs: TTL_MS }));
  if (!(yield* advance(TTL_MS * (1 + 2 * CLOCK_DRIFT_MAX) + SLACK_MS, () => next.isDone)))
    fail(`${oldLeader.node} is leader again and never revokes lock ${LOCK}, whose release was overwritten`);
  next.dead = true;
}
