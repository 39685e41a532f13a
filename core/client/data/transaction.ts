/** Transactions: several writes that are applied atomically. */

import { utf8Bytes } from '../../base/bytes.ts';
import { CODES } from '../../base/codes.ts';
import { UsageError } from '../../base/errors.ts';
import { BATCH_WRITES_MAX, COUNTER_MAX, KEY_TTL_MAX_MS, RECORD_BYTES_MAX } from '../../base/limits.ts';
import type { OperationResult, TransactionWrite } from '../../state-machine/commands.ts';
import {
  checkKey,
  checkLogName,
  checkNonNegativeInteger,
  checkTtl,
  checkValue,
  encodeRecord,
  formatValue,
} from '../options/arguments.ts';
import { CHECK_OPTIONS, CHECK_WRITE, VERBS } from '../options/schemas.ts';
import type { PutOptions, Write, WriteOptions } from '../options/types.ts';
import type { RequestContext } from '../request/outcome.ts';
import type { Sessions } from '../session/sessions.ts';
import { checkWriteOptions, performFenced } from './fence.ts';

/** The step that changes a key. */
export type KeyChange = Extract<TransactionWrite, { type: 'kv-put' | 'kv-delete' | 'kv-cas' | 'kv-add' }>;

const WRITE_FORMS = '{ put, value }, { delete }, { cas, expect, value }, { add } or { append, data }';

/**
 * Expands a key change into transaction steps: a check for `ifRevision`, the change itself, and a step each for `bound`
 * and `ttlMs`. `fenceOptions` names the lock that `bound` requires.
 */
export function keySteps(
  change: KeyChange,
  { ifRevision, bound, ttlMs }: PutOptions,
  { fenceOptions, action }: { readonly fenceOptions: WriteOptions; readonly action: string },
): TransactionWrite[] {
  const { key } = change;
  const steps: TransactionWrite[] = [change];
  if (ifRevision !== undefined) {
    checkNonNegativeInteger(ifRevision, 'ifRevision', action);
    steps.unshift({ type: 'kv-check', key, revision: ifRevision });
  }
  if (change.type === 'kv-delete') return steps;
  if (bound === true) {
    if ((fenceOptions.lock ?? fenceOptions.token) === undefined)
      throw new UsageError(
        `${action}: an ephemeral key needs the lock to which it is bound: { lock, bound: true }`,
      );
    steps.push({ type: 'kv-bind', key });
  }
  if (ttlMs !== undefined) {
    checkTtl(ttlMs, action, KEY_TTL_MAX_MS);
    steps.push({ type: 'kv-expire', key, ttlMs });
  }
  return steps;
}

/** Validates a write, and returns its main step, whose result the caller receives. */
function parseWrite(write: Write, action: string): KeyChange | Extract<TransactionWrite, { type: 'append' }> {
  if (typeof write !== 'object' || write === null)
    throw new UsageError(`${action}: ${formatValue(write)} is not one of ${WRITE_FORMS}`);
  const verb = VERBS.find((each) => each in write);
  if (verb === undefined) throw new UsageError(`${action}: a write must be one of ${WRITE_FORMS}`);
  CHECK_WRITE.get(verb)?.(write, action);
  if ('append' in write) {
    checkLogName(write.append, action);
    return { type: 'append', log: write.append, data: encodeRecord(write.data, action) };
  }
  if ('put' in write) return validateChange({ type: 'kv-put', key: write.put, value: write.value }, action);
  if ('delete' in write) return validateChange({ type: 'kv-delete', key: write.delete }, action);
  if ('cas' in write)
    return validateChange(
      { type: 'kv-cas', key: write.cas, expect: write.expect, value: write.value },
      action,
    );
  const { by = 1 } = write;
  return validateChange({ type: 'kv-add', key: write.add, by }, action);
}

/** Checks the key and the values of a change, and returns it. */
export function validateChange(change: KeyChange, action: string): KeyChange {
  checkKey(change.key, action);
  if ('expect' in change && change.expect !== null) checkValue(change.expect, action);
  if ('value' in change) checkValue(change.value, action);
  if ('by' in change && !Number.isSafeInteger(change.by))
    throw new UsageError(
      `${action}: ${formatValue(change.by)} is not an integer within ±${COUNTER_MAX}`,
      'number-too-large',
    );
  return change;
}

const stepBytes = (write: TransactionWrite): number =>
  'data' in write
    ? write.data.length
    : [write.key, 'value' in write ? write.value : '', 'expect' in write ? (write.expect ?? '') : ''].reduce(
        (bytes, text) => bytes + utf8Bytes(text),
        0,
      );

/** Sends a transaction whose steps are already validated. */
export function performTransaction(
  sessions: Sessions,
  errorContext: RequestContext,
  steps: readonly TransactionWrite[],
  options: WriteOptions,
  describeFailureAt?: (position: number) => string,
): Promise<OperationResult> {
  return performFenced(
    sessions,
    errorContext,
    options,
    (fence) => ({ type: 'batch', fence, writes: steps }),
    describeFailureAt === undefined
      ? undefined
      : // With value 0 the refusal concerns the whole transaction, for example its idempotency key.
        ({ code, value }) => (code === CODES.notHolder || value === 0 ? null : describeFailureAt(value)),
  );
}

/** Applies all writes in order, or none. Resolves to the result of each. */
export async function commitTransaction(
  sessions: Sessions,
  writes: readonly Write[],
  options: WriteOptions,
): Promise<readonly number[]> {
  const action = 'Cannot commit the transaction';
  if (!Array.isArray(writes)) throw new UsageError(`${action}: writes is not an array`);
  checkWriteOptions(options, CHECK_OPTIONS.write, action);
  const steps: TransactionWrite[] = [];
  /** For each write: the index of its main step, and the index after its last step. */
  const positions: { readonly result: number; readonly end: number }[] = [];
  for (const [at, write] of writes.entries()) {
    const numberedAction = `${action}: operation ${at + 1}`;
    const change = parseWrite(write, numberedAction);
    if (change.type === 'append') steps.push(change);
    else
      steps.push(...keySteps(change, write as PutOptions, { fenceOptions: options, action: numberedAction }));
    positions.push({ result: steps.lastIndexOf(change), end: steps.length });
  }
  if (steps.length === 0 || steps.length > BATCH_WRITES_MAX) {
    const limit = `${BATCH_WRITES_MAX}, where ifRevision, bound and ttlMs count as one more each`;
    throw new UsageError(`${action}: there are ${steps.length} writes, not 1 to ${limit}`, 'bad-size');
  }
  if (steps.reduce((bytes, step) => bytes + stepBytes(step), 0) > RECORD_BYTES_MAX)
    throw new UsageError(`${action}: the writes total more than ${RECORD_BYTES_MAX} bytes`, 'bad-size');
  const describeFailureAt = (position: number): string =>
    `${action}: operation ${positions.findIndex(({ end }) => position <= end) + 1} failed`;
  const { results = [] } = await performTransaction(sessions, { action }, steps, options, describeFailureAt);
  return positions.map(({ result }) => results[result] as number);
}
