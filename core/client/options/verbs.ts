/**
 * The verbs of a write, each stated once. The type `Write`, the library's validation, `bramble write`, the `kv` commands
 * that write, the gateway's schema and the reference all derive from this table.
 */

import type { Reason } from '../../base/codes.ts';
import type { LifetimeChoice, TransactionWrite } from '../../state-machine/commands.ts';
import { encodeRecord, timeField } from './arguments.ts';

/** Makes a write conditional on the key's revision. */
export interface RevisionOptions {
  /** The write succeeds only if the key has this revision. With 0, only if the key does not exist. */
  readonly ifRevision?: number | undefined;
}

/** The options of a write that sets a key. */
export interface PutOptions extends RevisionOptions {
  /**
   * If true, the key is ephemeral: it is deleted when the exclusive or shared lock under which it was written is
   * released or expires. A later `put` or `cas` without `bound` or `keepLifetime` ends that binding.
   */
  readonly bound?: boolean | undefined;
  /**
   * The key is deleted after this time, from 1 ms to a year, unless a later `put` or `cas` without `ttlMs` or
   * `keepLifetime` removes the TTL. The time counts while the cluster has a leader, and a failover can extend it.
   */
  readonly ttlMs?: number | undefined;
}

/** The options of `put` and `cas`, which replace a key. */
export interface ReplaceOptions extends PutOptions {
  /**
   * If true, the key keeps its time of expiry and the lock to which it is bound, unless `ttlMs` or `bound` replaces
   * one.
   */
  readonly keepLifetime?: boolean | undefined;
}

/** Gives a record its time. */
export interface TimeOptions {
  /**
   * The record's time, as a Date or in milliseconds since 1970; by default, the leader's clock. A time before 1970, or
   * more than an hour ahead of that clock, is refused with `bad-time`. Needs cluster version 7.
   */
  readonly time?: Date | number | undefined;
}

/** The fields that a write can have. Its verb determines which apply. */
export interface WriteFields extends ReplaceOptions, TimeOptions {
  /** The key's new value. */
  readonly value: string;
  /** The value that the key must have; with null, the key must be absent. */
  readonly expect: string | null;
  /** The integer to add; 1 by default. */
  readonly by?: number | undefined;
  /** The record. */
  readonly data: string | Uint8Array;
}

export type Field = keyof WriteFields;

export interface VerbRow {
  /** What the verb does, as the first line of its help. */
  readonly summary: string;
  /** What the field that has the verb's name holds. */
  readonly target: 'key' | 'log';
  /** Completes "Cannot …" in an error message. */
  readonly action: string;
  /** In this order, they follow the key as the arguments of the verb's method. */
  readonly required: readonly Field[];
  readonly optional: readonly Field[];
  /** Fields of other verbs that are easily given to this one, each with the explanation for its refusal. */
  readonly misplaced: Readonly<Partial<Record<Field, string>>>;
  readonly result: 'revision' | 'sum' | 'offset';
  /** The refusals that are a negative result rather than an error. The verb's command exits with 1 for them. */
  readonly negative: readonly Reason[];
  /** The step that does the work. `ifRevision`, `bound` and `ttlMs` each add another (data/transaction.ts). */
  step(name: string, fields: WriteFields, action: string): TransactionWrite;
}

const ONLY_FOR_CAS = { expect: 'applies only to cas; use cas or ifRevision' };

const lifetimeChoice = ({ keepLifetime }: ReplaceOptions): LifetimeChoice =>
  keepLifetime === true ? { keepsLifetime: true } : {};

export const VERBS = {
  put: {
    summary: 'Set the value of a key',
    target: 'key',
    action: 'put',
    required: ['value'],
    optional: ['ifRevision', 'bound', 'ttlMs', 'keepLifetime'],
    misplaced: ONLY_FOR_CAS,
    result: 'revision',
    negative: ['revision-differs'],
    step: (key, fields) => ({ type: 'kv-put', key, value: fields.value, ...lifetimeChoice(fields) }),
  },
  delete: {
    summary: 'Delete a key',
    target: 'key',
    action: 'delete',
    required: [],
    optional: ['ifRevision'],
    misplaced: ONLY_FOR_CAS,
    result: 'revision',
    negative: ['revision-differs', 'no-such-key'],
    step: (key) => ({ type: 'kv-delete', key }),
  },
  cas: {
    summary: 'Compare-and-swap: set a key if it has the expected value',
    target: 'key',
    action: 'change',
    required: ['expect', 'value'],
    optional: ['ifRevision', 'bound', 'ttlMs', 'keepLifetime'],
    misplaced: {},
    result: 'revision',
    negative: ['revision-differs', 'value-differs', 'key-exists'],
    step: (key, fields) => ({
      type: 'kv-cas',
      key,
      expect: fields.expect,
      value: fields.value,
      ...lifetimeChoice(fields),
    }),
  },
  add: {
    summary: 'Atomically add to a counter; an absent key counts as 0',
    target: 'key',
    action: 'add to',
    required: [],
    optional: ['by', 'ifRevision', 'bound', 'ttlMs'],
    misplaced: { ...ONLY_FOR_CAS, keepLifetime: 'is for put and cas; add keeps the lifetime without it' },
    result: 'sum',
    negative: ['revision-differs'],
    step: (key, { by = 1 }) => ({ type: 'kv-add', key, by }),
  },
  touch: {
    summary: 'Reset the TTL of a key, and keep its value and revision',
    target: 'key',
    action: 'touch',
    required: ['ttlMs'],
    optional: ['ifRevision'],
    misplaced: {
      ...ONLY_FOR_CAS,
      value: 'is for put; touch changes only the TTL',
      bound: 'is for put; touch changes only the TTL',
    },
    result: 'revision',
    negative: ['revision-differs', 'no-such-key'],
    step: (key, { ttlMs }) => ({ type: 'kv-expire', key, ttlMs: ttlMs as number }),
  },
  append: {
    summary: 'Append a record to a log',
    target: 'log',
    action: 'append to',
    required: ['data'],
    optional: ['time'],
    misplaced: { ...ONLY_FOR_CAS, ifRevision: 'is for keys; a log has no revision' },
    result: 'offset',
    negative: [],
    step: (log, { data, time }, action) => ({
      type: 'append',
      log,
      data: encodeRecord(data, action),
      ...timeField(time, action),
    }),
  },
} as const satisfies Readonly<Record<string, VerbRow>>;

type Verbs = typeof VERBS;
export type Verb = keyof Verbs;
export type KeyVerb = { [V in Verb]: Verbs[V]['target'] extends 'key' ? V : never }[Verb];
export type FieldOf<V extends Verb> = Verbs[V]['required' | 'optional'][number];

/** One write of a transaction. The field that names the verb holds the key or the log. */
export type Write = {
  [V in Verb]: { readonly [Name in V]: string } & {
    readonly [F in Verbs[V]['required'][number]]: Exclude<WriteFields[F], undefined>;
  } & Pick<WriteFields, Verbs[V]['optional'][number]>;
}[Verb];

export const VERB_NAMES = Object.keys(VERBS) as readonly Verb[];
export const KEY_VERBS = VERB_NAMES.filter((verb) => VERBS[verb].target === 'key') as readonly KeyVerb[];

/** The verbs among a write's fields. A valid write has exactly one. */
export const verbsAmong = (hasField: (name: string) => boolean): readonly Verb[] =>
  VERB_NAMES.filter(hasField);

export const fieldsOf = (verb: Verb): readonly Field[] => [...VERBS[verb].required, ...VERBS[verb].optional];

/** Builds a table with a row for each of these verbs. */
export const byVerb = <V extends Verb, Row>(
  verbs: readonly V[],
  rowOf: (verb: V) => Row,
): Readonly<Record<V, Row>> => Object.fromEntries(verbs.map((verb) => [verb, rowOf(verb)])) as Record<V, Row>;
