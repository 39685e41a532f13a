/** The handle of a lock, as callers see it. lock.ts implements it. */

import type { LockMode } from '../../state-machine/commands.ts';

/** The mode in which to enter the lock again, as for `lock`. By default it is the mode in which the lock is held. */
export interface ReenterOptions {
  readonly mode?: LockMode | undefined;
  /** True is the same as mode 'shared', false the same as mode 'exclusive'. */
  readonly shared?: boolean | undefined;
}

export interface ReleaseOptions {
  /**
   * True: the call waits until a majority of the servers has the release on disk. From then on every leader refuses the
   * token, also to another client that was given it. After a plain `release()` it waits for that release.
   */
  readonly durable?: boolean | undefined;
}

/** A lock that this client holds, or has held. */
export interface LockHandle {
  readonly name: string;
  /**
   * The fencing token, which grows with every grant. Give it with a write: the servers refuse a write whose token is
   * not that of the lock's current exclusive holder.
   */
  readonly token: number;
  readonly mode: LockMode;
  /** The granted lease, in milliseconds. The servers raise a lease that is too short to survive a failover. */
  readonly ttlMs: number;
  /**
   * Aborted when the lock is lost. Its reason is a LockLostError.
   *
   * If the lease ended, the signal is aborted before another client can have the lock. After `forceRelease` the next
   * client has the lock at once, and this signal is aborted when the next renewal is refused: at most a quarter of
   * `ttlMs` later, if the client can reach a server. Until then only the token protects the data.
   *
   * In a block of `await using`, the code need only return or throw when the signal is aborted: the block then ends
   * with a LockLostError.
   */
  readonly signal: AbortSignal;
  /**
   * The time until which the lock is certainly held: milliseconds on the client's monotonic clock. Each renewal moves
   * it on.
   */
  readonly deadline: number;
  /** Milliseconds until the deadline; 0 if the lock is not held. */
  readonly remainingMs: number;
  readonly held: boolean;
  /** How many entries are not released yet; 0 if the lock is not held. */
  readonly depth: number;
  /** Calls `listener` with each new deadline, until the caller calls the returned function. */
  onRenewed(listener: (deadline: number) => void): () => void;
  /**
   * Enters the lock once more without waiting in the queue, in the same mode or (`shared`) a weaker one. Each entry
   * needs its own release.
   *
   * @returns this handle, so that `await using` releases the entry
   * @throws RefusedError code 4 if a shared holder asks for exclusive
   * @throws LockLostError if the lock is no longer held
   */
  reenter(options?: ReenterOptions): Promise<LockHandle>;
  /**
   * Releases one entry. The last release waits until this handle's appends are answered, and then passes the lock on.
   * Does nothing if the lock was released already or its client is closed.
   *
   * If no client waits for the lock, the leader acknowledges the release before it writes it. If that leader dies, the
   * client repeats the release to the next one.
   *
   * @throws LockLostError if the lock was lost before the release: the work under it was not protected to the end
   * @throws UnknownOutcomeError if no answer came in time. The client repeats the release until a server answers or the
   *   lease ends
   */
  release(options?: ReleaseOptions): Promise<void>;
  /**
   * The same as `release`, but it does not throw a loss that a call of this library or `signal.throwIfAborted()` has
   * thrown before.
   *
   * If the block of `await using` threw a different error, JavaScript combines both into one SuppressedError. That is
   * `instanceof LockLostError` and has its fields. Its `cause` is what the block threw.
   */
  [Symbol.asyncDispose](): Promise<void>;
}
