/**
 * The reference model: what the library promises about keys, logs, grants and idempotency keys, as one sequential
 * object. It shares no code with the state machine, and has no sessions, queues, entries or files.
 *
 * Where the service is free to choose, the model keeps a range: retention may move a log's start up to `startMax`.
 * Expiry is not part of the model either. The history has an optional step for it (history.ts).
 */

import { utf8Bytes } from '../../core/base/bytes.ts';
import type { Reason } from '../../core/base/codes.ts';
import { KEYS_MAX, LOGS_MAX, SEQUENCE_WINDOW, VALUES_BYTES_MAX } from '../../core/base/limits.ts';
import type { KeepOptions, OnceOptions, Write } from '../../core/client/options/types.ts';
import type { Fence, KvChange } from '../../core/state-machine/commands.ts';

export interface Entry {
  readonly value: string;
  readonly revision: number;
  /** The fencing token of the grant that owns this ephemeral key, or 0. */
  readonly token: number;
  /** The key's TTL does not end before this time. Absent if it has none. */
  readonly expiresMs?: number;
}

export interface Log {
  readonly guard: string | null;
  readonly keep: KeepOptions;
  /** By offset, including trimmed records. `atMs`: the record was not appended before this time. */
  readonly records: readonly { readonly text: string; readonly atMs: number }[];
  readonly startMin: number;
  readonly startMax: number;
}

export interface Grant {
  readonly lock: string;
  /** 1 for an exclusive grant, the number of slots, or Infinity for a shared grant. */
  readonly holdersMax: number;
}

/** A write's results (offsets, revisions or counter values), or the reason why it is rejected. */
export type Result = readonly number[] | Reason;

/** Rejections that depend on the caller rather than the request, and are not cached for an idempotency key. */
export const FENCE_REASONS: readonly Result[] = [
  'token-required',
  'token-not-current',
  'token-is-shared',
  'not-guarded-by-this-lock',
];

export class Model {
  revision = 0;
  lastToken = 0;
  keys = new Map<string, Entry>();
  logs = new Map<string, Log>();
  grants = new Map<number, Grant>();
  cachedResults = new Map<string, { readonly request: number; readonly result: Result }>();
  /** The highest sequence number with a cached result, by client id. */
  sequences = new Map<string, number>();
  changes: readonly KvChange[] = [];

  copy(): Model {
    const { keys, logs, grants, cachedResults, sequences } = this;
    return Object.assign(new Model(), this, {
      keys: new Map(keys),
      logs: new Map(logs),
      grants: new Map(grants),
      cachedResults: new Map(cachedResults),
      sequences: new Map(sequences),
    });
  }

  /**
   * Serializes the model for comparison. Strings are truncated, because generated values differ in their first
   * characters.
   */
  fingerprint(): string {
    return JSON.stringify(this, (_, value: unknown) => {
      if (value instanceof Map) return [...value].sort(([a], [b]) => (a < b ? -1 : 1));
      return typeof value === 'string' ? value.slice(0, 16) : value;
    });
  }

  /** Executes a request at most once per idempotency key or sequence number. `request` is equal for equal requests. */
  once(
    { idempotencyKey, clientId = '', sequence = 0 }: OnceOptions,
    request: number,
    execute: () => Result,
  ): Result {
    const highestSequence = this.sequences.get(clientId) ?? 0;
    if (sequence <= highestSequence - SEQUENCE_WINDOW) return 'sequence-too-old';
    const key = idempotencyKey ?? `${sequence}@${clientId}`;
    const cached = this.cachedResults.get(key);
    if (cached !== undefined) return cached.request === request ? cached.result : 'key-of-another-request';
    const result = execute();
    if (FENCE_REASONS.includes(result)) return result;
    this.cachedResults.set(key, { request, result });
    this.sequences.set(clientId, Math.max(highestSequence, sequence));
    return result;
  }

  /** Executes all writes or none. */
  transact(writes: readonly Write[], fence: Fence | null, atMs: number): Result {
    const refusal = this.#checkFence(writes, fence);
    if (refusal !== null) return refusal;
    const draft = this.copy();
    const results: number[] = [];
    for (const write of writes) {
      const previous = 'append' in write ? undefined : draft.keys.get(keyOf(write));
      const result = 'append' in write ? draft.#append(write, atMs) : draft.#changeKey(write);
      if (typeof result === 'string') return result;
      if ('touch' in write)
        draft.keys.set(write.touch, {
          ...(draft.keys.get(write.touch) as Entry),
          expiresMs: atMs + write.ttlMs,
        });
      else if (!('append' in write || 'delete' in write)) {
        const kept = 'add' in write || write.keepLifetime ? previous : undefined;
        const token = (write.bound === true ? fence : kept)?.token ?? 0;
        const expiresMs = write.ttlMs === undefined ? kept?.expiresMs : atMs + write.ttlMs;
        const expiry = expiresMs === undefined ? {} : { expiresMs };
        draft.keys.set(keyOf(write), { ...(draft.keys.get(keyOf(write)) as Entry), token, ...expiry });
      }
      results.push(result);
    }
    Object.assign(this, draft);
    return results;
  }

  isStale(fence: Fence | null): boolean {
    return fence !== null && this.grants.get(fence.token)?.lock !== fence.lock;
  }

  #checkFence(writes: readonly Write[], fence: Fence | null): Reason | null {
    const guards = writes.flatMap((write) => ('append' in write && this.logs.get(write.append)?.guard) || []);
    if (fence === null) return guards.length > 0 ? 'token-required' : null;
    if (this.isStale(fence)) return 'token-not-current';
    const grant = this.grants.get(fence.token) as Grant;
    const ephemeralKeys = writes.flatMap((write) =>
      'bound' in write && write.bound === true ? keyOf(write) : [],
    );
    if (writes.every((write) => !('append' in write) && ephemeralKeys.includes(keyOf(write)))) return null;
    if (grant.holdersMax === Number.POSITIVE_INFINITY) return 'token-is-shared';
    if (guards.some((guard) => guard !== fence.lock)) return 'not-guarded-by-this-lock';
    return guards.length > 0 && grant.holdersMax > 1 ? 'token-is-shared' : null;
  }

  #changeKey(write: Exclude<Write, { append: string }>): number | Reason {
    const key = keyOf(write);
    const entry = this.keys.get(key);
    const ifRevision = 'ifRevision' in write ? write.ifRevision : undefined;
    if (ifRevision !== undefined && ifRevision !== (entry?.revision ?? 0)) return 'revision-differs';
    if ('put' in write) return this.#put(key, write.value);
    if ('delete' in write) return entry === undefined ? 'no-such-key' : this.remove(key);
    if ('touch' in write) return entry?.revision ?? 'no-such-key';
    if ('cas' in write) {
      if ((entry?.value ?? null) === write.expect) return this.#put(key, write.value);
      return write.expect === null ? 'key-exists' : 'value-differs';
    }
    const { value = '0' } = entry ?? {};
    if (!/^-?\d+$/.test(value)) return 'not-a-number';
    const sum = Number(value) + (write.by ?? 1);
    if (!Number.isSafeInteger(sum)) return 'number-too-large';
    const result = this.#put(key, `${sum}`);
    return typeof result === 'string' ? result : sum;
  }

  #put(key: string, value: string): number | Reason {
    if (!this.keys.has(key) && this.keys.size >= KEYS_MAX) return 'too-many-keys';
    let bytes = utf8Bytes(value);
    for (const [other, entry] of this.keys) if (other !== key) bytes += utf8Bytes(entry.value);
    if (bytes > VALUES_BYTES_MAX) return 'values-full';
    this.keys.set(key, { value, revision: this.#recordChange(key, value), token: 0 });
    return this.revision;
  }

  remove(key: string): number {
    this.keys.delete(key);
    return this.#recordChange(key, null);
  }

  #recordChange(key: string, value: string | null): number {
    this.revision += 1;
    this.changes = [...this.changes, { key, value, revision: this.revision }];
    return this.revision;
  }

  #append({ append: name, data }: Extract<Write, { append: string }>, atMs: number): number | Reason {
    const log = this.logs.get(name);
    if (log === undefined) return 'no-such-log';
    this.#setLog(name, { ...log, records: [...log.records, { text: data as string, atMs }] });
    return log.records.length;
  }

  /** A log that exceeds `keep.bytes` may be trimmed to half of that, but keeps its newest record. */
  #setLog(name: string, log: Log): void {
    const { bytes = Number.POSITIVE_INFINITY } = log.keep;
    let { startMax } = log;
    if (bytesFrom(log, log.startMin) > bytes)
      while (startMax < log.records.length - 1 && bytesFrom(log, startMax) > bytes / 2) startMax++;
    this.logs.set(name, { ...log, startMax });
  }

  createLog(name: string, guard: string | null, keep: KeepOptions): Result {
    if (this.logs.has(name)) return 'log-exists';
    if (this.logs.size >= LOGS_MAX) return 'too-many-logs';
    this.logs.set(name, { guard, keep, records: [], startMin: 0, startMax: 0 });
    return [];
  }

  deleteLog(name: string): Result {
    return this.logs.delete(name) ? [] : 'no-such-log';
  }

  trimLog(name: string, before: number): Result {
    const log = this.logs.get(name);
    if (log === undefined) return 'no-such-log';
    if (before > log.records.length) return 'bad-range';
    const [startMin, startMax] = [Math.max(log.startMin, before), Math.max(log.startMax, before)];
    this.logs.set(name, { ...log, startMin, startMax });
    return [];
  }

  /** Changes a log's retention. `untilMs` is the latest time at which the previous retention may still have applied. */
  keepLog(name: string, keep: KeepOptions, untilMs: number): Result {
    const log = this.logs.get(name);
    if (log === undefined) return 'no-such-log';
    this.#setLog(name, { ...log, keep, startMax: latestStart(log, untilMs) });
    return [];
  }

  holders(lock: string): number[] {
    return [...this.grants].flatMap(([token, grant]) => (grant.lock === lock ? token : []));
  }

  /** Returns why the grant is impossible, or null. */
  grant(token: number, grant: Grant): string | null {
    if (token <= this.lastToken) return `token ${this.lastToken} was granted before`;
    const holders = this.holders(grant.lock);
    const holderLimits = holders.map((held) => (this.grants.get(held) as Grant).holdersMax);
    if (holders.length >= Math.min(grant.holdersMax, ...holderLimits))
      return `held by token ${holders.join(', ')}`;
    this.grants.set(token, grant);
    this.lastToken = token;
    return null;
  }

  /** Ends a grant and deletes its ephemeral keys. */
  endGrant(token: number): void {
    this.grants.delete(token);
    const ephemeralKeys = [...this.keys].flatMap(([key, entry]) => (entry.token === token ? key : []));
    for (const key of ephemeralKeys.sort()) this.remove(key);
  }
}

export function keyOf(write: Exclude<Write, { append: string }>): string {
  if ('put' in write) return write.put;
  if ('delete' in write) return write.delete;
  if ('touch' in write) return write.touch;
  return 'cas' in write ? write.cas : write.add;
}

/** The size of the records from `offset` on. The generator's records are ASCII. */
function bytesFrom({ records }: Log, offset: number): number {
  let bytes = 0;
  for (let at = offset; at < records.length; at++) bytes += records[at]?.text.length ?? 0;
  return bytes;
}

/** The highest offset at which a log may start at the time `nowMs`. */
export function latestStart({ keep, records, startMax }: Log, nowMs: number): number {
  const { ageMs } = keep;
  if (ageMs === undefined) return startMax;
  // The servers count whole milliseconds.
  return Math.max(startMax, records.findLastIndex(({ atMs }) => atMs + ageMs <= nowMs + 1) + 1);
}
