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

/** Says who counts as a client of a fault with `clients`, which depends on its backend. Returns null for other faults. */
export function describeClients({ clients, hand, node }: FaultView): string | null {
  if (!clients) return null;
  return hand === 'tc'
    ? `Services, gateways and agents on other nodes count as clients. Clients on ${node} itself are unaffected.`
    : `Services and gateways count as clients, also those on ${node} itself. The agents are unaffected.`;
}

/** Returns a suffix that explains why a fault currently lacks its full effect, or '' if it has it. */
export function describeIdle({ idle, affects, failedParts }: FaultView): string {
  if (failedParts !== undefined) return ` · incomplete: ${failedParts.join('; ')}`;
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
