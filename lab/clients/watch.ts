/** Polls every server several times per second, and reports leader changes, outages and recoveries. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { ServerStatus } from 'bramble';
import { type Access, connectTo } from './access.ts';

const POLL_INTERVAL_MS = 150;
/** A server that takes longer to respond counts as unresponsive. */
const REQUEST_TIMEOUT_MS = 1_000;

export type Emit = (event: string, text: string, fields?: Readonly<Record<string, unknown>>) => void;

interface PollResult {
  readonly id: string;
  readonly status: ServerStatus | null;
  /** When the request was sent, on the `performance` clock. */
  readonly sentAtMs: number;
}

/** Tracks the servers' latest status and reports changes. */
export class Watcher {
  readonly #emit: Emit;
  /** The latest poll result of each server, by address. The status of an unresponsive server is null. */
  readonly #pollResults = new Map<string, PollResult>();
  readonly #unresponsiveAddresses = new Set<string>();
  #leader: string | null = null;
  #term = 0;

  constructor(emit: Emit) {
    this.#emit = emit;
  }

  /** The leader of the newest term that any server knows. */
  get leader(): string | null {
    return this.#leader;
  }

  /**
   * Returns the servers that have not yet confirmed the current leader in response to a request sent after `cacheAgeMs`.
   */
  unconfirmed(sinceMs: number): string[] {
    return [...this.#pollResults.values()].flatMap(({ id, status, sentAtMs }) => {
      const hasConfirmed = status !== null && sentAtMs >= sinceMs && status.leader === this.#leader;
      return hasConfirmed ? [] : [id];
    });
  }

  /** Records the response to a request sent at `sentAtMs`. `status` is null after a timeout. */
  observe(address: string, status: ServerStatus | null, sentAtMs: number): void {
    const before = this.#pollResults.get(address);
    const id = status?.node ?? before?.id ?? address;
    this.#pollResults.set(address, { id, status, sentAtMs });
    if (status === null && before?.status != null) {
      this.#unresponsiveAddresses.add(address);
      this.#emit('node-lost', `${id} is down`, { node: id });
    }
    if (status !== null && this.#unresponsiveAddresses.delete(address)) {
      this.#emit('node-back', `${id} is up`, { node: id });
    }
    this.#updateLeader();
  }

  #updateLeader(): void {
    const statuses = [...this.#pollResults.values()].flatMap(({ status }) =>
      status === null ? [] : [status],
    );
    const term = Math.max(this.#term, ...statuses.map((status) => status.term));
    const leader = statuses.find((status) => status.term === term && status.leader !== null)?.leader ?? null;
    if (leader !== null && (leader !== this.#leader || term !== this.#term)) {
      this.#emit('leader', `${leader} is leader, term ${term}`, { node: leader, term });
    } else if (leader === null && this.#leader !== null) {
      this.#emit('no-leader', `no leader (was ${this.#leader})`, { last: this.#leader });
    }
    this.#leader = leader;
    this.#term = term;
  }
}

/** Watches until the signal aborts. */
export async function watch(options: {
  readonly access: Access;
  readonly watcher: Watcher;
  readonly signal: AbortSignal;
}): Promise<void> {
  const { access, watcher, signal } = options;
  await Promise.all(
    access.servers.map(async (address) => {
      const client = await connectTo({ ...access, servers: [address] }, REQUEST_TIMEOUT_MS);
      while (!signal.aborted) {
        const sentAtMs = performance.now();
        const status = await client.status().catch(() => null);
        if (signal.aborted) break;
        watcher.observe(address, status?.servers[0]?.status ?? null, sentAtMs);
        await sleep(POLL_INTERVAL_MS, undefined, { signal }).catch(() => {});
      }
      await client.close();
    }),
  );
}
