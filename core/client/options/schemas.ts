/** The options that each API call accepts. The compiler checks these lists against the interfaces in types.ts. */

import type { ReenterOptions, ReleaseOptions } from './lock-handle.ts';
import type {
  AppendOptions,
  CreateLogOptions,
  KeepOptions,
  LeaseOptions,
  ListLogsOptions,
  ListOptions,
  LockOptions,
  OnceOptions,
  ReadOptions,
  RenewOptions,
  ReplaceOptions,
  SenderOptions,
  SnapshotOptions,
  StatusOptions,
  TailOptions,
  WatchOptions,
  WriteOptions,
} from './types.ts';
import { knownOptions, type OptionKinds } from './validate-names.ts';
import { byVerb, fieldsOf, KEY_VERBS, VERB_NAMES, VERBS, type Verb } from './verbs.ts';

const withReason = (names: readonly string[], reason: string): Record<string, string> =>
  Object.fromEntries(names.map((name) => [name, reason]));

const IDEMPOTENCY_OPTIONS: OptionKinds<OnceOptions> = {
  idempotencyKey: 'value',
  clientId: 'value',
  sequence: 'value',
  sender: 'value',
};
const WRITE_OPTIONS: OptionKinds<WriteOptions> = { ...IDEMPOTENCY_OPTIONS, lock: 'value', token: 'value' };
const PUT_OPTIONS: OptionKinds<ReplaceOptions> = {
  ifRevision: 'value',
  bound: 'switch',
  ttlMs: 'value',
  keepLifetime: 'switch',
};
const RETENTION_OPTIONS: OptionKinds<KeepOptions> = { bytes: 'value', ageMs: 'value' };
const ACQUIRE_OPTIONS = {
  shared: 'switch',
  slots: 'value',
  ttlMs: 'value',
  waitMs: 'value',
  signal: 'value',
  holder: 'value',
} as const;

export const CHECK_OPTIONS = {
  get: knownOptions<ListOptions>('{ stale: true }', { stale: 'value' }),
  snapshot: knownOptions<SnapshotOptions>('{ stale: true }', {
    stale: 'value',
    signal: 'value',
    onProgress: 'value',
  }),
  watch: knownOptions<WatchOptions>('{ initial: true }', {
    initial: 'value',
    latest: 'switch',
    since: 'value',
    keys: 'value',
    signal: 'value',
    onOutage: 'value',
    onGap: 'value',
  }),
  write: knownOptions<WriteOptions>(
    '{ lock }',
    WRITE_OPTIONS,
    withReason([...Object.keys(PUT_OPTIONS), 'time'], 'belongs in the individual write'),
  ),
  append: knownOptions<AppendOptions>(
    '{ lock }',
    { ...WRITE_OPTIONS, time: 'value' },
    {
      ifRevision: VERBS.append.misplaced.ifRevision,
    },
  ),
  read: knownOptions<ReadOptions>('{ from: 0, limit: 10 }', {
    from: 'value',
    since: 'value',
    until: 'value',
    onGap: 'value',
    reverse: 'switch',
    last: 'value',
    limit: 'value',
    stale: 'value',
  }),
  tail: knownOptions<TailOptions>('{ from: 0 }', {
    from: 'value',
    since: 'value',
    until: 'value',
    onGap: 'value',
    onUntimed: 'value',
    reverse: 'switch',
    last: 'value',
    limit: 'value',
    stale: 'value',
    signal: 'value',
    follow: 'value',
    onOutage: 'value',
  }),
  listLogs: knownOptions<ListLogsOptions>('{ name: "readings" }', {
    stale: 'value',
    name: 'value',
    times: 'switch',
  }),
  createLog: knownOptions<CreateLogOptions>(
    '{ guard: "files" }',
    { ...IDEMPOTENCY_OPTIONS, guard: 'value', keep: 'value' },
    withReason(Object.keys(RETENTION_OPTIONS), 'belongs in keep: { keep: { ageMs: 86_400_000 } }'),
  ),
  keep: knownOptions<KeepOptions>('{ ageMs: 86_400_000 }', RETENTION_OPTIONS, {
    keep: 'is one level too deep: pass { bytes, ageMs } directly',
    ...withReason(['ttl', 'ttlMs'], 'is for keys and locks; records have ageMs'),
  }),
  maintenance: knownOptions<WriteOptions>('{ lock }', WRITE_OPTIONS),
  once: knownOptions<OnceOptions>("{ idempotencyKey: 'order-17' }", IDEMPOTENCY_OPTIONS),
  sender: knownOptions<SenderOptions>("{ sender: 'importer' }", { sender: 'value' }),
  lock: knownOptions<LockOptions>('{ waitMs: 10_000 }', {
    ...ACQUIRE_OPTIONS,
    mode: 'value',
    try: 'switch',
    onQueued: 'value',
    autoRenew: 'value',
  }),
  reenter: knownOptions<ReenterOptions>('{ shared: true }', { mode: 'value', shared: 'value' }),
  release: knownOptions<ReleaseOptions>('{ durable: true }', { durable: 'switch' }),
  lease: knownOptions<LeaseOptions>('{ waitMs: 10_000 }', {
    ...ACQUIRE_OPTIONS,
    shared: 'value',
    lease: 'value',
    once: 'switch',
  }),
  renew: knownOptions<RenewOptions>('{ holder: "backup" }', { holder: 'value', token: 'value' }),
  status: knownOptions<StatusOptions>('{ everyMember: true }', { everyMember: 'value' }),
} as const;

/** The options among a verb's optional fields. */
const optionsOf = (verb: Verb) =>
  Object.fromEntries(
    Object.entries(PUT_OPTIONS).filter(([name]) => VERBS[verb].optional.some((field) => field === name)),
  );

/** For the options of a verb's method, such as `kv.put`. */
export const CHECK_VERB_OPTIONS = byVerb(KEY_VERBS, (verb) =>
  knownOptions<object>('{ lock }', { ...WRITE_OPTIONS, ...optionsOf(verb) }, VERBS[verb].misplaced),
);

const MISPLACED_IN_WRITES = {
  ...withReason(VERB_NAMES, 'is a second operation; use one write for each operation'),
  ...withReason(['lock', 'token', 'idempotencyKey'], 'is for the whole transaction; pass it in the options'),
};

/** For a write of a transaction. */
export const CHECK_WRITE = byVerb(VERB_NAMES, (verb) => {
  const fields = Object.fromEntries([verb, ...fieldsOf(verb)].map((name) => [name, 'value']));
  const misplaced = Object.entries({ ...MISPLACED_IN_WRITES, ...VERBS[verb].misplaced });
  return knownOptions<object>(
    '{ put, value }',
    { ...fields, ...optionsOf(verb) },
    Object.fromEntries(misplaced.filter(([name]) => name !== verb)),
  );
});
