/**
 * The names of the most recently ended leases. A client that must not reacquire its lock unnoticed requests the lease
 * with `once`, and is refused if the name is listed here.
 *
 * Every server records the names as it applies entries, so a failover loses none. Snapshots do not contain them.
 */

import { LEASES_MAX } from '../../../base/limits.ts';

export class UsedLeases {
  #newer = new Set<string>();
  #older = new Set<string>();

  /** Keeps at least the last LEASES_MAX names. */
  add(leases: readonly string[]): void {
    for (const lease of leases) {
      if (this.#newer.size >= LEASES_MAX) [this.#older, this.#newer] = [this.#newer, new Set()];
      this.#newer.add(lease);
    }
  }

  has(lease: string): boolean {
    return this.#newer.has(lease) || this.#older.has(lease);
  }
}
