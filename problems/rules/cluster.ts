/** The rules for what clients notice, whatever the cause. */

import type { Facts, NodeFacts, TableFacts } from '../facts.ts';
import { LIMITS } from '../limits.ts';
import { describeOtherServers } from '../other-servers.ts';
import {
  agentOf,
  causeAt,
  type Finding,
  hears,
  linksOf,
  type Rule,
  runs,
  serverOf,
  when,
} from './finding.ts';
import { hasDiskStalled } from './nodes.ts';

const votersOf = ({ nodes }: Facts): NodeFacts[] => nodes.filter(({ isVoter }) => isVoter);
const majorityOf = (facts: Facts): number => Math.floor(votersOf(facts).length / 2) + 1;

function withoutLeader(facts: Facts, earlier: readonly Finding[]): Finding[] {
  const known = facts.nodes.filter(serverOf);
  if (known.length === 0 && facts.nodes.some(({ server }) => server === 'unknown')) return [];
  const mayRun = votersOf(facts).filter(
    (node) => (node.server === 'unknown' && node.agent === 'unknown') || runs(facts, node),
  );
  // A server with the wrong key cannot know whether the others have a leader.
  const isBlind =
    known.length > 0 &&
    known.length < majorityOf(facts) &&
    known.every(({ id }) => causeAt(earlier, ['wrong-key'], id));
  return [
    { code: 'no-leader', cause: isBlind ? 'wrong-key' : undefined },
    ...when(votersOf(facts).length > 0 && mayRun.length < majorityOf(facts), { code: 'majority-lost' }),
  ];
}

export const leadership: Rule = (facts, earlier) => {
  const { leader, nodes } = facts;
  const callers = nodes.flatMap((node) => serverOf(node)?.otherCallers ?? []);
  const otherServers = [...callers, ...(facts.otherServers ?? [])];
  const terms = nodes.flatMap((node) =>
    serverOf(node)?.leader === node.id ? (serverOf(node)?.term ?? []) : [],
  );
  // The median, because a node that is cut off again and again sees more changes.
  const changes = nodes.flatMap((node) => agentOf(node)?.leaderChanges ?? []).sort((a, b) => a - b);
  const typical = changes[Math.floor((changes.length - 1) / 2)] ?? 0;
  return [
    ...(leader === null ? withoutLeader(facts, earlier) : []),
    ...[...new Set(terms.filter((term, at) => terms.indexOf(term) < at))].map(
      (term): Finding => ({ code: 'two-leaders', term: String(term) }),
    ),
    ...when(typical >= LIMITS.leaderChanges, {
      code: 'leader-flapping',
      detail: `${typical} times in 15 minutes`,
    }),
    ...[...new Map(otherServers.map((server) => [server.node, server])).values()].map(
      (server): Finding => ({
        code: 'second-cluster',
        peer: server.node,
        ...describeOtherServers([server])[0],
      }),
    ),
    ...when(facts.slowFailover !== undefined, { code: 'slow-failover', ...facts.slowFailover }),
  ];
};

export const haveWritesStalled = ({ writeStallMs = 0 }: Pick<Facts, 'writeStallMs'>): boolean =>
  writeStallMs >= LIMITS.writes.stalledMs;

export const writes: Rule = (facts) => {
  const leader = facts.nodes.find(({ id }) => id === facts.leader);
  if (leader === undefined) return [];
  const text = `writes have stalled for ${Math.floor((facts.writeStallMs ?? 0) / 1_000)} s`;
  return [
    ...(haveWritesStalled(facts)
      ? [{ code: 'writes-stalled', text } as const]
      : when(agentOf(leader)?.areWritesLate, { code: 'writes-late' })),
    ...when(serverOf(leader)?.isNotServing, { code: 'not-serving', node: leader.id }),
  ];
};

/** How many more voters can fail before the quorum is lost: -1 if it is lost, and null if the facts do not say. */
export function faultTolerance(facts: Facts): number | null {
  const voters = votersOf(facts);
  const leader = facts.nodes.find(({ id }) => id === facts.leader);
  const unreachable = leader && serverOf(leader)?.unreachable;
  if (
    unreachable === undefined &&
    voters.some(({ server, agent }) => server === 'unknown' && agent === 'unknown')
  )
    return null;
  if (leader === undefined || haveWritesStalled(facts)) return -1;
  // Without the leader's agent, the followers show who has a leader.
  const connected = voters.filter((node) =>
    unreachable ? !unreachable.includes(node.id) : serverOf(node)?.leader !== null && runs(facts, node),
  );
  const writing = connected.filter(
    (node) => !serverOf(node)?.isDiskReadOnly && !hasDiskStalled(serverOf(node)),
  );
  const followers = connected.flatMap(({ id }) => (id === leader.id ? [] : id));
  const broken = linksOf(facts).filter(
    (link) => !hears(link) && followers.includes(link.node) && followers.includes(link.peer),
  );
  const cutsOf = (id: string): number =>
    new Set(broken.flatMap(({ node, peer }) => (node === id ? peer : peer === id ? node : []))).size;
  // A new leader needs links to a majority. So cut links cost one failure once a majority of the voters has one, and a
  // second once one more voter than that has two. With seven or more voters, further ones are not counted.
  const majority = majorityOf(facts);
  const costs = [0, 1].filter(
    (cuts) => followers.filter((id) => cutsOf(id) > cuts).length >= majority + cuts,
  );
  return Math.max(-1, writing.length - majority - costs.length);
}

export const tolerance: Rule = (facts) =>
  when(votersOf(facts).length > 2 && faultTolerance(facts) === 0, {
    code: 'no-tolerance',
    cause: 'alert-only',
  });

/** The table's problem, if it has one. */
export function fullness({ used, limit, unit }: TableFacts): 'table-full' | 'table-nearly-full' | null {
  if (limit === 0 || used <= LIMITS.tableShare * limit) return null;
  return limit - used < (unit === 'bytes' ? LIMITS.entryBytes : 1) ? 'table-full' : 'table-nearly-full';
}

/** A server without a leader may be cut off or removed, with stale tables. */
export const limits: Rule = ({ nodes }) => {
  const usage = nodes.flatMap((node) => (serverOf(node)?.leader ? (serverOf(node)?.tables ?? []) : []));
  const fullest = new Map(usage.toSorted((a, b) => a.used - b.used).map((each) => [each.table, each]));
  return [...fullest.values()].flatMap((each) => {
    const { table, used, limit, unit } = each;
    const code = fullness(each);
    return code === null ? [] : { code, table, detail: `${used} of ${limit} ${unit}` };
  });
};
