/**
 * Computes the nft(8) script for partitions, without running it. A dedicated table holds sets of partitioned peers.
 * Each element has a timeout, after which the kernel removes it.
 *
 * Only datagrams between this server's port and the peer's port are dropped; SSH, HTTP and client traffic never
 * matches.
 *
 * Invariant: the script replaces the whole table in one transaction, so other partitions are never interrupted.
 */

import type { GuardedFault, NetworkTarget } from '../guard-protocol.ts';
import { type PeerEndpoint, parseEndpoints } from './route.ts';

export const TABLE = 'inet bramble_faults';

type Partition = GuardedFault & { readonly target: NetworkTarget };

/** Deletes the table. It is first added in case it is missing, so that neither command fails. */
const DELETE_TABLE = [`add table ${TABLE}`, `delete table ${TABLE}`];

interface SetRow {
  readonly name: string;
  readonly direction: 'in' | 'out';
  readonly isIpv6: boolean;
}

const SETS: readonly SetRow[] = [
  { name: 'in4', direction: 'in', isIpv6: false },
  { name: 'in6', direction: 'in', isIpv6: true },
  { name: 'out4', direction: 'out', isIpv6: false },
  { name: 'out6', direction: 'out', isIpv6: true },
];

/** The peers that a partition cuts off, each with the set that it belongs to. */
export function cuts(fault: Partition): { readonly set: string; readonly endpoint: PeerEndpoint }[] {
  const targets = parseEndpoints(fault.target.peers).filter(
    ({ node }) => fault.peer === null || fault.peer === node,
  );
  return SETS.filter(({ direction }) => fault.direction === 'both' || fault.direction === direction).flatMap(
    (set) =>
      targets.filter(({ isIpv6 }) => isIpv6 === set.isIpv6).map((endpoint) => ({ set: set.name, endpoint })),
  );
}

/** `now` is the current time on the same clock as the faults' `endsAt`. */
export function nftScript(faults: readonly Partition[], now: number): string {
  const port = faults[0]?.target.port;
  if (port === undefined) return `${DELETE_TABLE.join('\n')}\n`;
  const sets = SETS.map(({ name, isIpv6 }) => {
    const elements = faults.flatMap((fault) => {
      const seconds = Math.max(1, Math.ceil((fault.endsAt - now) / 1_000));
      const matching = cuts(fault).filter(({ set }) => set === name);
      return matching.map(({ endpoint }) => `${endpoint.host} . ${endpoint.port} timeout ${seconds}s`);
    });
    const type = isIpv6 ? 'ipv6_addr' : 'ipv4_addr';
    const elementsClause = elements.length === 0 ? '' : ` elements = { ${elements.join(', ')} }`;
    return `  set ${name} { type ${type} . inet_service; flags timeout; counter;${elementsClause} }`;
  });
  return [
    ...DELETE_TABLE,
    `table ${TABLE} {`,
    ...sets,
    '  chain input { type filter hook input priority -300; policy accept;',
    `    udp dport ${port} ip saddr . udp sport @in4 drop`,
    `    udp dport ${port} ip6 saddr . udp sport @in6 drop`,
    '  }',
    '  chain output { type filter hook output priority -300; policy accept;',
    `    udp sport ${port} ip daddr . udp dport @out4 drop`,
    `    udp sport ${port} ip6 daddr . udp dport @out6 drop`,
    '  }',
    '}',
    '',
  ].join('\n');
}

/** The parts of `nft -j list table` that this file reads. */
export interface NftListing {
  readonly nftables: readonly {
    readonly set?: {
      readonly name: string;
      readonly elem?: readonly {
        readonly elem?: {
          readonly val: { readonly concat: readonly (string | number)[] };
          readonly counter?: { readonly packets: number };
        };
      }[];
    };
  }[];
}

/**
 * Returns how many datagrams a partition has dropped since the table was last replaced, or null if the kernel has
 * expired all its elements.
 */
export function droppedBy(fault: Partition, listing: NftListing): number | null {
  const targets = new Set(cuts(fault).map(({ set, endpoint }) => `${set} ${endpoint.host} ${endpoint.port}`));
  const packetCounts = listing.nftables.flatMap(({ set }) =>
    (set?.elem ?? []).flatMap(({ elem }) => {
      const key = `${set?.name} ${elem?.val.concat.join(' ')}`;
      return targets.has(key) ? [elem?.counter?.packets ?? 0] : [];
    }),
  );
  return packetCounts.length === 0 ? null : packetCounts.reduce((sum, count) => sum + count, 0);
}
