/** Every write of the library, with and without a lock, a fencing token and an idempotency key. */

import { utf8, utf8Bytes } from '../../../base/bytes.ts';
import type { Reason } from '../../../base/codes.ts';
import {
  BATCH_WRITES_MAX,
  COUNTER_MAX,
  KEYS_MAX,
  LOGS_MAX,
  OLD_KEY_PATTERN,
  OLD_VALUE_BYTES_MAX,
  RECORD_BYTES_MAX,
  VALUE_BYTES_MAX,
} from '../../../base/limits.ts';
import type { CreateLogOptions, KeepOptions } from '../../../client/append-log.ts';
import type { Write } from '../../../client/batch.ts';
import type { Client } from '../../../client/client.ts';
import type { FenceOptions, WriteOptions } from '../../../client/fence.ts';
import type { Fence } from '../../../state-machine/commands.ts';
import { differs, NEVER } from '../history.ts';
import { FENCE_REASONS, keyOf, type Model, type Result } from '../model.ts';
import type { Call, User } from '../user.ts';
import { LOCKS, LOGS } from '../workload.ts';

/** A write without its options: how a client makes it, and what the model expects. */
export interface Request {
  readonly what: readonly unknown[];
  readonly needs: number;
  /** `required`: the write binds a key. `none`: it takes neither a lock nor a fencing token. */
  readonly fence: 'none' | 'optional' | 'required';
  readonly run: (client: Client, options: WriteOptions) => Promise<readonly number[]>;
  readonly effect: (model: Model, fence: Fence | null, call: { fromMs: number; toMs: number }) => Result;
}

const REFUSALS: readonly Reason[] = [
  ...(FENCE_REASONS as Reason[]),
  ...(['no-such-key', 'key-exists', 'value-differs', 'revision-differs', 'not-a-number'] as const),
  ...(['number-too-large', 'too-many-keys', 'values-full', 'key-of-another-request'] as const),
  ...(['no-such-log', 'log-exists', 'too-many-logs', 'bad-range'] as const),
];

/** The requests that were sent with an idempotency key. Any user may retry them. */
class Keyed {
  readonly sent: { readonly request: Request; readonly options: WriteOptions }[] = [];
  readonly numbers = new Map<string, number>();

  /** Equal requests have the same number. */
  numberOf({ what }: Request): number {
    const content = JSON.stringify(what);
    if (!this.numbers.has(content)) this.numbers.set(content, this.numbers.size);
    return this.numbers.get(content) as number;
  }
}

/** Makes a write, and notes its step. */
export async function perform(
  user: User,
  request: Request,
  options: WriteOptions = {},
): Promise<Call<unknown>> {
  const { lock, token, idempotencyKey } = options;
  const fence = lock === undefined ? (token ?? null) : { lock: lock.name, token: lock.token };
  const isFencedKey = fence !== null && request.what[0] !== 'append';
  const needs = Math.max(request.needs, isFencedKey ? 2 : 1, idempotencyKey === undefined ? 1 : 4);
  const what = [...request.what, { ...options, lock: lock?.token }];
  const call = await user.call(what, () => request.run(user.client, options), { needs, refusals: REFUSALS });
  if (call.type === 'failed') return call;
  const toMs = call.type === 'unknown' ? NEVER : call.toMs;
  const number = idempotencyKey === undefined ? 0 : user.workload.part(Keyed).numberOf(request);
  const apply = (model: Model): string | null => {
    const execute = (): Result => request.effect(model, fence, { fromMs: call.fromMs, toMs });
    const answers = model.answers.size;
    const result = idempotencyKey === undefined ? execute() : model.once(idempotencyKey, number, execute);
    if (call.type === 'unknown')
      return typeof result === 'string' && answers === model.answers.size ? 'it has no effect' : null;
    if (call.type === 'ok') return differs(result, call.value);
    // If several things are wrong with a fence, any of them may be reported.
    return FENCE_REASONS.includes(result) && FENCE_REASONS.includes(call.reason)
      ? null
      : differs(result, call.reason);
  };
  if (call.type === 'refused' && idempotencyKey === undefined)
    user.observe(call, (model) => apply(model.copy()));
  else
    user.change({
      ...call,
      toMs,
      apply,
      ...(call.type === 'unknown' && fence === null && idempotencyKey === undefined
        ? { group: request }
        : {}),
    });
  return call;
}

/** Makes a write with options that the seed chooses. */
export async function write(user: User, request: Request): Promise<void> {
  const { workload, prng } = user;
  const fence = request.fence === 'none' ? {} : drawFence(user, request.fence === 'required');
  const isKeyed = workload.has('idempotency') && prng.chance(0.5);
  const length = workload.plan.sizes.includes('limit') ? 255 : 0;
  const options = isKeyed ? { ...fence, idempotencyKey: workload.text(length) } : fence;
  if (isKeyed) workload.part(Keyed).sent.push({ request, options });
  const call = await perform(user, request, options);
  if (isKeyed && call.type === 'unknown' && prng.chance(0.7)) await perform(user, request, options);
}

function drawFence({ prng, handles, workload }: User, isRequired: boolean): FenceOptions {
  const { tokens } = workload.held;
  if (handles.length > 0 && prng.chance(0.7)) return { lock: prng.pick(handles) };
  if (tokens.length > 0 && (isRequired || prng.chance(0.3)))
    return { token: prng.pick(prng.chance(0.7) ? tokens.slice(-2) : tokens) };
  return isRequired || prng.chance(0.02) ? { token: { lock: 'x', token: 0 } } : {};
}

/** Uses an idempotency key again: mostly for the same request, sometimes for another one. */
export async function retry(user: User): Promise<void> {
  const { sent } = user.workload.part(Keyed);
  if (sent.length === 0) return;
  const { request, options } = user.prng.pick(sent);
  const { lock, token = lock && { lock: lock.name, token: lock.token }, idempotencyKey } = options;
  if (user.prng.chance(0.2))
    return void (await perform(user, single(user, drawChange(user, false)), { idempotencyKey }));
  // A later holder of the lock may retry the request under its own token. A bound key belongs to one grant, though.
  const fence = request.fence === 'optional' && user.prng.chance(0.3) ? drawFence(user, false) : { token };
  await perform(user, request, { ...fence, idempotencyKey });
}

function versionOf(write: Write): number {
  if ('append' in write) return 1;
  if ('add' in write || 'ifRevision' in write || 'bound' in write || !OLD_KEY_PATTERN.test(keyOf(write)))
    return 4;
  const texts = ['value' in write ? write.value : '', ('expect' in write && write.expect) || ''];
  return texts.some((text) => utf8Bytes(text) > OLD_VALUE_BYTES_MAX) ? 4 : 1;
}

const fenceFor = (writes: readonly Write[]): Request['fence'] =>
  writes.some((one) => 'bound' in one) ? 'required' : 'optional';

/** One write by the method of its own, such as `kv.put`. */
export function single({ workload, prng }: User, one: Write): Request {
  const isBinary = prng.chance(0.5);
  const run = async (client: Client, options: WriteOptions): Promise<number> => {
    if ('append' in one) {
      const { offset } = await client.append(
        one.append,
        isBinary ? utf8(one.data as string) : one.data,
        options,
      );
      workload.offsets.set(one.append, offset);
      return offset;
    }
    if ('add' in one) return (await client.kv.add(one.add, one.by, options)).value;
    const { revision } = await changeKey(client, one, options);
    if ('value' in one) workload.seen.set(keyOf(one), { value: one.value, revision });
    workload.held.revision = Math.max(workload.held.revision, revision);
    return revision;
  };
  return {
    what: ['append' in one ? 'append' : 'kv', one],
    needs: versionOf(one),
    fence: fenceFor([one]),
    run: async (client, options) => [await run(client, options)],
    effect: (model, fence, { fromMs }) =>
      'append' in one && !model.logs.has(one.append) ? 'no-such-log' : model.transact([one], fence, fromMs),
  };
}

function changeKey(
  { kv }: Client,
  one: Exclude<Write, { append: string } | { add: string }>,
  options: WriteOptions,
): Promise<{ readonly revision: number }> {
  if ('cas' in one) return kv.cas(one.cas, one.expect, one.value, options);
  if ('delete' in one) return kv.delete(one.delete, { ...options, ifRevision: one.ifRevision });
  const { put, value, ...own } = one;
  return kv.put(put, value, { ...options, ...own });
}

export function transaction(writes: readonly Write[]): Request {
  const [first] = writes as [Write];
  // The servers cannot tell such a transaction from the call of its own, so it is the same request for a key.
  const isSingle = writes.length === 1 && ('add' in first || 'ifRevision' in first || 'bound' in first);
  return {
    what: isSingle ? ['kv', first] : ['write', writes],
    needs: 4,
    fence: fenceFor(writes),
    run: async (client, options) => (await client.write(writes, options)).results,
    effect: (model, fence, { fromMs }) => model.transact(writes, fence, fromMs),
  };
}

export function drawChange(user: User, mayBind = true): Write {
  const { workload, prng } = user;
  const key = workload.key();
  const seen = prng.chance(0.8) ? workload.seen.get(key) : undefined;
  const condition = user.maybe(0.2, { ifRevision: seen?.revision ?? 0 });
  switch (prng.pick(['put', 'put', 'put', 'delete', 'cas', 'add'] as const)) {
    case 'put': {
      const bound = user.maybe(mayBind && workload.held.tokens.length > 0 ? 0.35 : 0, { bound: true });
      return { put: key, value: workload.value(), ...condition, ...bound };
    }
    case 'delete':
      return { delete: key, ...condition };
    case 'cas':
      return { cas: key, expect: seen?.value ?? null, value: workload.value() };
    case 'add':
      return {
        add: prng.chance(0.7) ? 'count' : key,
        ...user.maybe(0.6, { by: prng.pick([-3, 0, 7, COUNTER_MAX]) }),
      };
  }
}

export const drawAppend = ({ workload, prng }: User): Write => ({
  append: prng.pick(LOGS),
  data: workload.record(),
});

export function drawTransaction(user: User): Request {
  const { workload, prng } = user;
  if (workload.plan.sizes.includes('limit') && prng.chance(0.1))
    return transaction(Array.from({ length: BATCH_WRITES_MAX }, () => ({ add: 'count' })));
  const draw = (): Write => (workload.has('logs') && prng.chance(0.4) ? drawAppend(user) : drawChange(user));
  const writes = Array.from({ length: prng.between(1, 5) }, draw);
  while (writes.length > 1 && utf8Bytes(JSON.stringify(writes)) > RECORD_BYTES_MAX) writes.pop();
  const fits = 'append' in (writes[0] as Write) || utf8Bytes(JSON.stringify(writes)) <= RECORD_BYTES_MAX;
  return transaction(fits ? writes : [{ add: 'count' }]);
}

/** Writes keys from both ends of a listing of several pages, up to the limits on keys and values. */
export function drawManyKeys({ workload, prng }: User): Request {
  const isLarge = workload.plan.sizes.includes('limit') && prng.chance(0.5);
  const put = (): Write => ({
    put: `dir/${prng.between(0, 2 * KEYS_MAX)}`,
    value: workload.text(isLarge ? VALUE_BYTES_MAX : 0),
  });
  return transaction(
    isLarge ? [put()] : [{ add: 'a' }, ...Array.from({ length: prng.between(0, 8) }, put), { add: 'z' }],
  );
}

function onLog(
  what: readonly unknown[],
  needs: number,
  run: (client: Client, options: WriteOptions) => Promise<unknown>,
  effect: Request['effect'],
): Request {
  return {
    what,
    needs,
    fence: 'none',
    effect,
    run: (client, options) => run(client, options).then(() => []),
  };
}

export function createLog(name: string, own: CreateLogOptions = {}): Request {
  return onLog(
    ['logs.create', name, own],
    own.keep === undefined ? 1 : 4,
    ({ logs }, options) => logs.create(name, { ...options, ...own }),
    (model) => model.createLog(name, own.guard ?? null, own.keep ?? {}),
  );
}

export function deleteLog(name: string): Request {
  return onLog(
    ['logs.delete', name],
    1,
    ({ logs }, options) => logs.delete(name, options),
    (model) => model.deleteLog(name),
  );
}

export function trimLog(name: string, before: number): Request {
  return onLog(
    ['logs.trim', name, before],
    1,
    ({ logs }, options) => logs.trim(name, before, options),
    (model) => model.trimLog(name, before),
  );
}

export function keepLog(name: string, keep: KeepOptions): Request {
  return onLog(
    ['logs.keep', name, keep],
    4,
    ({ logs }, options) => logs.keep(name, keep, options),
    (model, _, { toMs }) => model.keepLog(name, keep, toMs),
  );
}

export function drawKeep(user: User): KeepOptions {
  const { prng } = user;
  return {
    ...user.maybe(0.6, { bytes: prng.pick([1, 60, 3_000, 2 * RECORD_BYTES_MAX]) }),
    ...user.maybe(0.4, { ageMs: prng.pick([1, 400, 3_000]) }),
  };
}

export function drawCreateLog(user: User, name = user.prng.pick(LOGS)): Request {
  const { workload, prng } = user;
  const guard = user.maybe(name === 'ledger' && workload.has('locks') ? 0.8 : 0.05, {
    guard: prng.pick(LOCKS),
  });
  return createLog(name, {
    ...guard,
    ...user.maybe(workload.has('retention') ? 0.6 : 0, { keep: drawKeep(user) }),
  });
}

/** Creates logs with the longest names, up to the limit on their number. */
export async function createManyLogs(user: User): Promise<void> {
  for (let count = 0; count < LOGS_MAX / 2; count++) await write(user, createLog(user.workload.text(64)));
}

/** Sends many of the largest records at once. */
export async function burst(user: User): Promise<void> {
  const { workload, prng } = user;
  const request = single(user, { append: 'bulk', data: workload.text(Math.min(RECORD_BYTES_MAX, 20_000)) });
  await Promise.all(
    Array.from({ length: prng.between(2, workload.plan.disks === 'full' ? 20 : 6) }, () =>
      perform(user, request),
    ),
  );
}
