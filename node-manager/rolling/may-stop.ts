/** Decides whether the cluster can lose a node for a reboot or a restart. No IO. */

import type { ClusterStatus } from '../../core/index.ts';
import { type Ailment, cannotCommit, ownAilments, standingAilments } from '../../problems/ailments.ts';
import { metricsOf } from '../../problems/server-facts.ts';

/**
 * Why the cluster cannot count on a member to commit writes, or null if it still can. This is stricter than the list of
 * problems, because the stop takes the cluster's last spare vote. A slow disk passes at a later attempt.
 */
const OBSTACLES: Readonly<Record<Ailment, string | null>> = {
  silent: 'does not respond',
  stopping: 'is shutting down',
  'disk-read-only': 'has a read-only disk',
  'disk-full': 'has a full disk',
  'disk-low': null,
  'disk-stalled': 'has a stalled disk',
  'disk-busy': 'has a stalled disk',
  'no-leader': 'has no leader',
  // Such a server still votes, and the rest of an upgrade is its remedy.
  'not-serving': null,
  'cut-off': 'is cut off from the leader',
  behind: 'has not caught up',
  learner: 'is still a learner',
  'writes-stalled': 'leads, but cannot commit writes',
};

export interface StopVerdict {
  readonly leader: string | null;
  readonly unhealthy: readonly string[];
  /** Empty if the node may stop. */
  readonly obstacles: readonly string[];
}

/**
 * `inventory` has the member IDs that the playbook knows. `target` may be unhealthy itself, because its restart may be the
 * repair. Without a target, every member must be healthy.
 */
export function mayStop(
  status: ClusterStatus,
  inventory: readonly string[],
  target: string | null,
): StopVerdict {
  const statusOf = (id: string | null) => status.servers.find((server) => server.status?.node === id)?.status;
  const leader = statusOf(status.leader);
  // A member that responds to this command may still be cut off from the leader.
  const { members } = leader ?? status;
  const commitIndex = (leader && metricsOf(leader)('commit_index')) ?? 0;
  const ailmentsOf = ({ id, reachable, voter }: (typeof members)[number]): Ailment[] => {
    const own = statusOf(id);
    if (!own) return ['silent'];
    const lagEntries = commitIndex - (metricsOf(own)('applied_index') ?? 0);
    return [
      ...ownAilments(own),
      ...standingAilments({
        hasLeader: Boolean(leader),
        isCutOff: !reachable,
        lagEntries,
        isLearner: !voter,
      }),
      ...(cannotCommit(own) ? (['writes-stalled'] as const) : []),
    ];
  };
  const unhealthy = members.flatMap((member) => {
    const [text] = ailmentsOf(member).flatMap((ailment) => OBSTACLES[ailment] ?? []);
    return text === undefined ? [] : { id: member.id, text };
  });
  const ids = members.map(({ id }) => id);
  return {
    leader: leader?.node ?? null,
    unhealthy: unhealthy.map(({ id }) => id),
    obstacles: [
      ...unhealthy.filter(({ id }) => id !== target).map(({ id, text }) => `${id} ${text}.`),
      ...inventory
        .filter((id) => !ids.includes(id))
        .map((id) => `${id} is not a member until site.yml has run.`),
      ...ids
        .filter((id) => !inventory.includes(id))
        .map((id) => `${id} is a member, but is not in the inventory.`),
    ],
  };
}
