/**
 * The faults that a server can inject into itself: into its datagrams to and from other servers, and into its disk. Their
 * kinds are in fault-kinds.ts.
 *
 * Invariants:
 * - A fault has a deadline and ends by itself.
 * - A fault never touches the clients' datagrams.
 */

import { FAULT_KINDS, type KindWith, kindsWhere, PARAMETER_RANGES } from './fault-kinds.ts';

export { REORDER_DELAY_MS } from './fault-kinds.ts';

export type DiskFaultKind = KindWith<{ place: 'disk' }>;
export type NetworkFaultKind = KindWith<{ place: 'network' }>;
type ServerFaultKind = DiskFaultKind | NetworkFaultKind;

/** A datagram names a kind by its position in this list. */
export const SERVER_FAULT_KINDS = kindsWhere(
  ({ place }) => place !== 'process',
) as readonly ServerFaultKind[];

export const FAULT_DIRECTIONS = ['in', 'out', 'both'] as const;
type FaultDirection = (typeof FAULT_DIRECTIONS)[number];

export interface ServerFault {
  readonly kind: ServerFaultKind;
  /** The server at the other end, or null for all servers. Always null for disk faults. */
  readonly peer: string | null;
  /** The direction as seen from the server that has the fault. */
  readonly direction: FaultDirection;
  /** For delay and slow-disk. */
  readonly delayMs: number;
  /** For delay: each delay is longer or shorter by up to this much. */
  readonly jitterMs: number;
  /** For loss, duplicate, reorder and corrupt: the share of the datagrams, above 0 and up to 100. */
  readonly percent: number;
  /** For rate. */
  readonly kilobitsPerSecond: number;
}

/** A fault that is in force. */
export interface StandingFault {
  readonly id: string;
  readonly fault: ServerFault;
  readonly remainingMs: number;
  /** How many datagrams or disk operations it has dropped, delayed, changed or refused. */
  readonly hits: number;
}

export const FAULT_TTL_MS_MAX = 3_600_000;
/** How many faults one server may have at a time. */
export const FAULTS_MAX = 64;
const FAULT_DELAY_MS_MAX = PARAMETER_RANGES.delayMs[1];
const FAULT_RATE_KILOBITS_MAX = PARAMETER_RANGES.kilobitsPerSecond[1];
export const FAULT_ID_PATTERN = /^[a-z0-9-]{1,64}$/;

export function isDiskFault(kind: string): kind is DiskFaultKind {
  return SERVER_FAULT_KINDS.some((one) => one === kind && FAULT_KINDS[one].place === 'disk');
}

export function isNetworkFault(kind: string): kind is NetworkFaultKind {
  return SERVER_FAULT_KINDS.some((one) => one === kind && FAULT_KINDS[one].place === 'network');
}

/** Returns in words what is wrong with a fault's values, or null if they are valid. */
export function faultProblem(fault: ServerFault): string | null {
  const { kind, delayMs, jitterMs, percent, kilobitsPerSecond } = fault;
  const { needs, takes } = FAULT_KINDS[kind];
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
    return `${kind} needs 1 to ${FAULT_RATE_KILOBITS_MAX} kilobits a second, not ${kilobitsPerSecond}`;
  }
  return null;
}
