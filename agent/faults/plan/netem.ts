/**
 * Computes the tc(8) commands for network faults, without running them. The root qdisc is a prio qdisc whose first
 * three bands carry all other traffic unchanged. Each peer has its own band with a netem qdisc.
 *
 * Only datagrams from this server's port to the peer's port pass through netem; SSH, HTTP and client traffic never
 * matches. tc shapes outgoing traffic only, so the peer's agent shapes the other direction.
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
import type { GuardedFault, NetworkTarget } from '../guard-protocol.ts';
import { type PeerEndpoint, parseEndpoints } from './route.ts';

/** The root's handle. It is unusual enough to distinguish our qdisc from another program's. */
export const ROOT_HANDLE = 'b7a:';
const BANDS = 16;
/** Bands 1 to 3 carry all other traffic, using the kernel's default priority map. */
export const FIRST_BAND = 4;
export const PEERS_MAX = BANDS - FIRST_BAND + 1;
const PRIOMAP = '1 2 2 2 1 2 0 0 1 1 1 1 1 1 1 1'.split(' ');
/** The queue limit of one netem qdisc. The server's own shaper has the same limit. */
export const QUEUED_DATAGRAMS_MAX = 10_000;

/** The configuration of one peer's band: the filter that selects its datagrams, and the netem arguments. */
export interface Leaf {
  readonly band: number;
  readonly match: readonly string[];
  /** The policer of a rate limit, which drops excess datagrams before they are queued. */
  readonly police: readonly string[];
  readonly netem: readonly string[];
}

type NetworkFault = GuardedFault & { readonly target: NetworkTarget };

/**
 * Returns all peers in band order. It merges the peers of all faults, because a fault does not know peers that joined
 * after it started.
 */
export function peersByBand(faults: readonly NetworkFault[]): PeerEndpoint[] {
  return parseEndpoints(Object.assign({}, ...faults.map(({ target }) => target.peers)));
}

/** Returns the bands for all faults on one device. */
export function leaves(faults: readonly NetworkFault[]): Leaf[] {
  const target = faults[0]?.target;
  if (target === undefined) return [];
  return peersByBand(faults).flatMap((endpoint, index): Leaf[] => {
    const matching = faults.filter(({ peer }) => peer === null || peer === endpoint.node);
    if (matching.length === 0) return [];
    const ip = endpoint.isIpv6 ? 'ip6' : 'ip';
    const match = [
      ...['protocol', endpoint.isIpv6 ? 'ipv6' : 'ip', 'pref', String(100 + FIRST_BAND + index), 'u32'],
      ...['match', ip, 'dst', `${endpoint.host}/${endpoint.isIpv6 ? 128 : 32}`],
      ...['match', ip, 'protocol', '17', '0xff'],
      ...['match', ip, 'sport', String(target.port), '0xffff'],
      ...['match', ip, 'dport', String(endpoint.port), '0xffff'],
    ];
    return [
      {
        band: FIRST_BAND + index,
        match,
        police: policerArguments(matching),
        netem: netemArguments(matching),
      },
    ];
  });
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
  const args = NETEM_OPTIONS.flatMap((name) =>
    options[name] === undefined ? [] : [name, ...options[name].split(' ')],
  );
  return ['limit', String(QUEUED_DATAGRAMS_MAX), ...args];
}

const classOf = (band: number): string => `${ROOT_HANDLE}${band.toString(16)}`;

/**
 * Returns the tc argument lists that take a device from `before` to `after`. `after` must have at least one band: when
 * the last fault ends, the caller instead verifies that the root is ours and deletes it.
 */
export function tcCommands(device: string, before: readonly Leaf[], after: readonly Leaf[]): string[][] {
  const dev = ['dev', device];
  const root = [...dev, 'root', 'handle', ROOT_HANDLE];
  const isSameLeaf = (a: Leaf, b: Leaf | undefined): boolean => JSON.stringify(a) === JSON.stringify(b);
  const leafInBand = (state: readonly Leaf[], band: number) => state.find((leaf) => leaf.band === band);
  const filter = (action: string, leaf: Leaf): string[] =>
    action === 'add'
      ? [
          ...['filter', 'add', ...dev, 'parent', ROOT_HANDLE, ...leaf.match],
          ...['flowid', classOf(leaf.band), ...leaf.police],
        ]
      : ['filter', 'del', ...dev, 'parent', ROOT_HANDLE, ...leaf.match.slice(0, 4)];
  const commands: string[][] = [];
  if (before.length === 0) {
    commands.push(['qdisc', 'add', ...root, 'prio', 'bands', String(BANDS), 'priomap', ...PRIOMAP]);
  }
  for (const leaf of before) {
    if (isSameLeaf(leaf, leafInBand(after, leaf.band))) continue;
    // Without its filter the band gets no new datagrams, so deleting the netem loses only those that it holds back.
    commands.push(filter('del', leaf), ['qdisc', 'del', ...dev, 'parent', classOf(leaf.band)]);
  }
  for (const leaf of after) {
    if (isSameLeaf(leaf, leafInBand(before, leaf.band))) continue;
    const handle = `${(0xb00 + leaf.band).toString(16)}:`;
    commands.push(
      ['qdisc', 'add', ...dev, 'parent', classOf(leaf.band), 'handle', handle, 'netem', ...leaf.netem],
      filter('add', leaf),
    );
  }
  return commands;
}

/** Returns why the kernel cannot combine these faults, or null if it can. */
export function netemProblem(faults: readonly NetworkFault[]): string | null {
  const plannedLeaves = leaves(faults);
  const peers = peersByBand(faults).length;
  if (peers > PEERS_MAX) return `${peers} peers, but tc supports at most ${PEERS_MAX}`;
  const exclusive = faults.find(({ kind }) => FAULT_KINDS[kind].tc?.needsOnlyNetem);
  if (plannedLeaves.length > 1 && exclusive !== undefined) {
    return `${exclusive.kind} cannot be combined with faults towards another peer (the kernel refuses such a tree)`;
  }
  return null;
}

export interface Qdisc {
  readonly kind: string;
  readonly handle: string;
  readonly root?: boolean;
}

/**
 * The owner of a device's root qdisc, from the output of `tc -j qdisc show dev DEVICE`. A default root has no
 * handle of its own.
 */
export function rootOwner(qdiscs: readonly Qdisc[]): 'none' | 'bramble' | 'other' {
  const root = qdiscs.find((candidate) => candidate.root === true);
  if (root === undefined || root.handle === '0:') return 'none';
  return root.handle === ROOT_HANDLE && root.kind === 'prio' ? 'bramble' : 'other';
}
