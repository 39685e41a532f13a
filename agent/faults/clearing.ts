/** The outcome of clearing all faults, for `bramble fault clear` and the console's "Heal all". No IO. */

import type { FaultView } from '../api.ts';
import { requestedFaults } from './as-requested.ts';
import { describeFault } from './describe.ts';

/** The response to `DELETE /api/faults`. */
export interface Clearing {
  /** The faults that are still listed. */
  readonly faults: readonly FaultView[];
  /** The nodes whose agents were not reached. */
  readonly unreached: readonly string[];
}

/** An unresponsive agent alone is no failure, because operators clear faults during outages. */
export function judgeClearing({ faults, unreached }: Clearing): { isCleared: boolean; message: string } {
  if (unreached.length === 0) return { isCleared: true, message: 'Cleared all faults.' };
  const agents = `${unreached.length === 1 ? 'agent' : 'agents'} of ${unreached.join(', ')}`;
  const remaining = requestedFaults({ faults: faults.filter(({ node }) => unreached.includes(node)) }).map(
    (fault) => `${describeFault(fault)} (${Math.ceil(fault.expiresInMs / 1_000)} s left)`,
  );
  if (remaining.length > 0) {
    const message = `Cannot clear all faults, because an agent is not responding: ${remaining.join(', ')}. Check the ${agents}.`;
    return { isCleared: false, message };
  }
  const message = `Cleared all known faults, but the ${agents} did not respond.`;
  return { isCleared: true, message };
}
