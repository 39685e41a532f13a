/**
 * Computes the tc(8) commands for network faults, without running them. The root qdisc is a prio qdisc whose first
 * three bands carry all other traffic unchanged. Each peer has its own band with a netem qdisc.
 *
 * Only datagrams from this server's port to the peer's port pass through that netem; SSH, HTTP and client traffic never
 * matches. tc shapes outgoing traffic only, so the peer's agent shapes the other direction.
 *
 * The clients share one more band. Its filters exempt the datagrams to the peers, and then select all others from the
 * server's port. The kernel tries filters in the order of their bands, so this band must follow those of the peers.
 *
 * Later IP fragments have no ports, and would bypass netem. So a second filter drops the first IP fragment of each large
 * datagram, and the server falls back to datagrams that fit one packet.
 *
 * Invariants: the root is created once and does not change while a fault is active, because a change drops queued
 * packets. A netem qdisc is replaced rather than changed, because `change` keeps old parameters. Only our own handles
 * are modified.
 */

import {
  FAULT_KINDS,
  kindsWhere,
  NETEM_OPTIONS,
  type NetemOptions,
  valuesOf,
} from '../../../core/base/fault-kinds.ts';
import { CLIENTS } from '../../../core/base/faults.ts';
import type { NetworkFault, NetworkTarget } from '../guard-protocol.ts';
import { endpointsOf, type PeerEndpoint, peersOf } from './route.ts';

/** The root's handle. It is unusual enough to distinguish our qdisc from another program's. */
export const ROOT_HANDLE = 'b7a:';
const BANDS = 16;
/** Bands 1 to 3 carry all other traffic, using the kernel's default priority map. */
export const LEAF_BANDS: readonly number[] = Array.from({ length: BANDS - 3 }, (_, index) => index + 4);
const PRIOMAP = '1 2 2 2 1 2 0 0 1 1 1 1 1 1 1 1'.split(' ');
/** The band that this map gives to ordinary traffic, such as the server's. */
const ORDINARY_BAND = 2;
/** The queue limit of one netem qdisc. The server's own shaper has the same limit. */
export const QUEUED_DATAGRAMS_MAX = 10_000;
/** netem stores jitter as 32-bit signed nanoseconds, and silently reduces a larger value. */
const JITTER_MS_MAX = 2_147;
/** A filter's preference is the handle of its netem. Filters of one preference share a protocol, so IPv6 adds this. */
export const IPV6_PREFERENCE = 0x8000;
/** With these tags, handles lie above the root's and below 8000:, from where the kernel assigns its own. */
const TAG_MIN = 0x100;
const TAG_COUNT = 1_789;

/** Rate limits need the policer anyway, whereas a plain drop would need one more kernel module. */
const DROP = 'action police rate 8kbit burst 1514 conform-exceed drop/drop'.split(' ');

/** The offset is 0, and more fragments follow. */
const FIRST_IPV4_FRAGMENT = 'match u16 0x2000 0x3fff at 6';
/** A later fragment has data in the place of the ports, which could equal the server's port by chance. */
const NO_LATER_IPV4_FRAGMENT = 'match u16 0 0x1fff at 6';

interface Filter {
  readonly isIpv6: boolean;
  readonly match: readonly string[];
  readonly matchFirstIpFragment: readonly string[];
  /** True if the matching datagrams bypass the netem. */
  readonly isExemption?: true;
}

/** The configuration of one band: the filters that select its datagrams, and the netem arguments. */
export interface Leaf {
  readonly faultIds: readonly string[];
  readonly peers: readonly string[];
  readonly filters: readonly Filter[];
  /** The policer of a rate limit, which drops excess datagrams before they are queued. */
  readonly police: readonly string[];
  readonly netem: readonly string[];
}

type Refusal = Pick<Leaf, 'faultIds' | 'peers'> & { readonly problem: string };

/** Returns the fault with the parameters that netem will apply. */
export function withinNetemLimits<Fault extends { readonly jitterMs?: number }>(fault: Fault): Fault {
  return (fault.jitterMs ?? 0) > JITTER_MS_MAX ? { ...fault, jitterMs: JITTER_MS_MAX } : fault;
}

/** Returns the bands for the faults on one device. A fault that the kernel cannot combine with older ones is refused. */
export function planLeaves(
  faults: readonly NetworkFault[],
  device: string,
): { leaves: Leaf[]; refused: Refusal[] } {
  const accepted: NetworkFault[] = [];
  const refused: Refusal[] = [];
  let leaves: Leaf[] = [];
  for (const fault of faults.filter((each) => peersVia(device, each).length > 0)) {
    const together = [...accepted, fault];
    const exclusive = together.find(({ kind }) => FAULT_KINDS[kind].tc?.needsOnlyNetem);
    const planned =
      exclusive === undefined ? leafPerPeer(together, device) : shareNetem(leafPerPeer(together, device));
    if (planned === null) {
      const others = accepted.map(({ id }) => id).join(', ');
      const problem = `${exclusive?.kind} cannot be combined with different faults or a rate limit towards another peer or the clients; clear ${others} first, or put all faults on the link to one peer`;
      refused.push({ faultIds: [fault.id], peers: peersVia(device, fault), problem });
    } else {
      accepted.push(fault);
      leaves = planned;
    }
  }
  return { leaves, refused };
}

function peersVia(device: string, fault: NetworkFault): string[] {
  const { devices, peers } = fault.target;
  if (fault.peer === CLIENTS) return Object.values(devices).includes(device) ? [CLIENTS] : [];
  return peersOf(fault).filter((node) => devices[node] === device && peers[node] !== undefined);
}

function leafPerPeer(faults: readonly NetworkFault[], device: string): Leaf[] {
  const nodes = [...new Set(faults.flatMap((fault) => peersVia(device, fault)))].sort();
  // The clients come last, in case the leaves are merged into one.
  nodes.sort((a, b) => Number(a === CLIENTS) - Number(b === CLIENTS));
  return nodes.map((node) => {
    const matching = faults.filter((fault) => peersVia(device, fault).includes(node));
    const { target } = matching[0] as NetworkFault;
    return {
      faultIds: matching.map(({ id }) => id),
      peers: [node],
      filters: node === CLIENTS ? clientFilters(target) : peerFilters(target, node),
      police: policerArguments(matching),
      netem: netemArguments(matching),
    };
  });
}

/**
 * Sends all peers' datagrams through one netem, because the kernel allows no second one beside a duplicating one.
 * Returns null if the peers need different arguments, or would have to share a rate.
 */
function shareNetem(leaves: Leaf[]): Leaf[] | null {
  const [first, ...others] = leaves as [Leaf, ...Leaf[]];
  if (others.some(({ netem, police }) => police.length > 0 || netem.join() !== first.netem.join()))
    return null;
  const faultIds = [...new Set(leaves.flatMap((leaf) => leaf.faultIds))];
  const peers = leaves.flatMap((leaf) => leaf.peers);
  return [{ ...first, faultIds, peers, filters: leaves.flatMap((leaf) => leaf.filters) }];
}

function peerFilters(target: NetworkTarget, node: string): Filter[] {
  return endpointsOf(target, node).map((endpoint) => filterTo(endpoint, target.port));
}

function filterTo({ host, port, isIpv6 }: PeerEndpoint, ownPort: number): Filter {
  const ip = isIpv6 ? 'ip6' : 'ip';
  const destination = `match ${ip} dst ${host}/${isIpv6 ? 128 : 32}`;
  const udp = `${udpFrom(ownPort, isIpv6)} match ${ip} dport ${port} 0xffff`;
  const firstIpFragment = isIpv6
    ? `${firstIpv6FragmentFrom(ownPort)} match u16 ${port} 0xffff at 50`
    : `${udp} ${FIRST_IPV4_FRAGMENT}`;
  return {
    isIpv6,
    match: `${destination} ${udp}`.split(' '),
    matchFirstIpFragment: `${destination} ${firstIpFragment}`.split(' '),
  };
}

/** A server that listens on all addresses may have clients of both IP versions. */
function clientFilters(target: NetworkTarget): Filter[] {
  const { port, peers } = target;
  const toPeers = Object.keys(peers)
    .sort()
    .flatMap((node) => peerFilters(target, node));
  return [
    ...toPeers.map((filter) => ({ ...filter, isExemption: true }) as const),
    {
      isIpv6: false,
      match: `${udpFrom(port, false)} ${NO_LATER_IPV4_FRAGMENT}`.split(' '),
      matchFirstIpFragment: `${udpFrom(port, false)} ${FIRST_IPV4_FRAGMENT}`.split(' '),
    },
    {
      isIpv6: true,
      match: udpFrom(port, true).split(' '),
      matchFirstIpFragment: firstIpv6FragmentFrom(port).split(' '),
    },
  ];
}

function udpFrom(port: number, isIpv6: boolean): string {
  const ip = isIpv6 ? 'ip6' : 'ip';
  return `match ${ip} protocol 17 0xff match ${ip} sport ${port} 0xffff`;
}

/** IPv6 has the fields of FIRST_IPV4_FRAGMENT in a header of 8 bytes before the ports. */
function firstIpv6FragmentFrom(port: number): string {
  return `match ip6 protocol 44 0xff match u32 0x11000001 0xff00fff9 at 40 match u16 ${port} 0xffff at 48`;
}

function policerArguments(faults: readonly NetworkFault[]): string[] {
  for (const fault of faults) {
    const action = FAULT_KINDS[fault.kind].tc?.action?.(valuesOf(fault));
    if (action !== undefined) return ['action', ...action.split(' ')];
  }
  return [];
}

function netemArguments(faults: readonly NetworkFault[]): string[] {
  let options: NetemOptions = {};
  for (const kind of kindsWhere(({ tc }) => tc !== undefined)) {
    const fault = faults.find((candidate) => candidate.kind === kind);
    if (fault !== undefined)
      options = { ...options, ...FAULT_KINDS[kind].tc?.netem(valuesOf(fault), options) };
  }
  // In netem a duplicate replaces a lost datagram, so it would pass through a partition.
  if (options.loss === '100%') options = { ...options, duplicate: '0%' };
  const args = NETEM_OPTIONS.flatMap((name) =>
    options[name] === undefined ? [] : [name, ...options[name].split(' ')],
  );
  return ['limit', String(QUEUED_DATAGRAMS_MAX), ...args];
}

export const classOf = (band: number): string => `${ROOT_HANDLE}${band.toString(16)}`;

/**
 * The number that marks a server's handles and filters, so that the kernel's listing shows their owner. Two servers on
 * one address share it if their ports differ by a multiple of TAG_COUNT, so `parseTree` also compares the port.
 */
export function tagOf({ owner, port }: Pick<NetworkTarget, 'owner' | 'port'>): number {
  let hash = 0;
  for (const character of owner.replace(/:\d+$/, ''))
    hash = ((hash + character.charCodeAt(0)) * 131) % TAG_COUNT;
  return TAG_MIN + ((hash + port) % TAG_COUNT);
}

interface Place {
  readonly band: number;
  readonly tag: number;
}

export const handleOf = ({ band, tag }: Place): number => tag * BANDS + band - 1;

/** Returns the band for a new leaf, or undefined if none is free in the required order. */
export function chooseBand(
  { peers }: Pick<Leaf, 'peers'>,
  bands: {
    readonly free: readonly number[];
    readonly ofPeers: readonly number[];
    readonly ofClients: number | undefined;
  },
): number | undefined {
  const { free, ofPeers, ofClients = BANDS + 1 } = bands;
  if (peers.includes(CLIENTS)) return free.findLast((band) => ofPeers.every((other) => other < band));
  return free.find((band) => band < ofClients);
}

export function addRoot(device: string): string[] {
  const root = ['dev', device, 'root', 'handle', ROOT_HANDLE];
  return ['qdisc', 'add', ...root, 'prio', 'bands', String(BANDS), 'priomap', ...PRIOMAP];
}

export function addLeaf(
  device: string,
  { netem, filters, police }: Leaf,
  place: Place,
  dropsIpFragments = true,
): string[][] {
  const [parent, handle] = [classOf(place.band), handleOf(place)];
  return [
    ['qdisc', 'add', 'dev', device, 'parent', parent, 'handle', `${handle.toString(16)}:`, 'netem', ...netem],
    ...filters.flatMap(({ isIpv6, match, matchFirstIpFragment, isExemption }) => {
      const add = [
        ...['filter', 'add', 'dev', device, 'parent', ROOT_HANDLE, 'protocol', isIpv6 ? 'ipv6' : 'ip'],
        ...['pref', String(handle + (isIpv6 ? IPV6_PREFERENCE : 0)), 'u32'],
      ];
      if (isExemption)
        return [matchFirstIpFragment, match].map((keys) => [
          ...add,
          ...keys,
          'flowid',
          classOf(ORDINARY_BAND),
        ]);
      // Filters of one preference apply in the order in which they were added.
      return [
        ...(dropsIpFragments ? [[...add, ...matchFirstIpFragment, 'flowid', parent, ...DROP]] : []),
        [...add, ...match, 'flowid', parent, ...police],
      ];
    }),
  ];
}

/** Without its filters the band gets no new datagrams, so deleting the netem loses only those that it holds back. */
export function removeBand(
  device: string,
  band: { readonly number: number; readonly hasQdisc: boolean; readonly preferences: readonly number[] },
): string[][] {
  const parent = ['dev', device, 'parent'];
  return [
    ...band.preferences.map((preference) => [
      'filter',
      'del',
      ...parent,
      ROOT_HANDLE,
      'pref',
      String(preference),
    ]),
    ...(band.hasQdisc ? [['qdisc', 'del', ...parent, classOf(band.number)]] : []),
  ];
}
