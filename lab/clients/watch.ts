/** Polls every server several times per second, and reports leader changes, outages and recoveries. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { ServerStatus } from 'bramble';
import { type Access, connectTo } from './access.ts';

const ASK_EVERY_MS = 150;
/** A server that takes longer to respond counts as unresponsive. */
const ANSWER_MS_MAX = 1_000;

export type Say = (event: string, text: string, fields?: Readonly<Record<string, unknown>>) => void;

interface View {
  readonly id: string;
  readonly status: ServerStatus | null;
  /** When the request was sent, on the `performance` clock. */
  readonly askedMs: number;
}

/** Tracks the servers' latest status and reports changes. */
export class Watcher {
  readonly #say: Say;
  /** By address. The status of an unresponsive server is null. */
  readonly #views = new Map<string, View>();
  readonly #lost = new Set<string>();
  #leader: string | null = null;
  #term = 0;

  constructor(say: Say) {
    this.#say = say;
  }

  /** The leader of the newest term that any server knows. */
  get leader(): string | null {
    return this.#leader;
  }

  /**
   * Returns the servers that have not yet confirmed the current leader in response to a request sent after `sinceMs`.
   */
  awaited(sinceMs: number): string[] {
    return [...this.#views.values()].flatMap(({ id, status, askedMs }) => {
      const isBack = status !== null && askedMs >= sinceMs && status.leader === this.#leader;
      return isBack ? [] : [id];
    });
  }

  /** Records the response to a request sent at `sentAtMs`. `status` is null after a timeout. */
  see(address: string, status: ServerStatus | null, askedMs: number): void {
    const before = this.#views.get(address);
    const id = status?.node ?? before?.id ?? address;
    this.#views.set(address, { id, status, askedMs });
    if (status === null && before?.status != null) {
      this.#lost.add(address);
      this.#say('node-lost', `${id} is unresponsive`, { node: id });
    }
    if (status !== null && this.#lost.delete(address)) {
      this.#say('node-back', `${id} is back`, { node: id });
    }
    this.#judgeLeader();
  }

  #judgeLeader(): void {
    const heard = [...this.#views.values()].flatMap(({ status }) => (status === null ? [] : [status]));
    const term = Math.max(this.#term, ...heard.map((status) => status.term));
    const leader = heard.find((status) => status.term === term && status.leader !== null)?.leader ?? null;
    if (leader !== null && (leader !== this.#leader || term !== this.#term)) {
      this.#say('leader', `${leader} is leader, term ${term}`, { node: leader, term });
    } else if (leader === null && this.#leader !== null) {
      this.#say('no-leader', `no leader (was ${this.#leader})`, { last: this.#leader });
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
      const client = await connectTo({ ...access, servers: [address] }, ANSWER_MS_MAX);
      while (!signal.aborted) {
        const askedMs = performance.now();
        const status = await client.status().catch(() => null);
        if (signal.aborted) break;
        watcher.see(address, status?.servers[0]?.status ?? null, askedMs);
        await sleep(ASK_EVERY_MS, undefined, { signal }).catch(() => {});
      }
      await client.close();
    }),
  );
}
