// A made-up status of three nodes, and a `bramble` that only prints it.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import type { ClusterStatus } from '#core/index.ts';

export const IDS = ['pi1', 'pi2', 'pi3'];

/** A member's metrics where they differ from a healthy one's, or what else ails it. */
export type Ailment = Readonly<Record<string, number>> | 'down' | 'cut off' | 'learner';

/** Has only the fields that the previous release prints too. */
export function statusWith(
  leader: string | null,
  ailments: Readonly<Record<string, Ailment>> = {},
): ClusterStatus {
  const members = IDS.map((id) => ({
    id,
    address: `${id}:7700`,
    voter: ailments[id] !== 'learner',
    reachable: ailments[id] !== 'down' && ailments[id] !== 'cut off',
  }));
  const servers = IDS.map((node) => {
    const ailment = ailments[node];
    const values = { commit_index: 5_000, applied_index: 5_000, ...(typeof ailment === 'object' && ailment) };
    const metrics = Object.entries(values).map(([name, value]) => ({ name, value }));
    return { status: ailment === 'down' ? null : { node, leader, members, metrics } };
  });
  // A member that responds to the command counts as reachable here, whatever the leader says.
  const merged = members.map((member) => ({ ...member, reachable: ailments[member.id] !== 'down' }));
  return { leader, clusterId: 'c1', members: merged, servers } as unknown as ClusterStatus;
}

/** Returns a PATH with that program. Without a status, no server responds. */
export function pathWithStatus(folder: string, status: object | null, exitCode = 0): string {
  const script =
    status === null ? 'echo no response >&2; exit 5' : `echo '${JSON.stringify(status)}'; exit ${exitCode}`;
  writeFileSync(join(folder, 'bramble'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return `${folder}:${process.env.PATH}`;
}
