/**
 * A client that holds several locks at once, so that a renewal group renews them, and a rival that tries to acquire or
 * force-releases them. The rival must never get a lock that the holder still considers held.
 */

import type { LockHandle } from '../../core/client/lock/lock.ts';
import type { ConnectedClient } from '../checks/call-deadlines.ts';
import type { DriftingClock } from '../world/clock.ts';
import { repeat } from './outcomes.ts';

const LOCKS = ['many-1', 'many-2', 'many-3', 'many-4'];
const TTLS_MS = [1_600, 1_600, 2_000, 6_000];
const PAUSE_MS = 50;
const HOLD_MS_MAX = 8_000;
const RIVAL_PAUSE_MS_MAX = 1_000;
/** The longest pause of the holder's process. It exceeds most of the TTLs. */
const PAUSED_MS_MAX = 3_000;

export interface ManyLocksOptions {
  readonly onDeadline: (handle: LockHandle, clock: DriftingClock) => void;
  readonly pauseHolder: (forMs: number) => void;
}

export class ManyLocks {
  readonly #options: ManyLocksOptions;
  readonly #handles = new Map<string, LockHandle>();
  /** The tokens that the rival has force-released. Their holder learns of it only later. */
  readonly #forcedTokens = new Set<number>();

  constructor(options: ManyLocksOptions) {
    this.#options = options;
  }

  async hold(connected: ConnectedClient): Promise<void> {
    await Promise.all(
      LOCKS.map((lock) => repeat(connected.clock, PAUSE_MS, () => this.#holdOnce(connected, lock))),
    );
  }

  async #holdOnce({ client, clock, entropy }: ConnectedClient, lock: string): Promise<void> {
    const { onDeadline, pauseHolder } = this.#options;
    const handle = await client.lock(lock, { ttlMs: entropy.pick(TTLS_MS) });
    this.#handles.set(lock, handle);
    onDeadline(handle, clock);
    handle.onRenewed(() => onDeadline(handle, clock));
    await clock.pause(entropy.fraction() * HOLD_MS_MAX);
    if (entropy.chance(0.1)) pauseHolder(entropy.fraction() * PAUSED_MS_MAX);
    if (entropy.chance(0.2)) {
      await (await handle.reenter()).release();
      await clock.pause(entropy.fraction() * HOLD_MS_MAX);
    }
    await handle.release();
  }

  compete(connected: ConnectedClient): Promise<void> {
    const { client, clock, entropy } = connected;
    return repeat(connected.clock, PAUSE_MS, async () => {
      await clock.pause(entropy.fraction() * RIVAL_PAUSE_MS_MAX);
      const lock = entropy.pick(LOCKS);
      const upToToken = this.#handles.get(lock)?.token;
      if (upToToken !== undefined && entropy.chance(0.2)) {
        this.#forcedTokens.add(upToToken);
        return client.locks.forceRelease(lock, { upToToken });
      }
      const taken = await client.lock(lock, { try: true });
      const other = this.#handles.get(lock);
      if (other?.held === true && other.token < taken.token && !this.#forcedTokens.has(other.token))
        throw new Error(
          `lock ${lock} is granted with token ${taken.token} while token ${other.token} holds it`,
        );
      await taken.release();
    });
  }
}
