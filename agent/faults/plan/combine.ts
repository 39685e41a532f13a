/** Decides which faults cannot be active at the same time, regardless of backend. No IO. */

import { FAULT_KINDS } from '../../../core/base/fault-kinds.ts';
import type { FaultView } from '../../api.ts';
import type { Fault } from './request.ts';

/** Returns why a fault conflicts with the active faults of its node, or null if it does not. */
export function conflict(fault: Fault, active: readonly FaultView[]): string | null {
  for (const other of active) {
    if (other.node !== fault.node) continue;
    if (FAULT_KINDS[other.kind].place === 'process') {
      return `Cannot add ${fault.kind} to ${fault.node}: its server is stopped by ${other.kind} (${other.id}); clear that fault first`;
    }
    if (other.kind === fault.kind && sameLink(fault, other)) {
      return `Cannot add ${fault.kind} to ${fault.node}: the same link already has one (${other.id}); clear it first`;
    }
  }
  return null;
}

function sameLink(a: Pick<Fault, 'peer' | 'direction'>, b: Pick<Fault, 'peer' | 'direction'>): boolean {
  const peersOverlap = a.peer === null || b.peer === null || a.peer === b.peer;
  const directionsOverlap = a.direction === 'both' || b.direction === 'both' || a.direction === b.direction;
  return peersOverlap && directionsOverlap;
}
