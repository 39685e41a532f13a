/** The public interface of a held lock. lock/lock.ts implements it. */

import type { LockMode } from '../../state-machine/commands.ts';

/** The options of `reenter`. The mode defaults to the one in which the lock is held. */
export interface ReenterOptions {
  /** 'shared' or 'exclusive'. */
  readonly mode?: LockMode | undefined;
  /** True is the same as mode 'shared', false the same as mode 'exclusive'. */
  readonly shared?: boolean | undefined;
}

/** The options of `release`. */
export interface ReleaseOptions {
  /**
   * If true, the call waits until a majority of the servers has the release on disk. From then on every leader rejects
   * the fencing token, from any client. After a plain `release()`, it waits for that release.
   */
  readonly durable?: boolean | undefined;
}

/** A lock that this client holds, or has held. */
export interface LockHandle {
  /** The name of the lock. */
  readonly name: string;
  /**
   * The fencing token, which increases with every grant. The servers reject a write whose token is not that of the
   * lock's current exclusive holder.
   */
  readonly token: number;
  /** Whether the lock is held in shared or exclusive mode. */
  readonly mode: LockMode;
  /** The granted TTL in milliseconds. The servers raise a TTL that is too short to survive a failover. */
  readonly ttlMs: number;
  /**
   * Aborted when the lock is lost. Its reason is a LockLostError.
   *
   * If the lease expires, the signal is aborted before another client can have the lock. After `forceRelease` the next
   * client has the lock at once, and this signal is aborted when the next renewal is refused: at most a quarter of
   * `ttlMs` later, if the client can reach a server. Until then only the token protects the data.
   *
   * In an `await using` block, the code need only return or throw when the signal is aborted: the block then ends
   * with a LockLostError.
   */
  readonly signal: AbortSignal;
  /**
   * The time until which the lock is guaranteed to be held, in milliseconds on `client.clock`. Each renewal extends it.
   */
  readonly deadline: number;
  /** Milliseconds until the deadline; 0 if the lock is not held. */
  readonly remainingMs: number;
  /** True until the lock is released or lost, or its deadline passes. */
  readonly held: boolean;
  /** The reentrancy count: how many releases are needed to free the lock; 0 if it is not held. */
  readonly depth: number;
  /**
   * Calls `listener` with the new deadline after each renewal. Returns a function that unsubscribes. No call waits for
   * the listener, so its error is an unhandled rejection, which ends a Node process by default.
   */
  onRenewed(listener: (deadline: number) => void): () => void;
  /**
   * Acquires the lock again without queueing (a reentrant acquire), in the same mode or in shared mode. Each acquire
   * needs its own release.
   *
   * @returns this handle, so that `await using` releases the reentrant hold
   * @throws RefusedError code 4 if a shared holder requests exclusive mode
   * @throws LockLostError if the lock is no longer held
   */
  reenter(options?: ReenterOptions): Promise<LockHandle>;
  /**
   * Releases one hold. The last release waits for this handle's pending writes, and then frees the lock. Does nothing
   * if the lock was already released or its client is closed.
   *
   * If no client is waiting, the leader acknowledges the release before writing it (a deferred release). If that leader
   * fails, the client resends the release to the next one.
   *
   * @throws LockLostError if the lock was lost before the release, so the critical section was not fully protected
   * @throws UnknownOutcomeError if no response arrived in time. The client retries the release until a server responds
   * or the lease expires
   */
  release(options?: ReleaseOptions): Promise<void>;
  /**
   * Like `release`, but does not rethrow a loss that an API call or `signal.throwIfAborted()` has already thrown.
   *
   * If the `await using` block threw a different error, JavaScript combines both into a SuppressedError. That error is
   * `instanceof LockLostError` and has its fields. Its `cause` is the block's error.
   */
  [Symbol.asyncDispose](): Promise<void>;
}
