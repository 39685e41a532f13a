/**
 * Executes a transaction atomically. Every write is first validated against a view of the keys that includes the
 * earlier writes. The state changes only if all writes are valid.
 */

import { assert } from '../base/assert.ts';
import { utf8Bytes } from '../base/bytes.ts';
import { CODES, type Code, type Reason } from '../base/codes.ts';
import { KEYS_MAX, UNDATED_WAIT_MS_MAX, VALUE_BYTES_MAX, VALUES_BYTES_MAX } from '../base/limits.ts';
import type { LifetimeChoice, OperationResult, TransactionWrite } from './commands.ts';
import { done, type EffectsDraft, refused } from './effects.ts';
import type { KeyExpiryImage } from './image.ts';
import type { KeyExpiries } from './key-expiries.ts';
import type { Kv } from './kv.ts';
import type { Logs } from './logs.ts';

/** A key's state after the earlier writes of the transaction. */
interface KeyState {
  readonly value: string | null;
  readonly revision: number;
  /** The fencing token of the grant that owns the key, or 0 if the key is not ephemeral. */
  readonly ownerToken: number;
  /** In cluster time. Null if the key has no TTL. */
  readonly expiresAtMs: number | null;
}

/** The key that a write sets, and what becomes of its lifetime. */
type Target = { readonly key: string } & LifetimeChoice;

type Appends = Extract<TransactionWrite, { type: 'append-many' }>;

/** A validated change, which can no longer fail. */
type StagedChange =
  | { readonly type: 'put'; readonly key: string; readonly value: string }
  | { readonly type: 'delete'; readonly key: string }
  | { readonly type: 'bind'; readonly key: string; readonly token: number }
  | { readonly type: 'expire'; readonly expiry: KeyExpiryImage }
  | Appends;

interface Refusal {
  readonly code: Code;
  readonly reason: Reason;
}

/** The integer format that `kv-add` accepts. */
const INTEGER_PATTERN = /^-?\d{1,16}$/;

export class Transaction {
  readonly #kv: Kv;
  readonly #logs: Logs;
  readonly #expiries: KeyExpiries;
  readonly #keyStates = new Map<string, KeyState>();
  readonly #logRecordCounts = new Map<string, number>();
  readonly #staged: StagedChange[] = [];
  readonly #results: number[] = [];
  readonly #token: number;
  #revision: number;
  #keyCount: number;
  #valueBytes: number;

  /** `token` is the fencing token of the grant that owns the transaction's ephemeral keys. */
  constructor(kv: Kv, logs: Logs, expiries: KeyExpiries, token: number) {
    this.#expiries = expiries;
    this.#token = token;
    this.#valueBytes = kv.bytes;
    this.#kv = kv;
    this.#logs = logs;
    this.#revision = kv.revision;
    this.#keyCount = kv.size;
  }

  /**
   * Applies all writes and returns the result of each. If a write fails, changes nothing and returns a rejection whose
   * `value` is the 1-based position of that write.
   */
  run(writes: readonly TransactionWrite[], draft: EffectsDraft): OperationResult {
    for (const [index, write] of writes.entries()) {
      const refusal = this.#stage(write);
      if (refusal !== null) return refused(refusal.code, refusal.reason, index + 1);
    }
    for (const change of this.#staged) {
      const { code } = this.#apply(change, draft);
      assert(code === CODES.done, () => `a validated ${change.type} failed`);
    }
    assert(
      this.#kv.revision === this.#revision,
      'the revision after a transaction differs from the validated one',
    );
    return { code: CODES.done, reason: 'none', value: this.#revision, ttlMs: 0, results: this.#results };
  }

  #apply(change: StagedChange, draft: EffectsDraft): OperationResult {
    if (change.type === 'append-many') {
      const { log, records, times, areReadTimes } = change;
      const { wallMs = 0 } = this.#logs;
      for (let at = 0; at < records.length; at++) {
        const givenMs = times?.[at] ?? undefined;
        const isPrompt = areReadTimes && wallMs - (givenMs ?? wallMs) <= UNDATED_WAIT_MS_MAX;
        this.#logs.append(log, records[at] as Uint8Array, draft, isPrompt ? undefined : givenMs);
      }
      return done();
    }
    if (change.type === 'expire') {
      this.#expiries.set(change.expiry);
      return done();
    }
    if (change.type === 'bind') {
      this.#kv.bind(change.key, change.token);
      draft.bound.push(change.token);
      return done();
    }
    return change.type === 'put'
      ? this.#kv.put(change.key, change.value, draft)
      : this.#kv.delete(change.key, draft);
  }

  #keyState(key: string): KeyState {
    const entry = this.#kv.get(key);
    return (
      this.#keyStates.get(key) ?? {
        value: entry?.value ?? null,
        revision: entry?.revision ?? 0,
        ownerToken: this.#kv.ownerToken(key),
        expiresAtMs: this.#expiries.atMs(key),
      }
    );
  }

  #stage(write: TransactionWrite): Refusal | null {
    if (write.type === 'append') {
      const { log, data, timeMs = null } = write;
      return this.#append({ type: 'append-many', log, records: [data], times: [timeMs] });
    }
    if (write.type === 'append-many') return this.#append(write);
    if (write.type === 'read-clock') {
      this.#results.push(this.#logs.wallMs ?? 0);
      return null;
    }
    const { key } = write;
    const { value, revision } = this.#keyState(key);
    switch (write.type) {
      case 'kv-put':
        return this.#put(write, write.value);
      case 'kv-delete':
        if (value === null) return { code: CODES.notFound, reason: 'no-such-key' };
        this.#keyCount -= 1;
        this.#valueBytes -= utf8Bytes(value);
        return this.#change(key, null, { type: 'delete', key });
      case 'kv-cas':
        if (value === write.expect) return this.#put(write, write.value);
        return {
          code: CODES.comparisonFailed,
          reason: write.expect === null ? 'key-exists' : 'value-differs',
        };
      case 'kv-check':
        if (revision !== write.revision) return { code: CODES.comparisonFailed, reason: 'revision-differs' };
        this.#results.push(revision);
        return null;
      case 'kv-bind':
      case 'kv-expire':
        if (value === null) return { code: CODES.notFound, reason: 'no-such-key' };
        if (write.type === 'kv-bind') this.#bind(key, this.#token);
        else this.#expire(key, this.#logs.timeMs + write.ttlMs);
        this.#results.push(revision);
        return null;
      case 'kv-add':
        return this.#add(write, value ?? '0', write.by);
    }
  }

  #append(appends: Appends): Refusal | null {
    const { log, records } = appends;
    const info = this.#logs.get(log);
    if (info === null) return { code: CODES.notFound, reason: 'no-such-log' };
    const offset = this.#logRecordCounts.get(log) ?? info.count;
    this.#logRecordCounts.set(log, offset + records.length);
    this.#staged.push(appends);
    this.#results.push(offset);
    return null;
  }

  #put({ key, keepsLifetime }: Target, value: string): Refusal | null {
    const { value: previous, ownerToken, expiresAtMs } = this.#keyState(key);
    if (previous === null && this.#keyCount >= KEYS_MAX)
      return { code: CODES.badRequest, reason: 'too-many-keys' };
    const bytes = utf8Bytes(value);
    // Validation does not see a value that a step computes, and a snapshot with a larger one could not be decoded.
    if (bytes > VALUE_BYTES_MAX) return { code: CODES.badRequest, reason: 'bad-value' };
    const valueBytes = this.#valueBytes + bytes - utf8Bytes(previous ?? '');
    if (valueBytes > VALUES_BYTES_MAX) return { code: CODES.badRequest, reason: 'values-full' };
    this.#valueBytes = valueBytes;
    if (previous === null) this.#keyCount += 1;
    this.#change(key, value, { type: 'put', key, value });
    if (keepsLifetime && ownerToken !== 0) this.#bind(key, ownerToken);
    if (keepsLifetime && expiresAtMs !== null) this.#expire(key, expiresAtMs);
    return null;
  }

  #bind(key: string, token: number): void {
    this.#keyStates.set(key, { ...this.#keyState(key), ownerToken: token });
    this.#staged.push({ type: 'bind', key, token });
  }

  #expire(key: string, atMs: number): void {
    const state = this.#keyState(key);
    this.#keyStates.set(key, { ...state, expiresAtMs: atMs });
    this.#staged.push({ type: 'expire', expiry: { key, revision: state.revision, atMs } });
  }

  #add(target: Target, value: string, by: number): Refusal | null {
    const sum = Number(value) + by;
    if (!INTEGER_PATTERN.test(value) || !Number.isSafeInteger(Number(value)))
      return { code: CODES.comparisonFailed, reason: 'not-a-number' };
    if (!Number.isSafeInteger(sum)) return { code: CODES.badRequest, reason: 'number-too-large' };
    const refusal = this.#put(target, String(sum));
    if (refusal === null) this.#results[this.#results.length - 1] = sum;
    return refusal;
  }

  /** Stages a change, which removes the key's lifetime. Its result is the new revision. */
  #change(key: string, value: string | null, change: StagedChange): null {
    this.#revision += 1;
    const revision = value === null ? 0 : this.#revision;
    this.#keyStates.set(key, { value, revision, ownerToken: 0, expiresAtMs: null });
    this.#staged.push(change);
    this.#results.push(this.#revision);
    return null;
  }
}
