/**
 * Accounts in bramble's keys:
 *
 *   feed/account/NAME    the account, as JSON
 *   feed/identity/HASH   the name of the account that belongs to an OpenID Connect identity
 *   feed/follows/NAME    the names that a user follows, as JSON
 */

import { createHash } from 'node:crypto';
import { type Client, RefusedError } from 'bramble';
import type { Account, AccountStorage, LoginAttempt } from './interface.ts';

const ATTEMPT_TTL_MS = 60_000;
/** How long a login attempt waits for a free slot, because many users may log in at once. */
const ATTEMPT_WAIT_MS = 1_000;

const accountKey = (name: string): string => `feed/account/${name}`;
const identityKey = (identity: string): string => `feed/identity/${hash(identity)}`;

/** Hashes arbitrary text into a valid lock or key name, whose length and characters are restricted. */
function hash(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 40);
}

/** Whether a write was rejected because its precondition failed. */
const isConflict = (error: unknown): boolean => error instanceof RefusedError && error.code === 6;

export class ClusterAccounts implements AccountStorage {
  readonly #client: Client;

  constructor(client: Client) {
    this.#client = client;
  }

  async create(account: Account): Promise<boolean> {
    const { name, identity } = account;
    const writes = [{ cas: accountKey(name), expect: null, value: JSON.stringify(account) }];
    if (identity !== null) writes.push({ cas: identityKey(identity), expect: null, value: name });
    try {
      // The transaction is atomic: if two users register the same name concurrently, only one succeeds.
      await this.#client.write(writes);
      return true;
    } catch (error) {
      if (isConflict(error)) return false;
      throw error;
    }
  }

  async find(name: string): Promise<Account | null> {
    const entry = await this.#client.kv.get(accountKey(name));
    return entry === null ? null : (JSON.parse(entry.value) as Account);
  }

  async findIdentity(identity: string): Promise<Account | null> {
    const entry = await this.#client.kv.get(identityKey(identity));
    return entry === null ? null : this.find(entry.value);
  }

  async follow(reader: string, author: string, follows: boolean): Promise<void> {
    for (;;) {
      const { authors, revision } = await this.#readFollowList(reader);
      const others = authors.filter((name) => name !== author);
      const updatedList = JSON.stringify(follows ? [...others, author].sort() : others);
      try {
        await this.#client.kv.put(`feed/follows/${reader}`, updatedList, { ifRevision: revision });
        return;
      } catch (error) {
        // Another tab changed the list concurrently. Read it again and retry, so that neither update is lost.
        if (!isConflict(error)) throw error;
      }
    }
  }

  async following(reader: string): Promise<readonly string[]> {
    return (await this.#readFollowList(reader)).authors;
  }

  async #readFollowList(reader: string): Promise<{ authors: readonly string[]; revision: number }> {
    const entry = await this.#client.kv.get(`feed/follows/${reader}`);
    // Revision 0 means that the key does not exist.
    if (entry === null) return { authors: [], revision: 0 };
    return { authors: JSON.parse(entry.value) as string[], revision: entry.revision };
  }

  /** Each attempt holds one slot of a semaphore. A slot that is not released is freed when its lease expires. */
  async reserveAttempt(subject: string, count: number): Promise<LoginAttempt | null> {
    const { leases } = this.#client;
    const lock = `feed-tries-${hash(subject)}`;
    const { lease, token } = await leases.acquire(lock, {
      slots: count,
      ttlMs: ATTEMPT_TTL_MS,
      waitMs: ATTEMPT_WAIT_MS,
    });
    const release = () =>
      leases.release(lease).catch((error: unknown) => {
        // Code 2: the lease has already expired.
        if (!(error instanceof RefusedError && error.code === 2)) throw error;
      });
    if (token !== null) return { release };
    // Release the lease, or it would stay in the lock's wait queue.
    await release();
    return null;
  }
}
