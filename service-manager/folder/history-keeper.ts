/**
 * Keeps a folder's earlier chains during one holder's term, and trims whatever else its logs have.
 *
 * A log can be trimmed only from its beginning. An abandoned chain therefore stays as long as the chain before it does.
 *
 * Invariant: the logs are inspected only while no new chain is being written, and never trimmed beyond what they had
 * then. So no trim reaches a chain that has yet to commit.
 */

import type { Clock } from '../../core/base/ports.ts';
import { CHUNK_BYTES } from './format.ts';
import { keptByBudget, keptByRoom } from './history-budget.ts';
import { asEarlierChain, CHAINS_MAX, type EarlierChain, type HistoryIndex } from './history-index.ts';
import type { Chain } from './replay.ts';
import type { Inspection, SaveLogs } from './save-logs.ts';

/** The servers' disks are checked after this time, and after this many bytes of saves. */
const DISK_CHECK_MS = 60_000;
const DISK_CHECK_BYTES = 4 * 1_048_576;

export interface HistoryOptions {
  readonly logs: SaveLogs;
  readonly clock: Pick<Clock, 'now'>;
  /** The value of --history-size; null or absent for the default. */
  readonly historyBytes?: number | null;
  warn?(text: string): void;
}

export class HistoryKeeper {
  readonly #options: HistoryOptions;
  /** Null before the first inspection, and after a new chain may have committed. */
  #known: Inspection | null = null;
  #diskCheck: { readonly atMs: number; readonly storedBytes: number } | null = null;

  constructor(options: HistoryOptions) {
    this.#options = options;
  }

  /** Call it before the first record of a new chain. */
  async prepare(side: number): Promise<void> {
    await this.#options.logs.prepare(side);
    await this.#inspect();
  }

  /** The index with which a new chain commits in the place of `former`; null if it does not change. */
  retire(former: Chain | null): HistoryIndex | null {
    const known = this.#known;
    this.#known = null;
    this.#diskCheck = null;
    if (former === null || known === null) return null;
    const others = known.chains.filter(({ digest }) => digest !== former.digest);
    return { chains: [...others, asEarlierChain(former)].slice(-CHAINS_MAX), formerNames: known.formerNames };
  }

  /** Call it after a new chain has committed or been abandoned. A failure only leaves records behind. */
  async tidy(): Promise<void> {
    await this.#inspect().then(
      (known) => this.#keep(known, known.chains),
      () => {},
    );
  }

  /** Estimates the abandoned chains that cannot be trimmed yet; infinite while the logs are unknown. */
  abandonedBytes(side: number): number {
    if (this.#known === null) return Number.POSITIVE_INFINITY;
    const last = this.#known.chains.findLast((chain) => chain.side === side);
    return last === undefined
      ? 0
      : Math.max(0, (this.#known.ranges[side]?.end ?? 0) - last.end) * CHUNK_BYTES;
  }

  /** Drops the chains for which the budget or a disk has no room. Most calls send no request. */
  async review(current: Chain): Promise<void> {
    const { logs, clock, historyBytes = null } = this.#options;
    const known = this.#known ?? (await this.#inspect());
    await this.#keep(known, keptByBudget(known.chains, current, historyBytes));
    const last = this.#diskCheck;
    const atMs = clock.now();
    const { storedBytes } = current;
    const isDue =
      last === null ||
      atMs - last.atMs >= DISK_CHECK_MS ||
      storedBytes - last.storedBytes >= DISK_CHECK_BYTES;
    if (!isDue || known.chains.length === 0) return;
    this.#diskCheck = { atMs, storedBytes };
    const freeBytes = await logs.readFreeBytes();
    await this.giveWay((chains) => keptByRoom(chains, current, freeBytes));
  }

  /** Frees space on the servers' disks, by default that of all earlier chains. */
  async giveWay(choose: (chains: readonly EarlierChain[]) => EarlierChain[] = () => []): Promise<void> {
    const known = this.#known ?? (await this.#inspect());
    const kept = choose(known.chains);
    if (kept.length < known.chains.length)
      this.#options.warn?.(
        'Warning: dropping the oldest saves from the folder’s history, because a server’s disk is nearly full.',
      );
    await this.#keep(known, kept);
  }

  async #inspect(): Promise<Inspection> {
    this.#known = await this.#options.logs.inspect();
    return this.#known;
  }

  /** The next call repeats a trim that has failed. */
  async #keep(known: Inspection, chains: readonly EarlierChain[]): Promise<void> {
    known.chains = chains;
    for (const [side, range] of known.ranges.entries()) {
      const starts = [...chains, known.head].flatMap((chain) => (chain?.side === side ? chain.from : []));
      const before = Math.min(range.end, ...starts);
      if (before > range.start && (await this.#options.logs.trim(side, before))) range.start = before;
    }
  }
}
