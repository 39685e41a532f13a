// The faults that the console can inject: their names, settings and labels.

import type { FaultKind, FaultRequest, FaultView } from '../../../agent/api.ts';
import { describeFault } from '../../../agent/faults/describe.ts';
import { type Amount, FAULT_KINDS, type KindRow, kindsWhere } from '../../../core/base/fault-kinds.ts';
import { CLIENTS } from '../../../core/base/faults.ts';
import { withUnit } from '../format.ts';

export interface FaultOption extends Pick<KindRow, 'label' | 'hint' | 'amount' | 'secondsMax'> {
  readonly kind: FaultKind;
}

/** Faults of a link between two servers, with partition first. */
export const LINK_FAULTS: readonly FaultOption[] = [
  { kind: 'partition', ...FAULT_KINDS.partition },
  ...toOptions(kindsWhere(({ place }) => place === 'network').filter((kind) => kind !== 'partition')),
];

/** Faults of a single server, including isolating it. */
export const SERVER_FAULTS: readonly FaultOption[] = toOptions(
  kindsWhere(({ place }) => place !== 'network'),
).toSpliced(2, 0, {
  kind: 'partition',
  ...FAULT_KINDS.partition,
  ...FAULT_KINDS.partition.offerForServer,
});

/** Faults of the datagrams that a server sends to its clients. */
export const CLIENT_FAULTS: readonly FaultOption[] = toOptions(
  kindsWhere(({ canTargetClients }) => canTargetClients === true),
);

function toOptions(kinds: readonly FaultKind[]): FaultOption[] {
  return kinds.map((kind) => ({ kind, ...FAULT_KINDS[kind] }));
}

export const UNITS = { delayMs: 'ms', percent: '%', kilobitsPerSecond: 'kbit/s' } as const;

/** An amount's label: "40 ms", "1 s", "1 Mbit/s". */
export function amountLabel(field: Amount['field'], value: number): string {
  if (value < 1_000 || field === 'percent') return `${value} ${UNITS[field]}`;
  return `${value / 1_000} ${field === 'delayMs' ? 's' : 'Mbit/s'}`;
}

/** "40 ms", "20 %"; empty if the kind has no amount. */
function formatAmount(fault: FaultRequest): string {
  const field = FAULT_KINDS[fault.kind].amount?.field;
  return field === undefined ? '' : withUnit(fault[field] ?? 0, UNITS[field]);
}

export function isNetworkFault(kind: FaultKind): boolean {
  return FAULT_KINDS[kind].place === 'network';
}

/** Returns a request with the link that the agent will give its fault. */
export function withLink(request: FaultRequest): FaultView {
  const link = request.clients ? { peer: CLIENTS, direction: 'out' } : { peer: null, direction: 'both' };
  return { ...link, ...request } as FaultView;
}

/** "n1 → n2" or "n1 ↔ n2". The peer is "all" if the fault affects the links to all other servers. */
function formatLink({ node, peer, direction }: Pick<FaultView, 'node' | 'peer' | 'direction'>): string {
  const other = peer ?? 'all';
  if (direction === 'both') return `${node} ↔ ${other}`;
  return direction === 'out' ? `${node} → ${other}` : `${other} → ${node}`;
}

/** A fault's effect in two or three words, for a label in the diagram. */
export function describeEffect(fault: FaultRequest): string {
  return FAULT_KINDS[fault.kind].effect(formatAmount(fault));
}

/** The label of the button that injects this fault: "Cut n1 ↔ n2", "Pause n2", "Split n1, n2 from n3". */
export function injectLabel(request: FaultRequest): string {
  const { sides } = request;
  if (sides !== undefined) return `Split ${sides.map((side) => side.join(', ')).join(' from ')}`;
  const fault = withLink(request);
  const isOneWay = fault.direction !== 'both';
  const targetLabel =
    isNetworkFault(fault.kind) && (fault.peer !== null || isOneWay) ? formatLink(fault) : fault.node;
  return FAULT_KINDS[fault.kind].order(targetLabel, formatAmount(fault));
}

/** Replaces fault ids in an agent's message with descriptions, because the page does not show ids. */
export function replaceFaultIds(message: string, faults: readonly FaultView[]): string {
  return faults.reduce((text, fault) => text.replaceAll(fault.id, describeFault(fault)), message);
}

/**
 * Sorts partitions, pauses and kills first, for labels that show only one fault. These faults mask the effect of the
 * others.
 */
export function sortBySeverity(faults: readonly FaultView[]): readonly FaultView[] {
  const stopsAllTraffic = ({ kind }: FaultView): boolean => FAULT_KINDS[kind].stopsAll === true;
  return [...faults.filter(stopsAllTraffic), ...faults.filter((fault) => !stopsAllTraffic(fault))];
}

/** Whether a fault affects traffic from one server to another. */
export function affectsLink(fault: FaultView, from: string, to: string): boolean {
  if (!isNetworkFault(fault.kind)) return false;
  const isOutgoing = fault.node === from && (fault.peer === null || fault.peer === to);
  const isIncoming = fault.node === to && (fault.peer === null || fault.peer === from);
  return (isOutgoing && fault.direction !== 'in') || (isIncoming && fault.direction !== 'out');
}
