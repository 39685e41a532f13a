/**
 * Computes the nft(8) script for partitions, without running it. Each server has a table with sets of partitioned peers.
 * Each element has a timeout, after which the kernel removes it.
 *
 * Only datagrams between this server's port and the peer's port are dropped; SSH, HTTP and client traffic never
 * matches.
 *
 * Invariant: the script replaces the whole table in one transaction, so other partitions are never interrupted.
 */

import type { NetworkFault } from '../guard-protocol.ts';
import { endpointsOf, type PeerEndpoint, peersOf } from './route.ts';

/** The name of the table of a fault's server. */
export function tableOf({ target: { owner } }: NetworkFault): string {
  return `bramble_faults_${owner.replace(/\W/g, '_')}`;
}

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
function cuts(fault: NetworkFault): { readonly set: string; readonly endpoint: PeerEndpoint }[] {
  const targets = peersOf(fault).flatMap((node) => endpointsOf(fault.target, node));
  return SETS.filter(({ direction }) => fault.direction === 'both' || fault.direction === direction).flatMap(
    (set) =>
      targets.filter(({ isIpv6 }) => isIpv6 === set.isIpv6).map((endpoint) => ({ set: set.name, endpoint })),
  );
}

/** `now` is the current time on the same clock as the faults' `endsAt`. */
export function nftScript(table: string, faults: readonly NetworkFault[], now: number): string {
  // The table is first added in case it is missing, so that neither command fails.
  const deleteTable = [`add table inet ${table}`, `delete table inet ${table}`];
  const port = faults[0]?.target.port;
  if (port === undefined) return `${deleteTable.join('\n')}\n`;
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
    ...deleteTable,
    `table inet ${table} {`,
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

export interface NftTable {
  /** The listing without counters and remaining times. Empty if there is no table. */
  readonly content: string;
  /** The datagrams that each set element has dropped since the table was last replaced. */
  readonly packets: ReadonlyMap<string, number>;
}

/** A partition's keys in `NftTable.packets`. */
export function elementsOf(fault: NetworkFault): string[] {
  return cuts(fault).map(({ set, endpoint }) => `${set} ${endpoint.host} . ${endpoint.port}`);
}

/** Parses the output of `nft list table`. The JSON form of nft 1.0.6 garbles a table's flags. */
export function parseTable(listing: string): NftTable {
  const packets = new Map<string, number>();
  for (const [, set, elements = ''] of listing.matchAll(/set (\w+) \{[^}]*elements = \{([^}]*)\}/g)) {
    for (const element of elements.split(',')) {
      packets.set(
        `${set} ${/\S+ \. \d+/.exec(element)?.[0]}`,
        Number(/packets (\d+)/.exec(element)?.[1] ?? 0),
      );
    }
  }
  const rules = listing.replace(/elements = \{[^}]*\}/g, '');
  return { content: [rules, ...[...packets.keys()].sort()].join('\n'), packets };
}
