/**
 * Fenced writes. The servers accept such a write only while its fencing token is that of the lock's current exclusive
 * holder.
 */

import { CODES } from '../../base/codes.ts';
import { UsageError } from '../../base/errors.ts';
import type {
  Fence,
  LogMaintenance,
  Operation,
  OperationResult,
  WriteOperation,
} from '../../state-machine/commands.ts';
import { HeldLock } from '../lock/lock.ts';
import { checkLockName, checkNonNegativeInteger } from '../options/arguments.ts';
import type { WriteOptions } from '../options/types.ts';
import type { OptionsCheck } from '../options/validate-names.ts';
import { type RequestContext, refusal } from '../request/outcome.ts';
import type { Sessions } from '../session/sessions.ts';
import { makeIdempotent } from './idempotent-writes.ts';

/** The lock under which a call writes. `handle` is null if the caller passed only a token, and both if neither. */
interface Fencing {
  readonly handle: HeldLock | null;
  readonly fence: Fence | null;
}

/** Every write calls this before `performFenced` or `performMaintenance`. */
export function checkWriteOptions(options: WriteOptions, check: OptionsCheck, action: string): void {
  if (options instanceof HeldLock) throw new UsageError(`${action}: pass the lock as { lock }`);
  check(options, action);
}

/**
 * Builds the operation with `build` and performs it. `build` receives the fence, or null if the caller passed neither a
 * lock nor a token. `describeFailure` may replace the action in a refusal's message.
 *
 * Invariant: with a handle, the client sends the operation only if it holds the lock at that moment.
 *
 * @throws LockLostError if the lock is no longer held; nothing was sent
 * @throws RefusedError if a server refuses the operation. Code 2 means that the token is not that of the current
 * exclusive holder. If the handle's lock was lost, this error is also `instanceof LockLostError`
 */
export async function performFenced(
  sessions: Sessions,
  subject: RequestContext,
  options: WriteOptions,
  build: (fence: Fence | null) => WriteOperation,
  describeFailure?: (result: OperationResult) => string | null,
): Promise<OperationResult> {
  const fencing = fencingOf(options, subject.action);
  const operation = makeIdempotent(build(fencing.fence), options, subject.action);
  return perform(sessions, subject, fencing, operation, describeFailure);
}

/** Trims a log, deletes it or changes its retention, unless the given fencing token is stale. Throws as `performFenced` does. */
export function performMaintenance(
  sessions: Sessions,
  subject: RequestContext,
  options: WriteOptions,
  operation: LogMaintenance,
): Promise<OperationResult> {
  return performFenced(sessions, subject, options, (fence) =>
    fence === null ? operation : { type: 'fenced', fence, operation },
  );
}

function fencingOf(options: WriteOptions, action: string): Fencing {
  // A lease that is still waiting has a null token, which must not give an unconditional write.
  for (const name of ['lock', 'token'] as const)
    if (options[name] === null) throw new UsageError(`${action}: ${name} is null, so no lock is held`);
  const { lock: handle = null } = options;
  if (handle !== null && !(handle instanceof HeldLock)) {
    throw new UsageError(`${action}: lock is not a handle returned by lock()`);
  }
  if (handle !== null && options.token !== undefined) {
    throw new UsageError(`${action}: pass a lock or a token, not both`);
  }
  const given = handle === null ? (options.token ?? null) : { lock: handle.name, token: handle.token };
  // The operation may be encoded later, when the caller has changed its object.
  const fence = given === null ? null : { lock: given.lock, token: given.token };
  if (fence !== null) {
    if (typeof fence.lock !== 'string') {
      throw new UsageError(
        `${action}: a token must include its lock's name: { token: { lock: "files", token: 7 } }`,
      );
    }
    checkLockName(fence.lock, `${action} under lock "${fence.lock}"`);
    checkNonNegativeInteger(fence.token, 'the token', action);
  }
  return { handle, fence };
}

async function perform(
  sessions: Sessions,
  subject: RequestContext,
  { handle, fence }: Fencing,
  operation: Operation,
  describeFailure: (result: OperationResult) => string | null = () => null,
): Promise<OperationResult> {
  const { action } = subject;
  handle?.assertHeld(action);
  const errorContext: RequestContext = fence === null ? subject : { ...subject, ...fence };
  // Check again just before sending, because the operation may have been queued.
  const onStart = (): void => handle?.assertHeld(action, true);
  const pendingResult = sessions.perform(errorContext, operation, { onStart });
  const result = await (handle === null ? pendingResult : handle.track(pendingResult));
  if (result.code === CODES.done) return result;
  const failure = { ...errorContext, currentToken: result.value, action: describeFailure(result) ?? action };
  const refusalError = refusal(failure, result.code, result.reason);
  if (handle !== null && result.reason === 'token-not-current') {
    const message = `lock "${handle.name}" (token ${handle.token}) is lost: a write under it was refused`;
    handle.lose(message, { isThrown: true });
    refusalError.isLockLost = true;
  }
  throw refusalError;
}
