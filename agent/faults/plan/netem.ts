/**
 * Network faults as tc(8) carries them out. A prio qdisc stands at the root. Its first three bands serve all other
 * traffic as before. Each peer has a band of its own, with a netem behind it. This file computes the exact commands
 * and runs none.
 *
 * Only datagrams from this server's port to the peer's port go through a netem. Those of ssh, HTTP and clients never
 * match. tc acts on datagrams that leave. The peer's agent shapes those that come back.
 *
 * Invariants: the root is made once and does not change while a fault is in force, since a change drops what is
 * queued. A netem that changes is deleted and added again, since `change` keeps old parameters. Only our own
 * handles are touched.
 */

import {
  FAULT_KINDS,
  kindsWhere,
  NETEM_OPTIONS,
  type NetemOptions,
  valuesOf,
} from '../../../core/base/fault-kinds.ts';
import type { GuardedFault, NetworkTarget } from '../guard-protocol.ts';
import { type Way, ways } from './route.ts';

/** The handle of the root. No other program is likely to use it, so it tells our qdisc from a foreign one. */
export const ROOT_HANDLE = 'b7a:';
const BANDS = 16;
/** Bands 1 to 3 serve all other traffic, by the kernel's own map of priorities. */
export const FIRST_BAND = 4;
export const PEERS_MAX = BANDS - FIRST_BAND + 1;
const PRIOMAP = '1 2 2 2 1 2 0 0 1 1 1 1 1 1 1 1'.split(' ');
/** The most datagrams that wait in one netem. The server's own shaper has the same limit. */
export const WAITING_DATAGRAMS_MAX = 10_000;

/** One peer's band: which datagrams go there, and what happens to them. */
export interface Leaf {
  readonly band: number;
  readonly match: readonly string[];
  /** The policer that drops datagrams for a narrow line before they wait. */
  readonly police: readonly string[];
  readonly netem: readonly string[];
}

type NetworkFault = GuardedFault & { readonly target: NetworkTarget };

/**
 * All peers in the order of their bands. A peer may have joined the cluster after a fault began, which then does
 * not know it.
 */
export function banded(faults: readonly NetworkFault[]): Way[] {
  return ways(Object.assign({}, ...faults.map(({ target }) => target.peers)));
}

/** The bands that the faults of one device need together. */
export function leaves(faults: readonly NetworkFault[]): Leaf[] {
  const target = faults[0]?.target;
  if (target === undefined) return [];
  return banded(faults).flatMap((way, index): Leaf[] => {
    const here = faults.filter(({ peer }) => peer === null || peer === way.node);
    if (here.length === 0) return [];
    const ip = way.isIpv6 ? 'ip6' : 'ip';
    const match = [
      ...['protocol', way.isIpv6 ? 'ipv6' : 'ip', 'pref', String(100 + FIRST_BAND + index), 'u32'],
      ...['match', ip, 'dst', `${way.host}/${way.isIpv6 ? 128 : 32}`],
      ...['match', ip, 'protocol', '17', '0xff'],
      ...['match', ip, 'sport', String(target.port), '0xffff'],
      ...['match', ip, 'dport', String(way.port), '0xffff'],
    ];
    return [{ band: FIRST_BAND + index, match, police: policeOf(here), netem: netemOf(here) }];
  });
}

function policeOf(faults: readonly NetworkFault[]): string[] {
  for (const fault of faults) {
    const action = FAULT_KINDS[fault.kind].tc?.action?.(valuesOf(fault));
    if (action !== undefined) return ['action', ...action.split(' ')];
  }
  return [];
}

function netemOf(faults: readonly NetworkFault[]): string[] {
  let options: NetemOptions = {};
  for (const kind of kindsWhere(({ tc }) => tc !== undefined)) {
    const fault = faults.find((one) => one.kind === kind);
    if (fault !== undefined)
      options = { ...options, ...FAULT_KINDS[kind].tc?.netem(valuesOf(fault), options) };
  }
  const words = NETEM_OPTIONS.flatMap((name) =>
    options[name] === undefined ? [] : [name, ...options[name].split(' ')],
  );
  return ['limit', String(WAITING_DATAGRAMS_MAX), ...words];
}

const classOf = (band: number): string => `${ROOT_HANDLE}${band.toString(16)}`;

/**
 * The commands that lead from one state of a device to the next, each as the arguments of tc. `after` has at least
 * one band. When the last fault ends, the root is deleted as a whole instead, after a check that it is ours.
 */
export function steps(device: string, before: readonly Leaf[], after: readonly Leaf[]): string[][] {
  const dev = ['dev', device];
  const root = [...dev, 'root', 'handle', ROOT_HANDLE];
  const same = (a: Leaf, b: Leaf | undefined): boolean => JSON.stringify(a) === JSON.stringify(b);
  const at = (state: readonly Leaf[], band: number) => state.find((leaf) => leaf.band === band);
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
    if (same(leaf, at(after, leaf.band))) continue;
    // Without its filter the band gets no new datagrams, so deleting the netem loses only those that it holds back.
    commands.push(filter('del', leaf), ['qdisc', 'del', ...dev, 'parent', classOf(leaf.band)]);
  }
  for (const leaf of after) {
    if (same(leaf, at(before, leaf.band))) continue;
    const handle = `${(0xb00 + leaf.band).toString(16)}:`;
    commands.push(
      ['qdisc', 'add', ...dev, 'parent', classOf(leaf.band), 'handle', handle, 'netem', ...leaf.netem],
      filter('add', leaf),
    );
  }
  return commands;
}

/** Why the kernel cannot carry out these faults together, in words; null if it can. */
export function netemProblem(faults: readonly NetworkFault[]): string | null {
  const planned = leaves(faults);
  const peers = banded(faults).length;
  if (peers > PEERS_MAX) return `${peers} peers, where tc can tell ${PEERS_MAX} apart`;
  const lone = faults.find(({ kind }) => FAULT_KINDS[kind].tc?.needsOnlyNetem);
  if (planned.length > 1 && lone !== undefined) {
    return `${lone.kind} cannot stand beside faults towards another peer (the kernel refuses such a tree)`;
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
  const root = qdiscs.find((one) => one.root === true);
  if (root === undefined || root.handle === '0:') return 'none';
  return root.handle === ROOT_HANDLE && root.kind === 'prio' ? 'bramble' : 'other';
}
