/** Decides which faults cannot be active at the same time, regardless of backend. No IO. */

import { FAULT_KINDS } from '../../../core/base/fault-kinds.ts';
import { CLIENTS } from '../../../core/base/faults.ts';
import type { FaultView } from '../../api.ts';

type ActiveFault = Pick<FaultView, 'id' | 'kind' | 'node' | 'peer' | 'direction'>;
type Fault = Omit<ActiveFault, 'id'>;

/** Returns why a fault conflicts with the active faults of its node, or null if it does not. */
export function conflict(fault: Fault, active: readonly ActiveFault[]): string | null {
  if (FAULT_KINDS[fault.kind].place === 'process') return stoppedConflict(fault, active);
  const other = active.find(
    (each) => each.node === fault.node && each.kind === fault.kind && sameLink(fault, each),
  );
  if (other === undefined) return null;
  return `Cannot add ${fault.kind} to ${fault.node}: the same link already has one (${other.id}); clear it first`;
}

/** For a fault that needs a running server: names the fault that has stopped it, or returns null if none has. */
export function stoppedConflict(fault: Fault, active: readonly ActiveFault[]): string | null {
  const other = active.find(({ node, kind }) => node === fault.node && FAULT_KINDS[kind].place === 'process');
  if (other === undefined) return null;
  return `Cannot add ${fault.kind} to ${fault.node}: its server is stopped by ${other.kind} (${other.id}); clear that fault first`;
}

function sameLink(a: Pick<Fault, 'peer' | 'direction'>, b: Pick<Fault, 'peer' | 'direction'>): boolean {
  if (a.peer === CLIENTS || b.peer === CLIENTS) return a.peer === b.peer;
  const peersOverlap = a.peer === null || b.peer === null || a.peer === b.peer;
  const directionsOverlap = a.direction === 'both' || b.direction === 'both' || a.direction === b.direction;
  return peersOverlap && directionsOverlap;
}
