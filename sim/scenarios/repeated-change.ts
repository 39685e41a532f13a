/**
 * Scenario: an administrator changes n3's address, and the response is lost. A second administrator changes it back.
 * The first request is then retransmitted and must have no effect, because its sequence number has been used.
 */

import { findMember, votersOf } from '../../core/raft/configuration.ts';
import type { ScenarioContext, Steps } from '../run.ts';
import { Life } from '../world/events.ts';

const ELECTION_MS_MAX = 10_000;
const NEW_ADDRESS = '10.0.9.9:7700';
/** The time limit for each address change. A client waits at least one second for a response. */
const CHANGE_MS_MAX = 900;
const RESPONSE_MS_MAX = 11_000;

export function* retryMembershipChange({
  events,
  network,
  servers,
  clientProcess,
  leader,
  administer,
  advance,
  fail,
}: ScenarioContext): Steps {
  const isServing = (): boolean => leader()?.server?.inside.raft.serving === true;
  if (!(yield* advance(ELECTION_MS_MAX, isServing))) return;
  const oldLeader = leader();
  const raft = oldLeader?.server?.inside.raft;
  const movedServer = servers.find(
    (candidate) => candidate !== oldLeader && raft?.progress(candidate.node)?.member.voter === true,
  );
  if (oldLeader === null || raft === undefined || movedServer === undefined) return;
  // The other voters must be able to commit the changes.
  if (votersOf(raft.configuration).length < 3) return;
  const { term } = raft;
  const { node, address } = movedServer;
  const hasAddress = (expected: string): boolean =>
    findMember(raft.log.configurationAt(raft.commitIndex), node)?.address === expected;

  const life = new Life('impatient');
  let isConnected = false;
  let hasResponse = false;
  events.soon(life, () => {
    const { client } = clientProcess.connect(life, life.name);
    const change = async (): Promise<void> => {
      await client.kv.put('x', 'y');
      isConnected = true;
      await client.members.add(node, NEW_ADDRESS);
    };
    const end = (): void => {
      hasResponse = true;
    };
    change().then(end, end);
  });
  if (!(yield* advance(ELECTION_MS_MAX, () => isConnected)))
    return fail('an administrator is not served on a healthy cluster');
  network.cut(oldLeader.node, life.name, 1);
  const isMoved = yield* advance(CHANGE_MS_MAX, () => hasAddress(NEW_ADDRESS));
  administer(({ members }) => members.add(node, address));
  const isMovedBack = isMoved && (yield* advance(CHANGE_MS_MAX, () => hasAddress(address)));
  network.cut(oldLeader.node, life.name, -1);
  yield* advance(RESPONSE_MS_MAX, () => hasResponse);
  life.dead = true;
  // A different leader would not know the result of the change.
  if (isMovedBack && raft.role === 'leader' && raft.term === term && !hasAddress(address))
    fail(`${node} is moved to ${NEW_ADDRESS} a second time, because the request was retransmitted`);
}
