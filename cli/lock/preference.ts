/**
 * Returns a lock to its preferred node, although the lock's queue is FIFO.
 *
 * 1. The preferred node queues like any other. After a period without trouble, it also holds the claim: the shared
 *    lock NAME.preferred, in the same session.
 * 2. A standby that sees a new claim rejoins the queue at its end.
 * 3. The holder resigns when the first waiter has the claim, so the lock moves once.
 *
 * Invariant: the claim only causes an ordinary release, so it cannot cause two holders. A candidate that ignores it
 * only keeps the lock from moving.
 */

import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { NAME_BYTES_MAX } from '../../core/base/limits.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { nodeClock } from '../../core/node/clock.ts';
import type { Health } from '../health/health.ts';
import { notice } from '../io/report.ts';
import type { Context } from '../parsing/command.ts';
import type { PreferredNode } from './prefer-flags.ts';

const CLAIM_SUFFIX = '.preferred';
const POLL_MS = 500;
/** A longer pause between two responses means that the node had lost the cluster. A leader election is shorter. */
const RESPONSE_GAP_MS_MAX = 3_000;

/** Calls `step` periodically while `isActive`. After an error, the next step is the retry. */
export async function poll(isActive: () => boolean, step: () => Promise<void>): Promise<void> {
  for (; isActive(); await sleep(POLL_MS, undefined, { ref: false })) await step().catch(() => {});
}

export class Preference {
  readonly #context: Context;
  readonly #name: string;
  /** Long names may share a claim. That is harmless, because a claim counts only for a waiter of this lock. */
  readonly #claimName: string;
  readonly #node: PreferredNode;
  readonly #health: Health | undefined;
  /** The fencing token of the last claim for which this standby has moved back. */
  #honouredClaim = 0;

  constructor(context: Context, name: string, node: PreferredNode, health: Health | undefined) {
    this.#context = context;
    this.#name = name;
    this.#claimName = name.slice(0, NAME_BYTES_MAX - CLAIM_SUFFIX.length) + CLAIM_SUFFIX;
    this.#node = node;
    this.#health = health;
    const ownName = context.settings.text('client-name') ?? hostname();
    notice(context, `Preferred node: ${node.name} (${node.isThisNode ? 'this node' : `this is ${ownName}`})`);
  }

  /** Waits for the lock through `request`. The preferred node claims it only while `isReady`. */
  async acquire(
    client: Client,
    request: (signal: AbortSignal) => Promise<LockHandle>,
    signal: AbortSignal,
    isReady: () => boolean = () => true,
  ): Promise<LockHandle> {
    for (;;) {
      const attempt = new AbortController();
      if (this.#node.isThisNode) void this.#claim(client, attempt.signal, isReady);
      else void this.#giveWay(client, attempt);
      try {
        return await request(AbortSignal.any([signal, attempt.signal]));
      } catch (error) {
        if (signal.aborted || !attempt.signal.aborted) throw error;
      } finally {
        attempt.abort();
      }
    }
  }

  /** Aborted when the holder of `lock` should resign, because the preferred node is next, and `mayMove` agrees. */
  superseded(client: Client, lock: LockHandle, mayMove: () => boolean = () => true): AbortSignal {
    const superseded = new AbortController();
    const isActive = (): boolean => !this.#node.isThisNode && lock.held && !superseded.signal.aborted;
    void poll(isActive, async () => {
      if ((await this.#findClaim(client))?.position !== 0 || !isActive() || !mayMove()) return;
      notice(this.#context, 'Handing over to the preferred node.');
      superseded.abort();
    });
    return superseded.signal;
  }

  async #claim(client: Client, signal: AbortSignal, isReady: () => boolean): Promise<void> {
    let claim = null as LockHandle | null;
    const withdraw = async (): Promise<void> => {
      if (claim?.held) await claim.release().catch(() => {});
    };
    let steadySince = nodeClock.now();
    let respondedAt = steadySince;
    let failedChecks = this.#health?.failedChecks;
    await poll(
      () => !signal.aborted,
      async () => {
        await client.locks.find(this.#name);
        const now = nodeClock.now();
        const isSteady =
          now - respondedAt <= RESPONSE_GAP_MS_MAX &&
          failedChecks === this.#health?.failedChecks &&
          isReady();
        respondedAt = now;
        failedChecks = this.#health?.failedChecks;
        if (!isSteady) {
          steadySince = now;
          await withdraw();
        } else if (now - steadySince >= this.#node.afterMs && !claim?.held) {
          claim = await client.lock(this.#claimName, { shared: true, signal });
        }
      },
    );
    await withdraw();
  }

  #giveWay(client: Client, attempt: AbortController): Promise<void> {
    return poll(
      () => !attempt.signal.aborted,
      async () => {
        if (this.#node.isThisNode) return attempt.abort();
        const claim = await this.#findClaim(client);
        if (claim === null || claim.position === 0 || claim.token === this.#honouredClaim) return;
        this.#honouredClaim = claim.token;
        attempt.abort();
      },
    );
  }

  /** The unexpired claim of the first waiter that has one, with that waiter's position in the queue. */
  async #findClaim(client: Client): Promise<{ token: number; position: number } | null> {
    const grants = (await client.locks.find(this.#claimName))?.grants ?? [];
    const claims = grants.filter(({ remainingMs }) => remainingMs > 0);
    if (claims.length === 0) return null;
    const waiters = (await client.locks.find(this.#name))?.waiters ?? [];
    for (const [position, { session }] of waiters.entries()) {
      const claim = claims.find((grant) => grant.session === session);
      if (claim !== undefined) return { token: claim.token, position };
    }
    return null;
  }
}
