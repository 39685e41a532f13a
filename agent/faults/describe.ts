/** Describes a fault to people in the same words everywhere: in the console, on the command line and in reports. */

import { FAULT_KINDS } from '../../core/base/fault-kinds.ts';
import type { FaultHand, FaultKind, FaultRequest, FaultView, Sides, Split } from '../api.ts';

/** What carries out the fault. */
export const HANDS: Readonly<Record<FaultHand, string>> = {
  tc: 'the kernel (tc)',
  nft: 'the kernel (nft)',
  transport: 'the server itself',
  disk: 'the server itself',
  process: 'a signal',
};

/** Why the agent injected another fault than the requested one; null if it did not. */
export function insteadWords(asked: FaultKind, got: FaultKind): string | null {
  return asked === got ? null : (FAULT_KINDS[asked].substitute?.words ?? null);
}

/** Says that a fault does nothing at present, and why; nothing if it acts. */
export function idleWords({ idle }: FaultView): string {
  return idle === undefined ? '' : ` · without effect: ${idle}`;
}

const ARROWS = { in: '←', out: '→', both: '↔' } as const;

/** `n1, n2 cut off from n3, n4, n5`. */
function sidesWords([one, other]: Sides): string {
  return `${one.join(', ')} cut off from ${other.join(', ')}`;
}

/**
 * `n1 → n2 delayed by 40 ms`, `n1 does not hear the others`, `n3 killed`. A cut between two sides is described as a
 * whole.
 */
export function faultWords(fault: FaultRequest & { readonly node: string; readonly split?: Split }): string {
  const { kind, node, peer, direction = 'both', split } = fault;
  if (split !== undefined) return sidesWords(split.sides);
  const others = peer ?? 'the others';
  return FAULT_KINDS[kind].sentence({ ...fault, others, link: `${node} ${ARROWS[direction]} ${others}` });
}
