/**
 * Writes under a fence. The servers accept such a write only while its token is that of the lock's current exclusive
 * holder.
 */

import { CODES } from '../../base/codes.ts';
import { UsageError } from '../../base/errors.ts';
import type { Answer, Fence, WriteOperation } from '../../state-machine/commands.ts';
import { checkName, checkOffset } from '../arguments.ts';
import { HeldLock, type LockHandle } from '../lock/lock.ts';
import type { OptionsCheck } from '../options.ts';
import { type About, refusal } from '../request/outcome.ts';
import type { Sessions } from '../session/sessions.ts';
import { type OnceOptions, once } from './idempotent-writes.ts';

export interface FenceOptions {
  /** A lock that this client holds. */
  readonly lock?: LockHandle | undefined;
  /** The name and token of a lock that another client holds. The holder has passed them on. */
  readonly token?: Fence | undefined;
}

/** The options of every write. */
export interface WriteOptions extends FenceOptions, OnceOptions {}

/** Every write calls this before `performFenced`. */
export function checkWriteOptions(options: WriteOptions, check: OptionsCheck, action: string): void {
  if (options instanceof HeldLock) throw new UsageError(`${action}: give the lock as { lock }`);
  check(options, action);
}

/**
 * Builds the operation with `under` and performs it. `under` gets the fence, or null if the caller gave neither a lock
 * nor a token.
 *
 * `failed` may say what a refusal is about, in place of the action.
 *
 * Invariant: with a handle, the client sends the operation only if it holds the lock at that moment.
 *
 * @throws LockLostError if the lock is no longer held; nothing was sent
 * @throws RefusedError if a server refuses the operation. Code 2 means that the token is not that of the current
 *   exclusive holder. If a handle's lock has passed on, this error is `instanceof LockLostError`, too
 */
export async function performFenced(
  sessions: Sessions,
  { action, ...object }: About,
  options: WriteOptions,
  under: (fence: Fence | null) => WriteOperation,
  failed: (answer: Answer) => string | null = () => null,
): Promise<Answer> {
  const { lock: handle = null } = options;
  if (handle !== null && !(handle instanceof HeldLock)) {
    throw new UsageError(`${action}: lock is no handle of this library's lock()`);
  }
  if (handle !== null && options.token !== undefined) {
    throw new UsageError(`${action}: give a lock or a token, not both`);
  }
  const fence = handle === null ? (options.token ?? null) : { lock: handle.name, token: handle.token };
  if (fence !== null) {
    if (typeof fence.lock !== 'string') {
      throw new UsageError(
        `${action}: a token is given with its lock: { token: { lock: "files", token: 7 } }`,
      );
    }
    checkName(fence.lock, `${action} under lock "${fence.lock}"`);
    checkOffset(fence.token, 'the token', action);
  }
  handle?.assertHeld(action);
  const about: About = { action, ...object, ...(fence ?? {}) };
  // Checked once more just before sending: the operation may have waited for its turn.
  const onStart = (): void => handle?.assertHeld(action, true);
  const operation = once(under(fence), options, action);
  const performing = sessions.perform(about, operation, { onStart });
  const answer = await (handle === null ? performing : handle.track(performing));
  if (answer.code === CODES.done) return answer;
  const failure = { ...about, currentToken: answer.value, action: failed(answer) ?? action };
  const refused = refusal(failure, answer.code, answer.reason);
  if (handle !== null && answer.reason === 'token-not-current') {
    const message = `lock "${handle.name}" (token ${handle.token}) is lost: a write under it was refused`;
    handle.lose(message, { isThrown: true });
    refused.isLockLost = true;
  }
  throw refused;
}
