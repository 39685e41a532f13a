/**
 * Scenario: an administrator removes members until two are left, n1 (the leader) and n2, and then removes n1.
 *
 * n2 does not hear of this last change, since the link from n1 to n2 is cut. n1 hears no answer and steps down. n2
 * cannot be elected, since n1's log is longer (Raft dissertation §4.2.2). So n1 must stand for election once more and
 * commit its own removal.
 */

import type { Member } from '../../core/raft/configuration.ts';
import type { QuietTime, Steps } from '../run.ts';

const ELECTED_MS_MAX = 10_000;
/** Time for one change. The leader refuses a change while another is under way; the administrator then asks again. */
const CHANGE_MS_MAX = 1_000;
const TRIES = 10;
/** Longer than a leader goes on leading when no server answers it. */
const ALONE_MS_MAX = 3_000;

export function* leaveOneServer({ network, leader, administer, pass, fail }: QuietTime): Steps {
  /** The members, once their configuration is committed. Empty before that, and while there is no leader. */
  const members = (): readonly Member[] => {
    const raft = leader()?.server?.inside.raft;
    if (raft?.serving !== true || raft.log.configurationIndex > raft.commitIndex) return [];
    return raft.configuration.members;
  };
  const isLed = (): boolean => members().length > 0;
  const remove = (node: string): void => administer((client) => client.members.remove(node));

  for (let tries = 0; (yield* pass(ELECTED_MS_MAX, isLed)) && members().length > 2; tries++) {
    const count = members().length;
    if (tries === TRIES) return fail(`none of ${count} members can be removed`);
    const one = members().find(({ node }) => node !== leader()?.node) as Member;
    remove(one.node);
    if (yield* pass(CHANGE_MS_MAX, () => isLed() && members().length < count)) tries = 0;
  }
  if (!(yield* pass(ELECTED_MS_MAX, () => isLed() && members().every(({ voter }) => voter)))) return;
  const last = leader();
  const other = members().find(({ node }) => node !== last?.node);
  if (last === null || other === undefined) return;
  network.cut(last.node, other.node, 1);
  // Straight into n1's log: a client's request would be an entry of its own, which n2 would have to confirm first.
  const raft = last.server?.inside.raft;
  const left = raft?.configuration.members.filter(({ node }) => node !== last.node) ?? [];
  raft?.proposeConfiguration({ ...raft.configuration, members: left });
  yield* pass(ALONE_MS_MAX, () => last.server?.inside.raft.role !== 'leader');
  network.cut(last.node, other.node, -1);
  if (!(yield* pass(ELECTED_MS_MAX, isLed)))
    fail(`no server can be elected since ${last.node} was removed, which alone knows of it`);
}
