/** Describes the largest datagram that each network path between servers delivers, for `status` and `doctor`. */

import type { ClusterStatus } from '../../core/index.ts';

interface DatagramSizeGroup {
  readonly bytes: number;
  /** The smallest datagram size that was repeatedly lost; 0 if none was. */
  readonly lostBytes: number;
  /** Such as `n1 → n2`. */
  readonly paths: string[];
}

/**
 * Groups the paths by datagram size, smallest first. Omits servers that do not report sizes, and paths from and to
 * members that are unreachable, whose measurements are stale.
 */
export function pathSizes(status: ClusterStatus): readonly DatagramSizeGroup[] {
  const sizes = new Map<string, DatagramSizeGroup>();
  const cutOff = status.members.flatMap(({ id, reachable }) => (reachable ? [] : id));
  for (const { status: view } of status.servers) {
    const metrics = new Map(view?.metrics.map(({ name, value }) => [name, value]));
    for (const { id } of status.members) {
      const bytes = metrics.get(`peer_datagram_bytes.${id}`);
      if (view === null || bytes === undefined || cutOff.includes(id) || cutOff.includes(view.node)) continue;
      const lostBytes = metrics.get(`peer_datagram_lost_bytes.${id}`) ?? 0;
      const key = `${bytes} ${lostBytes}`;
      const size = sizes.get(key) ?? { bytes, lostBytes, paths: [] };
      size.paths.push(`${view.node} → ${id}`);
      sizes.set(key, size);
    }
  }
  return [...sizes.values()].sort((a, b) => a.bytes - b.bytes);
}

/** Formats one group, such as `datagrams of 1232 bytes arrive, those of 1452 bytes are lost: n1 → n2`. */
export function describeDatagramSize({ bytes, lostBytes, paths }: DatagramSizeGroup): string {
  const lost = lostBytes === 0 ? '' : `, those of ${lostBytes} bytes are lost`;
  return `datagrams of ${bytes} bytes arrive${lost}: ${paths.join(', ')}`;
}
