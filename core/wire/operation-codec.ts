/**
 * Encodes operations and log metadata, for client messages, the Raft log and snapshots.
 *
 * Decoders limit sizes only to protect memory (DECODED_… in base/limits.ts). A name that is merely too long still
 * decodes, so that the server can refuse it with a reason.
 *
 * Invariants:
 * - One value has exactly one encoding.
 * - Decoders are total: they throw only DecodeError, which `decode` catches.
 * - Tags are part of the Raft log's format, and are never reused or renumbered.
 */

import { hex, unhex } from '../base/bytes.ts';
import { BATCH_RECORDS_MAX, DECODED_BATCH_WRITES_MAX, DIGEST_BYTES, NAME_BYTES_MAX } from '../base/limits.ts';
import type {
  ClientSequence,
  ClusterChange,
  Fence,
  KeyOperation,
  LifetimeChoice,
  LockMode,
  LogInfo,
  LogMaintenance,
  Operation,
  PlainWrite,
  Retention,
  SessionProfile,
  TransactionWrite,
  WriteOperation,
} from '../state-machine/commands.ts';
import {
  absentAs,
  BYTES,
  type Codec,
  GIVEN_TIMES,
  implied,
  list,
  NAME,
  nullable,
  oneOf,
  RECORD_TIME,
  SIGNED,
  struct,
  text,
  U32,
  union,
  VALUE,
  VARINT,
  type Variants,
} from './codec.ts';

export const LOCK_MODE = oneOf<LockMode>('lock mode', ['exclusive', 'shared']);
export const PROFILE = oneOf<SessionProfile>('profile', ['default', 'coursework', 'lease', 'named-lease']);
export const FENCE = struct<Fence>({ lock: NAME, token: VARINT });
export const RETENTION = struct<Retention>({ bytes: absentAs(0, VARINT), ageMs: absentAs(0, VARINT) });

export const DIGEST: Codec<string> = {
  write: (writer, digest) => writer.bytes(unhex(digest) ?? new Uint8Array()),
  read: (reader) => hex(reader.bytes(DIGEST_BYTES)),
};

export const LOG = struct<LogInfo>({
  id: VARINT,
  name: text(NAME_BYTES_MAX),
  guard: nullable(text(NAME_BYTES_MAX)),
  start: VARINT,
  count: VARINT,
  bytes: VARINT,
  chain: U32,
});

/** A change has the same tag as a request of its own and inside an `administer` operation. */
export const CLUSTER_CHANGES: Variants<ClusterChange> = {
  'member-add': [13, { node: NAME, address: NAME }],
  'member-remove': [14, { node: NAME }],
  'transfer-leader': [15, { node: NAME }],
  'raise-version': [16, {}],
};

const PUT = { key: NAME, value: VALUE };
const CAS = { key: NAME, expect: nullable(VALUE), value: VALUE };
const ADD = { key: NAME, by: SIGNED };

const KEY_OPERATIONS: Variants<KeyOperation> = {
  'kv-put': [9, PUT],
  'kv-delete': [10, { key: NAME }],
  'kv-cas': [11, CAS],
};

/** The layout of a step that keeps its key's lifetime. */
const keepingLifetime = <Layout>(tag: number, layout: Layout) => ({
  tag,
  when: ({ keepsLifetime }: LifetimeChoice) => keepsLifetime === true,
  layout: { ...layout, keepsLifetime: implied(true) },
});

const APPEND = { log: NAME, data: BYTES };
const FENCED_APPEND = { ...APPEND, fence: nullable(FENCE) };
const APPEND_MANY = { log: NAME, records: list(BATCH_RECORDS_MAX, BYTES) };

/** The layout of an append with its writer's time. */
const withTime = <Layout>(layout: Layout) => ({
  tag: 49,
  when: ({ timeMs }: { readonly timeMs?: number }) => timeMs !== undefined,
  layout: { ...layout, timeMs: RECORD_TIME },
});

/** These share their tags with the operations. An append has no fence here, because the transaction has one. */
const TRANSACTION_WRITE = union<TransactionWrite>('transaction write', {
  'kv-put': [9, PUT, keepingLifetime(29, PUT)],
  'kv-delete': KEY_OPERATIONS['kv-delete'],
  'kv-cas': [11, CAS, keepingLifetime(30, CAS)],
  append: [5, APPEND, withTime(APPEND)],
  'append-many': [
    40,
    APPEND_MANY,
    {
      tag: 51,
      when: ({ areReadTimes }) => areReadTimes === true,
      layout: { ...APPEND_MANY, times: GIVEN_TIMES, areReadTimes: implied(true) },
    },
    { tag: 50, when: ({ times }) => times !== undefined, layout: { ...APPEND_MANY, times: GIVEN_TIMES } },
  ],
  'read-clock': [52, {}],
  'kv-add': [18, ADD, keepingLifetime(31, ADD)],
  'kv-check': [19, { key: NAME, revision: VARINT }],
  'kv-bind': [20, { key: NAME }],
  'kv-expire': [27, { key: NAME, ttlMs: VARINT }],
});

const CREATE_LOG = { log: NAME, guard: nullable(NAME) };
const KEEP_LOG = { log: NAME, keep: RETENTION };

/** The operations that `fenced` can contain. */
const FENCEABLE: Variants<KeyOperation | LogMaintenance> = {
  ...KEY_OPERATIONS,
  'delete-log': [7, { log: NAME }],
  'trim-log': [8, { log: NAME, before: VARINT }],
  'keep-log': [
    22,
    KEEP_LOG,
    {
      tag: 26,
      when: ({ keepsAges, stays }) => keepsAges === true && stays === undefined,
      layout: { ...KEEP_LOG, keepsAges: implied(true) },
    },
    {
      tag: 32,
      when: ({ stays }) => stays !== undefined,
      layout: {
        ...KEEP_LOG,
        keepsAges: implied(true),
        stays: oneOf<keyof Retention>('retention limit', ['bytes', 'ageMs']),
      },
    },
  ],
};

const PLAIN_WRITES: Variants<PlainWrite> = {
  ...FENCEABLE,
  append: [5, FENCED_APPEND, withTime(FENCED_APPEND)],
  'create-log': [
    6,
    CREATE_LOG,
    { tag: 23, when: ({ keep }) => keep !== undefined, layout: { keep: RETENTION, ...CREATE_LOG } },
  ],
  fenced: [
    13,
    { fence: FENCE, operation: union<KeyOperation | LogMaintenance>('fenced operation', FENCEABLE) },
  ],
  batch: [17, { fence: nullable(FENCE), writes: list(DECODED_BATCH_WRITES_MAX, TRANSACTION_WRITE) }],
};

/** The number of tokens in `if-held`. */
export const OUTER_TOKENS_MAX = 16;

/** The operations that may have an idempotency key. */
const WRITES: Variants<WriteOperation> = {
  ...PLAIN_WRITES,
  'if-held': [
    48,
    { tokens: list(OUTER_TOKENS_MAX, FENCE), operation: union<PlainWrite>('plain write', PLAIN_WRITES) },
  ],
};

const ACQUIRE: Codec<Extract<Operation, { type: 'acquire' }>> = {
  write(writer, { lock, owner, mode, ttlMs, resendMs, wait }) {
    LOCK_MODE.write(writer.text(lock).varint(owner), mode);
    writer.varint(ttlMs).varint(resendMs).bool(wait);
  },
  read: (reader) => ({
    type: 'acquire',
    lock: NAME.read(reader),
    owner: reader.varint(),
    mode: LOCK_MODE.read(reader),
    ttlMs: reader.varint(),
    resendMs: reader.varint(),
    wait: reader.bool(),
  }),
};

const SEMAPHORE_ACQUIRE: typeof ACQUIRE = {
  write: (writer, acquire) => ACQUIRE.write(writer.varint(acquire.slots!), acquire),
  read: (reader) => ({ slots: reader.varint(), ...ACQUIRE.read(reader) }),
};

const ONCE = { digest: DIGEST, operation: union<WriteOperation>('write', WRITES) };
const CLIENT_SEQUENCE = struct<ClientSequence>({ clientId: VARINT, sequence: VARINT, sender: VARINT });

export const OPERATION = union<Operation>('operation', {
  ...WRITES,
  acquire: [1, ACQUIRE, { tag: 21, when: ({ slots }) => slots !== undefined, layout: SEMAPHORE_ACQUIRE }],
  cancel: [2, { lock: NAME, owner: VARINT }],
  release: [3, { lock: NAME, owner: VARINT, token: VARINT }],
  'force-release': [
    4,
    { lock: NAME },
    { tag: 28, when: ({ upToToken }) => upToToken !== undefined, layout: { lock: NAME, upToToken: VARINT } },
  ],
  'close-session': [12, {}],
  'cancel-acquire': [14, { lock: NAME, owner: VARINT, slot: VARINT, sequence: VARINT }],
  administer: [15, { change: union<ClusterChange>('cluster change', CLUSTER_CHANGES) }],
  once: [
    16,
    { key: NAME, ...ONCE },
    { tag: 25, when: ({ key }) => typeof key !== 'string', layout: { key: CLIENT_SEQUENCE, ...ONCE } },
  ],
  'new-client-id': [24, { sender: VARINT }],
});
