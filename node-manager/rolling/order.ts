/**
 * Plans a rolling change: the order in which the nodes stop, and where their services go. No IO.
 *
 * A node is *pending* until its turn has ended, and *finished* after that, or if the change does not concern it. A service
 * that goes to a pending node must move again, so before a node stops, its services move to finished ones. The first node
 * has none unless the change spares some, so the order begins with the node that has the least to lose.
 */

import type { ServiceRow } from '../../service-manager/status/row.ts';
import type { StopVerdict } from './may-stop.ts';

/** A service or a group of them, by the name that `bramble move` takes. */
export interface Placement {
  readonly name: string;
  readonly holder: string;
  readonly standbys: readonly string[];
}

export interface PlannedMove {
  readonly name: string;
  readonly from: string;
  readonly to: string;
}

type Row = Pick<ServiceRow, 'kind' | 'name' | 'on' | 'standbys' | 'with'>;

/** A group moves as one, by its first service, and to a node that is ready for all its members if there is any. */
export function placementsOf(rows: readonly Row[]): Placement[] {
  const services = rows.filter(({ kind }) => kind === 'address' || kind === 'election');
  // Each service names at most one other, so no cycle can be reached from one that names none.
  const dependentsOf = ({ name }: Row): Row[] =>
    services.filter((row) => row.with === name).flatMap((row) => [row, ...dependentsOf(row)]);
  return services.flatMap((row) => {
    const [holder] = row.on;
    if (holder === undefined || row.with !== undefined) return [];
    const dependents = dependentsOf(row);
    const ready = row.standbys.filter((node) => dependents.every(({ standbys }) => standbys.includes(node)));
    return { name: row.name, holder, standbys: ready.length > 0 ? ready : row.standbys };
  });
}

const finishedStandby = ({ standbys }: Placement, pending: readonly string[]): string | undefined =>
  standbys.find((node) => !pending.includes(node));

/** For each service on a pending node, the move to a finished one, if there is any. */
export function planMoves(placements: readonly Placement[], pending: readonly string[]): PlannedMove[] {
  return placements.flatMap((placement) => {
    const { name, holder: from } = placement;
    const to = finishedStandby(placement, pending);
    return to !== undefined && pending.includes(from) ? { name, from, to } : [];
  });
}

/**
 * An unhealthy node goes first, because no other may stop before it. The leader goes last, so that the leadership moves
 * once. Otherwise the next node is the one with the fewest services that would have to move twice, and among equals the
 * earliest in `pending`.
 */
export function orderNodes(
  pending: readonly string[],
  cluster: Pick<StopVerdict, 'leader' | 'unhealthy'>,
  placements: readonly Placement[],
): string[] {
  const rank = (node: string): number =>
    cluster.unhealthy.includes(node) ? -1 : Number(node === cluster.leader);
  // A service without a standby waits for its node in any order.
  const detours = (node: string): number =>
    placements.filter(
      (each) =>
        each.holder === node && each.standbys.length > 0 && finishedStandby(each, pending) === undefined,
    ).length;
  const [next] = pending.toSorted((a, b) => rank(a) - rank(b) || detours(a) - detours(b));
  if (next === undefined) return [];
  const rest = pending.filter((node) => node !== next);
  return [next, ...orderNodes(rest, cluster, placements)];
}
