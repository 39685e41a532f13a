/** Checks the fencing tokens of writes to keys and logs, and executes the writes. */

import { CODES } from '../base/codes.ts';
import type { Fence, OperationResult, TransactionWrite, WriteOperation } from './commands.ts';
import { type EffectsDraft, refused } from './effects.ts';
import type { KeyExpiries } from './key-expiries.ts';
import type { Kv } from './kv.ts';
import type { Locks } from './locks.ts';
import type { Logs } from './logs.ts';
import { changedRetention } from './retention.ts';
import { Transaction } from './transaction.ts';

type Append = Extract<WriteOperation, { type: 'append' }>;
type Fenced = Extract<WriteOperation, { type: 'fenced' }>;

export class Writes {
  readonly #kv: Kv;
  readonly #logs: Logs;
  readonly #locks: Locks;
  readonly #expiries: KeyExpiries;

  constructor(kv: Kv, logs: Logs, locks: Locks, expiries: KeyExpiries) {
    this.#kv = kv;
    this.#logs = logs;
    this.#locks = locks;
    this.#expiries = expiries;
  }

  execute(operation: WriteOperation, draft: EffectsDraft): OperationResult {
    switch (operation.type) {
      case 'append':
        return this.#append(operation, draft);
      case 'create-log':
        return this.#logs.create(operation.log, operation.guard, draft, operation.keep);
      case 'keep-log': {
        const keep = changedRetention(this.#logs.retention.get(operation.log), operation);
        return this.#logs.setRetention(operation.log, keep, operation.keepsAges);
      }
      case 'delete-log':
        return this.#logs.delete(operation.log, draft);
      case 'trim-log':
        return this.#logs.trim(operation.log, operation.before, draft);
      case 'fenced':
        return this.#checkFenced(operation, draft) ?? this.execute(operation.operation, draft);
      case 'if-held': {
        const stale = operation.tokens.findIndex((token) => !this.#isGranted(token));
        if (stale < 0) return this.execute(operation.operation, draft);
        draft.hasStaleToken = true;
        return refused(CODES.comparisonFailed, 'token-not-current', stale + 1);
      }
      case 'batch':
        return (
          this.#checkTimes(operation.writes) ??
          this.#checkTransactionFence(operation.writes, operation.fence, draft) ??
          new Transaction(this.#kv, this.#logs, this.#expiries, operation.fence?.token ?? 0).run(
            operation.writes,
            draft,
          )
        );
      default:
        return this.#kv.change(operation, draft);
    }
  }

  /**
   * Returns null if the operation passes the fencing check. Anyone may maintain a log without a token, so the check
   * only stops a former holder: any current grant passes, also a shared one, whichever lock guards the log.
   */
  #checkFenced({ fence, operation }: Fenced, draft: EffectsDraft): OperationResult | null {
    return 'log' in operation && this.#isGranted(fence) ? null : this.#checkFence(null, fence, draft);
  }

  /** Whether the token belongs to a current grant of its lock, exclusive or shared. */
  #isGranted({ lock, token }: Fence): boolean {
    return this.#locks.grant(token)?.lock === lock;
  }

  /** Returns null unless a write has a time that is too far ahead. Such a read time is simply not used. */
  #checkTimes(writes: readonly TransactionWrite[]): OperationResult | null {
    const at = writes.findIndex((write) =>
      write.type === 'append-many'
        ? !write.areReadTimes && write.times?.some((timeMs) => this.#logs.isTooLate(timeMs))
        : write.type === 'append' && this.#logs.isTooLate(write.timeMs),
    );
    return at < 0 ? null : refused(CODES.badRequest, 'bad-time', at + 1);
  }

  /** Returns null if every write passes the fencing check. */
  #checkTransactionFence(
    writes: readonly TransactionWrite[],
    fence: Fence | null,
    draft: EffectsDraft,
  ): OperationResult | null {
    if (fence === null && writes.some(({ type }) => type === 'kv-bind'))
      return refused(CODES.notHolder, 'token-required');
    // A shared grant does not exclude other writers, but its holder may write its own ephemeral keys.
    if (fence !== null && this.#isGranted(fence) && writesOnlyEphemeralKeys(writes)) return null;
    const logs = writes.flatMap((write) => ('log' in write ? [write.log] : []));
    const guards = new Set([null, ...logs.map((log) => this.#logs.get(log)?.guard ?? null)]);
    for (const guard of guards) {
      const refusal = this.#checkFence(guard, fence, draft);
      if (refusal !== null) return refusal;
    }
    return null;
  }

  #append(operation: Append, draft: EffectsDraft): OperationResult {
    if (this.#logs.isTooLate(operation.timeMs)) return refused(CODES.badRequest, 'bad-time');
    const log = this.#logs.get(operation.log);
    if (log === null) return refused(CODES.notFound, 'no-such-log');
    return (
      this.#checkFence(log.guard, operation.fence, draft) ??
      this.#logs.append(operation.log, operation.data, draft, operation.timeMs)
    );
  }

  /**
   * Returns null if the fencing token is the current exclusive grant of its lock, in any session. Keys and unguarded
   * logs need no token, but a token that the client supplies must be current.
   */
  #checkFence(guard: string | null, fence: Fence | null, draft: EffectsDraft): OperationResult | null {
    if (fence === null) {
      if (guard === null) return null;
      return refused(CODES.notHolder, 'token-required', this.#locks.exclusiveToken(guard));
    }
    if (guard !== null && fence.lock !== guard) return refused(CODES.badRequest, 'not-guarded-by-this-lock');
    const current = this.#locks.exclusiveToken(fence.lock);
    if (current !== 0 && fence.token === current) return null;
    const grant = this.#locks.grant(fence.token);
    const shared = grant !== null && grant.lock === fence.lock;
    // Semaphore holders may write concurrently, but a guarded log has only one writer at a time.
    if (shared && guard === null && grant.slots !== undefined) return null;
    draft.hasStaleToken = !shared;
    return refused(CODES.notHolder, shared ? 'token-is-shared' : 'token-not-current', current);
  }
}

/** Whether a transaction changes only keys that it makes ephemeral. */
function writesOnlyEphemeralKeys(writes: readonly TransactionWrite[]): boolean {
  const ephemeralKeys = new Set(writes.flatMap((write) => (write.type === 'kv-bind' ? [write.key] : [])));
  return writes.every(
    (write) => write.type === 'kv-check' || ('key' in write && ephemeralKeys.has(write.key)),
  );
}
