/** Decides which earlier chains of a folder stay. No clock takes part. In each list, the oldest chain is the first. */

import type { Client } from '../../core/index.ts';
import type { Extent } from './replay.ts';

const DEFAULT_BYTES_MIN = 64 * 1_048_576;
const DEFAULT_VERSIONS = 4;
/** Covers a server's own reserve, and the saves between two checks of its disk. */
const DISK_MARGIN_BYTES = 32 * 1_048_576;

const storedBytesOf = (chains: readonly Extent[]): number =>
  chains.reduce((sum, { storedBytes }) => sum + storedBytes, 0);

/**
 * A chain stays until the later ones fill the budget without it, so that a large change never displaces the saves in its
 * own chain. The newest one stays in any case, because the first save after it may have the mistake.
 *
 * `budgetBytes` is null for the default, and 0 to keep no earlier chain.
 */
export function keptByBudget<T extends Extent>(
  earlier: readonly T[],
  current: Extent,
  budgetBytes: number | null,
): T[] {
  if (budgetBytes === 0) return [];
  const first = earlier.findIndex((_, index) => {
    const kept = [...earlier.slice(index), current];
    const largestBytes = Math.max(...kept.map((chain) => chain.largestBytes));
    const limitBytes = budgetBytes ?? Math.max(DEFAULT_BYTES_MIN, DEFAULT_VERSIONS * largestBytes);
    return index === earlier.length - 1 || storedBytesOf(kept.slice(1)) < limitBytes;
  });
  return earlier.slice(first);
}

/**
 * Earlier chains take no more than would be free after a save of the whole folder, which a server writes twice. The
 * rule does not aim at a certain free space, because a server frees trimmed records only later, and each check until
 * then would drop more.
 */
export function keptByRoom<T extends Extent>(earlier: readonly T[], current: Extent, freeBytes: number): T[] {
  const roomBytes = freeBytes - DISK_MARGIN_BYTES - 2 * current.largestBytes;
  return earlier.filter((_, index) => storedBytesOf(earlier.slice(index)) <= roomBytes);
}

/** The free space on the fullest disk among the servers that respond; infinite if none does. */
export async function readFreeBytes(client: Client): Promise<number> {
  const { servers } = await client.status({ everyMember: true }).catch(() => ({ servers: [] }));
  const metrics = servers.flatMap(({ status }) => status?.metrics ?? []);
  return Math.min(...metrics.filter(({ name }) => name === 'free_bytes').map(({ value }) => value));
}
