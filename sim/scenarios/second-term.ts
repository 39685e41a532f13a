/**
 * Scenario: the outgoing links of the leader n1 are cut when a client releases its lock, and the client crashes. n2 is
 * elected and overwrites the release in n1's log. When n1 becomes leader again, it must not wait for that release, but
 * revoke the grant when its lease expires.
 */

import { CLOCK_DRIFT_MAX } from '../../core/base/limits.ts';
import { votersOf } from '../../core/raft/configuration.ts';
import type { ScenarioContext, Steps } from '../run.ts';
import type { ServerProcess } from '../world/server-process.ts';
import { clientStarter } from './start-client.ts';

const LOCK = 'files';
const TTL_MS = 1_600;
const ELECTION_MS_MAX = 10_000;
const SLACK_MS = 3_000;
/** A leadership transfer may fail and is retried. */
const TRIES = 5;
const TRANSFER_MS = 1_000;

export function* regainLeadership(context: ScenarioContext): Steps {
  const { network, servers, leader, administer, advance, fail } = context;
  const isServing = (): boolean => leader()?.server?.inside.raft.serving === true;
  if (!(yield* advance(ELECTION_MS_MAX, isServing))) return;
  const oldLeader = leader() as ServerProcess;
  const raft = oldLeader.server?.inside.raft;
  if (raft === undefined || votersOf(raft.configuration).length < 3) return;
  const startClient = clientStarter(context);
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

  const cut = (change: 1 | -1): void => {
    for (const { node } of servers) if (node !== oldLeader.node) network.cut(oldLeader.node, node, change);
  };
  cut(1);
  const { lastIndex } = raft.log;
  isReleasing = true;
  yield* advance(SLACK_MS, () => raft.log.lastIndex > lastIndex);
  holder.dead = true;
  yield* advance(ELECTION_MS_MAX, () => leader() !== oldLeader && isServing());
  cut(-1);
  for (let tries = 0; tries < TRIES && leader() !== oldLeader; tries++) {
    administer(({ members }) => members.transferLeader(oldLeader.node));
    yield* advance(TRANSFER_MS, () => leader() === oldLeader && isServing());
  }
  if (leader() !== oldLeader) return;

  let isAcquired = false;
  const next = startClient(async ({ client }) => {
    await client.lock(LOCK, { ttlMs: TTL_MS });
    isAcquired = true;
  });
  if (!(yield* advance(TTL_MS * (1 + 2 * CLOCK_DRIFT_MAX) + SLACK_MS, () => isAcquired)))
    fail(`${oldLeader.node} is leader again and never revokes lock ${LOCK}, whose release was overwritten`);
  next.dead = true;
}
