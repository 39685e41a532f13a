/** Decides which faults cannot be in force together, whatever hand carries them out. Does no IO. */

import { FAULT_KINDS } from '../../../core/base/fault-kinds.ts';
import type { FaultView } from '../../api.ts';
import type { Fault } from './request.ts';

/** Why a fault cannot be added to those of its node; null if it can. */
export function conflict(fault: Fault, standing: readonly FaultView[]): string | null {
  for (const other of standing) {
    if (other.node !== fault.node) continue;
    if (FAULT_KINDS[other.kind].place === 'process') {
      return `Cannot add ${fault.kind} to ${fault.node}: its server is under ${other.kind} (${other.id}) and could not be asked; end that first`;
    }
    if (other.kind === fault.kind && sameLink(fault, other)) {
      return `Cannot add ${fault.kind} to ${fault.node}: there is one already (${other.id}) on the same way; end it first`;
    }
  }
  return null;
}

function sameLink(a: Pick<Fault, 'peer' | 'direction'>, b: Pick<Fault, 'peer' | 'direction'>): boolean {
  const peers = a.peer === null || b.peer === null || a.peer === b.peer;
  const ways = a.direction === 'both' || b.direction === 'both' || a.direction === b.direction;
  return peers && ways;
}
