/**
 * Scenario: an administrator shrinks the cluster to n1 (the leader) and n2, and then removes n1.
 *
 * The link from n1 to n2 is cut, so n2 misses this change and n1 steps down. n2 cannot be elected, because n1's log is
 * longer (Raft dissertation §4.2.2). n1 must therefore campaign again and commit its own removal.
 */

import type { Member } from '../../core/raft/configuration.ts';
import type { ScenarioContext, Steps } from './context.ts';

const ELECTION_MS_MAX = 10_000;
/** Time for one membership change. The leader rejects concurrent changes, and the administrator retries. */
const CHANGE_MS_MAX = 1_000;
const TRIES = 10;
/** Longer than a leader takes to step down without a quorum. */
const STEP_DOWN_MS_MAX = 3_000;

export function* leaveOneServer(context: ScenarioContext): Steps {
  const { network, leader, administer, advance, fail } = context;
  /** The members, once their configuration is committed. Empty before that, and while there is no leader. */
  const members = (): readonly Member[] => {
    const raft = leader()?.raft;
    if (raft?.serving !== true || raft.log.configurationIndex > raft.commitIndex) return [];
    return raft.configuration.members;
  };
  const hasLeader = (): boolean => members().length > 0;
  const remove = (node: string): void => administer((client) => client.members.remove(node));

  for (let tries = 0; (yield* advance(ELECTION_MS_MAX, hasLeader)) && members().length > 2; tries++) {
    const count = members().length;
    if (tries === TRIES) return fail(`none of ${count} members can be removed`);
    const candidate = members().find(({ node }) => node !== leader()?.node) as Member;
    remove(candidate.node);
    if (yield* advance(CHANGE_MS_MAX, () => hasLeader() && members().length < count)) tries = 0;
  }
  if (!(yield* advance(ELECTION_MS_MAX, () => hasLeader() && members().every(({ voter }) => voter)))) return;
  const last = leader();
  const other = members().find(({ node }) => node !== last?.node);
  if (last === null || other === undefined) return;
  network.cut(last.node, other.node, 1);
  // Propose directly: a client request would add an entry that n2 must acknowledge first.
  const raft = last.raft;
  const remaining = raft?.configuration.members.filter(({ node }) => node !== last.node) ?? [];
  raft?.proposeConfiguration({ ...raft.configuration, members: remaining });
  yield* advance(STEP_DOWN_MS_MAX, () => last.raft?.role !== 'leader');
  network.cut(last.node, other.node, -1);
  if (!(yield* advance(ELECTION_MS_MAX, hasLeader)))
    fail(`no leader is elected after the removal of ${last.node}, which only that server has in its log`);
}
