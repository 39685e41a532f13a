/** Every write of the library: how a client sends it, and its expected effect on the model. */

import { utf8, utf8Bytes } from '../../../core/base/bytes.ts';
import {
  BATCH_WRITES_MAX,
  COUNTER_MAX,
  KEY_TTL_MAX_MS,
  KEYS_MAX,
  RECORD_BYTES_MAX,
  VALUE_BYTES_MAX,
} from '../../../core/base/limits.ts';
import type { Client } from '../../../core/client/client.ts';
import type {
  CreateLogOptions,
  KeepOptions,
  Write,
  WriteOptions,
} from '../../../core/client/options/types.ts';
import type { Fence } from '../../../core/state-machine/commands.ts';
import { keyOf, type Model, type Result } from '../model.ts';
import type { User } from '../user.ts';
import { LOCKS, LOGS } from '../workload.ts';

/** A write without the options that all writes share. */
export interface Request {
  readonly description: readonly unknown[];
  /** The minimum cluster version that supports the write, if it is above the lowest that serves. */
  readonly minVersion?: number;
  readonly writes: readonly Write[];
  /** `required`: the write creates an ephemeral key. `none`: it takes neither a lock nor a fencing token. */
  readonly fence: 'none' | 'optional' | 'required';
  readonly run: (client: Client, options: WriteOptions) => Promise<readonly number[]>;
  readonly effect: (model: Model, fence: Fence | null, call: { fromMs: number; toMs: number }) => Result;
}

const fenceFor = (writes: readonly Write[]): Request['fence'] =>
  writes.some((operation) => 'bound' in operation) ? 'required' : 'optional';

/** A single write through its dedicated method, such as `kv.put`. */
export function singleWrite({ workload, prng }: User, operation: Write): Request {
  const isBinary = prng.chance(0.5);
  const run = async (client: Client, options: WriteOptions): Promise<number> => {
    if ('append' in operation) {
      const { offset } = await client.append(
        operation.append,
        isBinary ? utf8(operation.data as string) : operation.data,
        { ...options, time: operation.time },
      );
      workload.lastSeenOffsets.set(operation.append, offset);
      return offset;
    }
    if ('add' in operation) {
      const { add, by, ...extraOptions } = operation;
      return (await client.kv.add(add, by, { ...options, ...extraOptions })).value;
    }
    const { revision } = await changeKey(client, operation, options);
    if ('value' in operation)
      workload.lastSeenEntries.set(keyOf(operation), { value: operation.value, revision });
    workload.issued.revision = Math.max(workload.issued.revision, revision);
    return revision;
  };
  return {
    description: ['append' in operation ? 'append' : 'kv', operation],
    writes: [operation],
    fence: fenceFor([operation]),
    run: async (client, options) => [await run(client, options)],
    effect: (model, fence, { fromMs }) =>
      'append' in operation && !model.logs.has(operation.append)
        ? 'no-such-log'
        : model.transact([operation], fence, fromMs),
  };
}

function changeKey(
  { kv }: Client,
  operation: Exclude<Write, { append: string } | { add: string }>,
  options: WriteOptions,
): Promise<{ readonly revision: number }> {
  if ('cas' in operation) {
    const { cas, expect, value, ...extraOptions } = operation;
    return kv.cas(cas, expect, value, { ...options, ...extraOptions });
  }
  if ('delete' in operation)
    return kv.delete(operation.delete, { ...options, ifRevision: operation.ifRevision });
  if ('touch' in operation)
    return kv.touch(operation.touch, operation.ttlMs, { ...options, ifRevision: operation.ifRevision });
  const { put, value, ...extraOptions } = operation;
  return kv.put(put, value, { ...options, ...extraOptions });
}

export function transaction(writes: readonly Write[]): Request {
  const [first] = writes as [Write];
  // The servers cannot distinguish this transaction from the dedicated call, so an idempotency key treats them as the
  // same request.
  const isSingle =
    writes.length === 1 &&
    ['add', 'ifRevision', 'bound', 'ttlMs', 'keepLifetime'].some((field) => field in first);
  return {
    description: isSingle ? ['kv', first] : ['write', writes],
    writes,
    fence: fenceFor(writes),
    run: async (client, options) => (await client.write(writes, options)).results,
    effect: (model, fence, { fromMs }) => model.transact(writes, fence, fromMs),
  };
}

export function drawChange(user: User, mayBeEphemeral = true): Write {
  const { workload, prng } = user;
  const key = workload.drawKey();
  const lastSeen = prng.chance(0.8) ? workload.lastSeenEntries.get(key) : undefined;
  const condition = user.maybe(0.2, { ifRevision: lastSeen?.revision ?? 0 });
  const extraOptions = {
    ...condition,
    ...user.maybe(mayBeEphemeral && workload.issued.tokens.length > 0 ? 0.3 : 0, { bound: true }),
    ...user.maybe(workload.has('key-ttls') ? 0.3 : 0, { ttlMs: prng.pick([1, 100, 1_000, KEY_TTL_MAX_MS]) }),
  };
  const replaceOptions = { ...extraOptions, ...user.maybe(0.2, { keepLifetime: true }) };
  switch (prng.pick(['put', 'put', 'put', 'delete', 'cas', 'add'] as const)) {
    case 'put':
      return { put: key, value: workload.drawValue(), ...replaceOptions };
    case 'delete':
      // A deletion has no use for the TTL that was drawn.
      return extraOptions.ttlMs === undefined
        ? { delete: key, ...condition }
        : { touch: key, ttlMs: extraOptions.ttlMs, ...condition };
    case 'cas':
      return { cas: key, expect: lastSeen?.value ?? null, value: workload.drawValue(), ...replaceOptions };
    case 'add':
      return {
        add: prng.chance(0.7) ? 'count' : key,
        ...user.maybe(0.6, { by: prng.pick([-3, 0, 7, COUNTER_MAX]) }),
        ...extraOptions,
      };
  }
}

export const drawAppend = ({ workload, prng }: User): Write => ({
  append: prng.pick(LOGS),
  data: workload.drawRecord(),
});

export function drawTransaction(user: User): Request {
  const { workload, prng } = user;
  if (workload.plan.sizes.includes('limit') && prng.chance(0.1))
    return transaction(Array.from({ length: BATCH_WRITES_MAX }, () => ({ add: 'count' })));
  const draw = (): Write => (workload.has('logs') && prng.chance(0.4) ? drawAppend(user) : drawChange(user));
  const writes = Array.from({ length: prng.between(1, 5) }, draw);
  // Keep the transaction within the size limit. Each of a write's three options may encode its key once more.
  const keys = (): string => writes.map((write) => Object.values(write)[0]).join('');
  while (writes.length > 1 && utf8Bytes(JSON.stringify(writes)) + 3 * utf8Bytes(keys()) > RECORD_BYTES_MAX)
    writes.pop();
  const fits = 'append' in (writes[0] as Write) || utf8Bytes(JSON.stringify(writes)) <= RECORD_BYTES_MAX;
  return transaction(fits ? writes : [{ add: 'count' }]);
}

/**
 * Draws writes that fill the key space. They change the first and the last page of a listing together, and eventually
 * reach the limits on keys and values.
 */
export function drawManyKeys({ workload, prng }: User): Request {
  const isLarge = workload.plan.sizes.includes('limit') && prng.chance(0.5);
  const put = (): Write => ({
    put: `dir/${prng.between(0, 2 * KEYS_MAX)}`,
    value: workload.uniqueText(isLarge ? VALUE_BYTES_MAX : 0),
  });
  return transaction(
    isLarge ? [put()] : [{ add: 'a' }, ...Array.from({ length: prng.between(0, 8) }, put), { add: 'z' }],
  );
}

function logRequest(
  description: readonly unknown[],
  run: (client: Client, options: WriteOptions) => Promise<unknown>,
  effect: Request['effect'],
): Request {
  return {
    description,
    writes: [],
    fence: 'none',
    effect,
    run: (client, options) => run(client, options).then(() => []),
  };
}

/** Any current grant may trim a log, delete it or change its retention. */
function maintenanceRequest(...[description, run, effect]: Parameters<typeof logRequest>): Request {
  const fencedEffect: Request['effect'] = (model, fence, call) =>
    model.isStale(fence) ? 'token-not-current' : effect(model, fence, call);
  return { ...logRequest(description, run, fencedEffect), fence: 'optional' };
}

export function createLog(name: string, extraOptions: CreateLogOptions = {}): Request {
  return logRequest(
    ['logs.create', name, extraOptions],
    ({ logs }, options) => logs.create(name, { ...options, ...extraOptions }),
    (model) => model.createLog(name, extraOptions.guard ?? null, extraOptions.keep ?? {}),
  );
}

export function deleteLog(name: string): Request {
  return maintenanceRequest(
    ['logs.delete', name],
    ({ logs }, options) => logs.delete(name, options),
    (model) => model.deleteLog(name),
  );
}

export function trimLog(name: string, before: number): Request {
  return maintenanceRequest(
    ['logs.trim', name, before],
    ({ logs }, options) => logs.trim(name, before, options),
    (model) => model.trimLog(name, before),
  );
}

export function keepLog(name: string, keep: KeepOptions): Request {
  return maintenanceRequest(
    ['logs.keep', name, keep],
    ({ logs }, options) => logs.keep(name, { bytes: null, ageMs: null, ...keep }, options),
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
