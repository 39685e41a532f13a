/** The interface between the guard and the mechanisms that inject faults: tc, nft and signals. */

import type { FaultView } from '../api.ts';
import type { GuardedFault } from './guard-protocol.ts';

/** What a wanted fault does after a reconciliation, as read from the kernel. */
export interface Effect extends Pick<FaultView, 'idle' | 'affects'> {
  /** The datagrams affected since the previous reconciliation, or null if the kernel does not count them. */
  readonly newPackets: number | null;
}

export interface Backend<Fault extends GuardedFault> {
  /**
   * Reads what the kernel has, and changes it so that exactly the `wanted` faults are in effect. `ended` tells where
   * else to look for remains. Resolves to the effect of each wanted fault, by id. A fault is missing there if another
   * program has ended it for good. Rejects if the kernel cannot be read, or if an ended fault may remain.
   */
  reconcile(wanted: readonly Fault[], ended: readonly Fault[]): Promise<ReadonlyMap<string, Effect>>;
}
