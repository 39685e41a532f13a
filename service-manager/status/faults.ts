/** Names the injected faults in an agent's view, for `status` and `doctor`. */

import { escapeControls } from '../../core/base/printable.ts';
import { compactDuration } from '../../host/parsing/durations.ts';
import type { Advice } from './facts.ts';

const LISTED_MAX = 8;

/** `faults` comes from an agent, which is not authenticated, so it may be anything. */
export function describeFaults(faults: unknown): Advice | null {
  if (!Array.isArray(faults) || faults.length === 0) return null;
  // The parts of a tc fault count as the one fault that was requested.
  const byRequest = new Map(
    faults.map((fault, at) => [fault?.requested ? (fault.partOf ?? fault.id) : at, fault]),
  );
  const count = byRequest.size;
  const texts = [...byRequest.values()].slice(0, LISTED_MAX).map((fault) => {
    const { kind, expiresInMs } = fault ?? {};
    const { node, peer } = fault?.requested ?? fault ?? {};
    const end = expiresInMs > 0 ? `ends in ${compactDuration(expiresInMs)}` : 'overdue';
    return escapeControls(`${kind} on ${node}${peer ? ` towards ${peer}` : ''} (${end})`);
  });
  const more = count > LISTED_MAX ? ` and ${count - LISTED_MAX} more` : '';
  return {
    text: `somebody has injected ${count === 1 ? 'a fault' : 'faults'}: ${texts.join(', ')}${more}`,
    remedy: 'unless a test is running, end all faults; on a node:\n  sudo bramble fault clear',
  };
}
