/**
 * Scenario: an administrator changes n3's address, and the response is lost. A second administrator changes it back.
 * The first request is then retransmitted and must have no effect, because its sequence number has been used.
 */

import type { Client } from '../../core/client/client.ts';
import { findMember } from '../../core/raft/configuration.ts';
import type { ScenarioContext, Steps } from './context.ts';

const ELECTION_MS_MAX = 10_000;
const NEW_ADDRESS = '10.0.9.9:7700';
/** The time limit for each address change. A client waits at least one second for a response. */
const CHANGE_MS_MAX = 900;
const RESPONSE_MS_MAX = 11_000;

export function* retryMembershipChange(context: ScenarioContext): Steps {
  const { network, startClient, administer, advance, fail } = context;
  // The other voters must be able to commit the changes.
  const roles = yield* context.awaitRoles();
  if (roles === null) return;
  const { oldLeader, raft, follower: movedServer } = roles;
  const { term } = raft;
  const { node, address } = movedServer;
  const hasAddress = (expected: string): boolean =>
    findMember(raft.log.configurationAt(raft.commitIndex), node)?.address === expected;

  let isConnected = false;
  const change = async (client: Client): Promise<void> => {
    await client.kv.put('x', 'y');
    isConnected = true;
    await client.members.add(node, NEW_ADDRESS);
  };
  const life = startClient(({ client }) => change(client).catch(() => {}), 'impatient');
  if (!(yield* advance(ELECTION_MS_MAX, () => isConnected)))
    return fail('an administrator is not served on a healthy cluster');
  network.cut(oldLeader.node, life.name, 1);
  const isMoved = yield* advance(CHANGE_MS_MAX, () => hasAddress(NEW_ADDRESS));
  administer(({ members }) => members.add(node, address));
  const isMovedBack = isMoved && (yield* advance(CHANGE_MS_MAX, () => hasAddress(address)));
  network.cut(oldLeader.node, life.name, -1);
  yield* advance(RESPONSE_MS_MAX, () => life.isDone);
  life.dead = true;
  // A different leader would not know the result of the change.
  if (isMovedBack && raft.role === 'leader' && raft.term === term && !hasAddress(address))
    fail(`${node} is moved to ${NEW_ADDRESS} a second time, because the request was retransmitted`);
}
