/** Transactions: several writes that are applied atomically. */

import { CODES } from '../../base/codes.ts';
import { UsageError } from '../../base/errors.ts';
import {
  BATCH_RECORDS_MAX,
  BATCH_WRITES_MAX,
  COUNTER_MAX,
  KEY_TTL_MAX_MS,
  RECORD_BYTES_MAX,
} from '../../base/limits.ts';
import { stepBytes } from '../../base/step-bytes.ts';
import type { OperationResult, TransactionWrite } from '../../state-machine/commands.ts';
import {
  checkKey,
  checkLogName,
  checkNonNegativeInteger,
  checkTtl,
  checkValue,
  formatValue,
} from '../options/arguments.ts';
import { CHECK_OPTIONS, CHECK_WRITE } from '../options/schemas.ts';
import type { WriteOptions } from '../options/types.ts';
import {
  type Field,
  VERB_NAMES,
  VERBS,
  type Verb,
  type VerbRow,
  verbsAmong,
  type Write,
  type WriteFields,
} from '../options/verbs.ts';
import type { RequestContext } from '../request/outcome.ts';
import type { Sessions } from '../session/sessions.ts';
import { checkWriteOptions, performFenced } from './fence.ts';

const FORMS = VERB_NAMES.map((verb) => `{ ${[verb, ...VERBS[verb].required].join(', ')} }`);
const WRITE_FORMS = `${FORMS.slice(0, -1).join(', ')} or ${FORMS.at(-1)}`;

type FieldCheck<F extends Field> = (value: Exclude<WriteFields[F], undefined>, action: string) => void;

const FIELD_CHECKS: { readonly [F in Field]: FieldCheck<F> | null } = {
  value: checkValue,
  expect: (expect, action) => expect === null || checkValue(expect, action),
  by(by, action) {
    if (Number.isSafeInteger(by)) return;
    throw new UsageError(
      `${action}: ${formatValue(by)} is not an integer within ±${COUNTER_MAX}`,
      'number-too-large',
    );
  },
  ifRevision: (revision, action) => checkNonNegativeInteger(revision, 'ifRevision', action),
  ttlMs: (ttlMs, action) => checkTtl(ttlMs, action, KEY_TTL_MAX_MS),
  // The check of option names refuses a switch that is no boolean, and a record is checked as it is encoded.
  bound: null,
  keepLifetime: null,
  data: null,
  time: null,
};

/** The steps of one write, and the index of the step whose result the caller receives. */
interface Expansion {
  readonly steps: readonly TransactionWrite[];
  readonly main: number;
}

/**
 * Validates a write, and expands it into steps: a check for `ifRevision`, the verb's own step, and a step each for
 * `bound` and `ttlMs`. `fenceOptions` names the lock that `bound` requires.
 */
export function expandWrite(
  verb: Verb,
  name: string,
  given: Partial<WriteFields>,
  { fenceOptions, action }: { readonly fenceOptions: WriteOptions; readonly action: string },
): Expansion {
  const { target, required, optional, step }: VerbRow = VERBS[verb];
  (target === 'key' ? checkKey : checkLogName)(name, action);
  const setFields = optional.filter((field) => given[field] !== undefined);
  for (const field of [...required, ...setFields]) FIELD_CHECKS[field]?.(given[field] as never, action);
  const option = <F extends Field>(field: F) => (setFields.includes(field) ? given[field] : undefined);
  const revision = option('ifRevision');
  const steps: TransactionWrite[] = revision === undefined ? [] : [{ type: 'kv-check', key: name, revision }];
  const main = steps.push(step(name, given as WriteFields, action)) - 1;
  if (option('bound') === true) {
    if ((fenceOptions.lock ?? fenceOptions.token) === undefined)
      throw new UsageError(
        `${action}: an ephemeral key needs the lock to which it is bound: { lock, bound: true }`,
      );
    steps.push({ type: 'kv-bind', key: name });
  }
  const ttlMs = option('ttlMs');
  if (ttlMs !== undefined) steps.push({ type: 'kv-expire', key: name, ttlMs });
  return { steps, main };
}

/** Checks the names of a write's fields, and returns its verb. */
function verbOf(write: Write, action: string): Verb {
  if (typeof write !== 'object' || write === null)
    throw new UsageError(`${action}: ${formatValue(write)} is not one of ${WRITE_FORMS}`);
  const verb =
    verbsAmong((name) => Reflect.get(write, name) !== undefined)[0] ?? verbsAmong((name) => name in write)[0];
  if (verb === undefined) throw new UsageError(`${action}: a write must be one of ${WRITE_FORMS}`);
  CHECK_WRITE[verb](write, action);
  return verb;
}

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

/** Joins each run of appends to one log into one step. */
function joinAppends(steps: readonly TransactionWrite[]): TransactionWrite[] {
  const joined: TransactionWrite[] = [];
  let [records, times]: [Uint8Array[], (number | null)[]] = [[], []];
  for (const step of steps) {
    if (step.type !== 'append') {
      joined.push(step);
      continue;
    }
    const last = joined.at(-1);
    if (last?.type !== 'append-many' || last.log !== step.log) {
      [records, times] = [[], []];
      joined.push({ type: 'append-many', log: step.log, records });
    }
    records.push(step.data);
    times.push(step.timeMs ?? null);
    if (step.timeMs !== undefined)
      joined.splice(-1, 1, { type: 'append-many', log: step.log, records, times });
  }
  return joined;
}

/** For each step before `joinAppends`: the index of the step that was sent for it, and its own index in that one. */
function placesIn(sent: readonly TransactionWrite[]): (readonly [index: number, within: number])[] {
  return sent.flatMap((step, index) =>
    step.type === 'append-many' ? step.records.map((_, at) => [index, at] as const) : [[index, 0] as const],
  );
}

function sizeError(action: string, count: number): UsageError {
  const limit = `${BATCH_WRITES_MAX}, where ifRevision, bound and ttlMs count as one more each`;
  const rule = `Consecutive appends to one log count as one, up to ${BATCH_RECORDS_MAX} writes in all`;
  return new UsageError(`${action}: there are ${count} writes, not 1 to ${limit}. ${rule}`, 'bad-size');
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
    const verb = verbOf(write, numberedAction);
    const context = { fenceOptions: options, action: numberedAction };
    const expansion = expandWrite(verb, Reflect.get(write, verb), write as Partial<WriteFields>, context);
    positions.push({ result: steps.length + expansion.main, end: steps.length + expansion.steps.length });
    steps.push(...expansion.steps);
  }
  // A transaction that fits stays as it is, so that its retry has the same digest through a client of any release.
  const isJoined = steps.length > BATCH_WRITES_MAX;
  const sent = isJoined ? joinAppends(steps) : steps;
  if (steps.length === 0 || steps.length > BATCH_RECORDS_MAX || sent.length > BATCH_WRITES_MAX)
    throw sizeError(action, steps.length);
  if (steps.reduce((bytes, step) => bytes + stepBytes(step), 0) > RECORD_BYTES_MAX)
    throw new UsageError(`${action}: the writes total more than ${RECORD_BYTES_MAX} bytes`, 'bad-size');
  const places = isJoined ? placesIn(sent) : null;
  const describeFailureAt = (position: number): string => {
    const failed = places?.findIndex(([index]) => index === position - 1) ?? position - 1;
    return `${action}: operation ${positions.findIndex(({ end }) => failed < end) + 1} failed`;
  };
  const { results = [] } = await performTransaction(sessions, { action }, sent, options, describeFailureAt);
  const stepResults = places?.map(([index, within]) => (results[index] as number) + within) ?? results;
  return positions.map(({ result }) => stepResults[result] as number);
}
