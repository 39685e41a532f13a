/** Human-readable descriptions of faults, shared by the console, the CLI and reports. */

import { FAULT_KINDS } from '../../core/base/fault-kinds.ts';
import type { FaultBackend, FaultKind, FaultRequest, FaultView, Sides, Split } from '../api.ts';

/** Display names of the fault backends. */
export const BACKEND_NAMES: Readonly<Record<FaultBackend, string>> = {
  tc: 'the kernel (tc)',
  nft: 'the kernel (nft)',
  transport: 'the server itself',
  disk: 'the server itself',
  process: 'a signal',
};

/** Explains why the agent substituted another fault for the requested one, or returns null if it did not. */
export function describeSubstitution(requested: FaultKind, injected: FaultKind): string | null {
  return requested === injected ? null : (FAULT_KINDS[requested].substitute?.words ?? null);
}

/** Returns a suffix that explains why a fault currently has no effect, or '' if it is effective. */
export function describeIdle({ idle, affects }: FaultView): string {
  if (idle === undefined) return '';
  return ` · ${affects === undefined ? 'without effect' : `only towards ${affects.join(', ')}`}: ${idle}`;
}

const ARROWS = { in: '←', out: '→', both: '↔' } as const;

/** `n1, n2 cut off from n3, n4, n5`. */
function describeSides([one, other]: Sides): string {
  return `${one.join(', ')} cut off from ${other.join(', ')}`;
}

/**
 * Describes a fault, for example `n1 → n2 delayed by 40 ms` or `n3 killed`. A two-sided partition is described as a
 * whole.
 */
export function describeFault(
  fault: FaultRequest & { readonly node: string; readonly split?: Split },
): string {
  const { kind, node, peer, direction = 'both', split } = fault;
  if (split !== undefined) return describeSides(split.sides);
  const others = peer ?? 'the others';
  return FAULT_KINDS[kind].sentence({ ...fault, others, link: `${node} ${ARROWS[direction]} ${others}` });
}
