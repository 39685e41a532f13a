/**
 * The faults that a server can inject into itself: into its datagrams to and from other servers, into those that it
 * sends to clients, and into its disk. Their kinds are in fault-kinds.ts.
 *
 * Invariants:
 * - A fault has a deadline and ends by itself.
 * - Only a fault whose peer is CLIENTS touches the datagrams to clients, and none touches those from clients.
 */

import { FAULT_KINDS, type KindWith, kindsWhere, PARAMETER_RANGES } from './fault-kinds.ts';

export { REORDER_DELAY_MS } from './fault-kinds.ts';

export type DiskFaultKind = KindWith<{ place: 'disk' }>;
export type NetworkFaultKind = KindWith<{ place: 'network' }>;
type ServerFaultKind = DiskFaultKind | NetworkFaultKind;

/** On the wire, a fault kind is encoded as its index in this list. */
export const SERVER_FAULT_KINDS = kindsWhere(
  ({ place }) => place !== 'process',
) as readonly ServerFaultKind[];

export const FAULT_DIRECTIONS = ['in', 'out', 'both'] as const;
type FaultDirection = (typeof FAULT_DIRECTIONS)[number];

/** The `peer` of a fault that acts on the datagrams that a server sends to its clients. No node can have this id. */
export const CLIENTS = 'its clients';

/** A network or disk fault that a server injects into itself. */
export interface ServerFault {
  /** The kind of fault, such as 'delay' or 'slow-disk'. */
  readonly kind: ServerFaultKind;
  /** The server at the other end, null for all servers, or 'its clients'. Always null for disk faults. */
  readonly peer: string | null;
  /** The direction, relative to the server that has the fault. */
  readonly direction: FaultDirection;
  /** For delay and slow-disk: the added latency. */
  readonly delayMs: number;
  /** For delay: the maximum random deviation from `delayMs`. */
  readonly jitterMs: number;
  /** For loss, duplicate, reorder and corrupt: the share of the datagrams, above 0 and up to 100. */
  readonly percent: number;
  /** For rate: the bandwidth limit. */
  readonly kilobitsPerSecond: number;
}

/** An active fault. */
export interface StandingFault {
  /** The id under which the fault was added. */
  readonly id: string;
  /** The fault's kind and parameters. */
  readonly fault: ServerFault;
  /** The time until the fault expires. */
  readonly remainingMs: number;
  /** How many datagrams or disk operations the fault has dropped, delayed, changed or refused. */
  readonly hits: number;
}

/** The maximum duration of a fault. */
export const FAULT_TTL_MS_MAX = 3_600_000;
/** How many faults one server may have at a time. */
export const FAULTS_MAX = 64;
const FAULT_DELAY_MS_MAX = PARAMETER_RANGES.delayMs[1];
const FAULT_RATE_KILOBITS_MAX = PARAMETER_RANGES.kilobitsPerSecond[1];
export const FAULT_ID_PATTERN = /^[a-z0-9-]{1,64}$/;

/** True if `kind` acts on a server's disk. */
export function isDiskFault(kind: string): kind is DiskFaultKind {
  return SERVER_FAULT_KINDS.some(
    (candidate) => candidate === kind && FAULT_KINDS[candidate].place === 'disk',
  );
}

/** True if `kind` acts on the datagrams between servers. */
export function isNetworkFault(kind: string): kind is NetworkFaultKind {
  return SERVER_FAULT_KINDS.some(
    (candidate) => candidate === kind && FAULT_KINDS[candidate].place === 'network',
  );
}

/** Validates a fault's parameters. Returns an error message, or null if they are valid. */
export function faultProblem(fault: ServerFault): string | null {
  const { kind, delayMs, jitterMs, percent, kilobitsPerSecond } = fault;
  const { needs, takes, canTargetClients } = FAULT_KINDS[kind];
  if (fault.peer === CLIENTS && !(canTargetClients && fault.direction === 'out')) {
    return `${kind} with the direction ${fault.direction} cannot act on clients`;
  }
  if (needs.includes('percent') && !(percent > 0 && percent <= 100)) {
    return `${kind} needs a percent above 0 and up to 100, not ${percent}`;
  }
  if (needs.includes('delayMs') && !(delayMs > 0 && delayMs <= FAULT_DELAY_MS_MAX)) {
    return `${kind} needs a delay above 0 and up to ${FAULT_DELAY_MS_MAX} ms, not ${delayMs}`;
  }
  if (takes.includes('jitterMs') && !(jitterMs >= 0 && jitterMs <= delayMs)) {
    return `a jitter of ${jitterMs} ms is not between 0 and the delay of ${delayMs} ms`;
  }
  if (
    needs.includes('kilobitsPerSecond') &&
    !(kilobitsPerSecond >= 1 && kilobitsPerSecond <= FAULT_RATE_KILOBITS_MAX)
  ) {
    return `${kind} needs 1 to ${FAULT_RATE_KILOBITS_MAX} kbit/s, not ${kilobitsPerSecond}`;
  }
  return null;
}
