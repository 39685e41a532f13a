/**
 * Encodes operations and log metadata, for client messages, the Raft log and snapshots.
 *
 *   operation := tag u8, fields in the order of the type's declaration (text and bytes with a varint length)
 *   batch     := fence, count varint, writes (each: tag u8, fields; an append has no fence)
 *   keep      := bytes varint, ageMs varint (0: no limit)
 *   log       := id varint, name text, guard optional text, start, count, bytes (varints), chain u32
 *
 * Decoders limit sizes only to protect memory (DECODED_… in base/limits.ts). A name that is merely too long still
 * decodes, so that the server can refuse it with a reason.
 *
 * Invariants:
 * - One value has exactly one encoding.
 * - Decoders are total: they throw only DecodeError, which `decode` catches.
 * - Tags are part of the Raft log's format, and are never reused or renumbered.
 */

import { unreachable } from '../base/assert.ts';
import { hex, type Reader, unhex, type Writer } from '../base/bytes.ts';
import {
  DECODED_BATCH_WRITES_MAX,
  DECODED_NAME_BYTES_MAX,
  DECODED_VALUE_BYTES_MAX,
  DIGEST_BYTES,
  MESSAGE_BYTES_MAX,
  NAME_BYTES_MAX,
} from '../base/limits.ts';
import type {
  Fence,
  KeyOperation,
  LockMode,
  LogInfo,
  Operation,
  Retention,
  TransactionWrite,
  WriteOperation,
} from '../state-machine/commands.ts';
import { CHANGE_TAGS, decodeChange, encodeAdmin } from './admin-codec.ts';
import { decodeSigned, encodeSigned } from './result-codec.ts';

const TAGS = {
  acquire: 1,
  cancel: 2,
  release: 3,
  'force-release': 4,
  append: 5,
  'create-log': 6,
  'delete-log': 7,
  'trim-log': 8,
  'kv-put': 9,
  'kv-delete': 10,
  'kv-cas': 11,
  'close-session': 12,
  fenced: 13,
  'take-back': 14,
  administer: 15,
  once: 16,
  batch: 17,
  'keep-log': 22,
  'new-client-id': 24,
} as const satisfies Record<Operation['type'], number>;

/** A semaphore acquire. Fields: slots varint, then those of an acquire. */
const SEMAPHORE_ACQUIRE_TAG = 21;

/** A create-log with a retention policy. Fields: keep, then those of a create-log. */
const CREATE_WITH_RETENTION_TAG = 23;

/** A `once` operation identified by a sequence number. Fields: clientId, sequence, sender (varints) replace the key. */
const SEQUENCE_TAG = 25;

/** A keep-log that preserves the ages of existing records. Fields: those of a keep-log. */
const KEEPS_AGES_TAG = 26;

/** A force-release that spares later holders. Fields: lock, upToToken varint. */
const UP_TO_TOKEN_TAG = 28;

/** Tags of writes that occur only in a transaction. Other writes use their operation's tag. */
const BATCH_TAGS = { 'kv-add': 18, 'kv-check': 19, 'kv-bind': 20, 'kv-expire': 27 } as const;

function tagOf(operation: Operation): number {
  if (operation.type === 'acquire' && operation.slots !== undefined) return SEMAPHORE_ACQUIRE_TAG;
  if (operation.type === 'create-log' && operation.keep !== undefined) return CREATE_WITH_RETENTION_TAG;
  if (operation.type === 'once' && typeof operation.key !== 'string') return SEQUENCE_TAG;
  if (operation.type === 'keep-log' && operation.keepsAges) return KEEPS_AGES_TAG;
  if (operation.type === 'force-release' && operation.upToToken !== undefined) return UP_TO_TOKEN_TAG;
  return TAGS[operation.type];
}

export function encodeOperation(writer: Writer, operation: Operation): void {
  writer.u8(tagOf(operation));
  switch (operation.type) {
    case 'acquire':
      if (operation.slots !== undefined) writer.varint(operation.slots);
      writer.text(operation.lock).varint(operation.owner);
      encodeLockMode(writer, operation.mode);
      writer.varint(operation.ttlMs).varint(operation.resendMs).bool(operation.wait);
      return;
    case 'cancel':
      writer.text(operation.lock).varint(operation.owner);
      return;
    case 'take-back':
      writer.text(operation.lock).varint(operation.owner).varint(operation.slot).varint(operation.sequence);
      return;
    case 'release':
      writer.text(operation.lock).varint(operation.owner).varint(operation.token);
      return;
    case 'force-release':
      writer.text(operation.lock);
      if (operation.upToToken !== undefined) writer.varint(operation.upToToken);
      return;
    case 'append':
      writer.text(operation.log).bytes(operation.data);
      writer.optional(operation.fence, (fence) => writer.text(fence.lock).varint(fence.token));
      return;
    case 'keep-log':
      writer.text(operation.log);
      encodeRetention(writer, operation.keep);
      return;
    case 'create-log':
      if (operation.keep !== undefined) encodeRetention(writer, operation.keep);
      writer.text(operation.log).optional(operation.guard, (guard) => writer.text(guard));
      return;
    case 'delete-log':
      writer.text(operation.log);
      return;
    case 'trim-log':
      writer.text(operation.log).varint(operation.before);
      return;
    case 'kv-put':
    case 'kv-delete':
    case 'kv-cas':
      return encodeKeyOperation(writer, operation);
    case 'administer':
      writer.u8(CHANGE_TAGS[operation.change.type]);
      encodeAdmin(writer, operation.change);
      return;
    case 'close-session':
      return;
    case 'fenced':
      writer.text(operation.fence.lock).varint(operation.fence.token);
      encodeOperation(writer, operation.operation);
      return;
    case 'once':
      return encodeOnce(writer, operation);
    case 'new-client-id':
      writer.varint(operation.sender);
      return;
    case 'batch':
      writer.optional(operation.fence, (fence) => writer.text(fence.lock).varint(fence.token));
      writer.list(operation.writes, (write) => encodeBatchWrite(writer, write));
      return;
    default:
      unreachable(operation);
  }
}

function encodeOnce(writer: Writer, { key, digest, operation }: Extract<Operation, { type: 'once' }>): void {
  if (typeof key === 'string') writer.text(key);
  else writer.varint(key.clientId).varint(key.sequence).varint(key.sender);
  writer.bytes(unhex(digest) ?? new Uint8Array());
  encodeOperation(writer, operation);
}

function encodeKeyOperation(writer: Writer, operation: KeyOperation): void {
  writer.text(operation.key);
  if (operation.type === 'kv-cas') writer.optional(operation.expect, (expect) => writer.text(expect));
  if (operation.type !== 'kv-delete') writer.text(operation.value);
}

function encodeBatchWrite(writer: Writer, write: TransactionWrite): void {
  switch (write.type) {
    case 'append':
      writer.u8(TAGS.append).text(write.log).bytes(write.data);
      return;
    case 'kv-add':
      writer.u8(BATCH_TAGS['kv-add']).text(write.key);
      encodeSigned(writer, write.by);
      return;
    case 'kv-check':
      writer.u8(BATCH_TAGS['kv-check']).text(write.key).varint(write.revision);
      return;
    case 'kv-bind':
      writer.u8(BATCH_TAGS['kv-bind']).text(write.key);
      return;
    case 'kv-expire':
      writer.u8(BATCH_TAGS['kv-expire']).text(write.key).varint(write.ttlMs);
      return;
    default:
      encodeOperation(writer, write);
  }
}

function decodeBatchWrite(reader: Reader): TransactionWrite {
  const tag = reader.u8();
  const name = () => reader.text(DECODED_NAME_BYTES_MAX);
  switch (tag) {
    case TAGS.append:
      return { type: 'append', log: name(), data: reader.bytes(MESSAGE_BYTES_MAX) };
    case BATCH_TAGS['kv-add']:
      return { type: 'kv-add', key: name(), by: decodeSigned(reader) };
    case BATCH_TAGS['kv-check']:
      return { type: 'kv-check', key: name(), revision: reader.varint() };
    case BATCH_TAGS['kv-bind']:
      return { type: 'kv-bind', key: name() };
    case BATCH_TAGS['kv-expire']:
      return { type: 'kv-expire', key: name(), ttlMs: reader.varint() };
    default:
      return decodeKeyOperation(reader, tag);
  }
}

export function encodeRetention(writer: Writer, { bytes = 0, ageMs = 0 }: Retention): void {
  writer.varint(bytes).varint(ageMs);
}

export function decodeRetention(reader: Reader): Retention {
  const [bytes, ageMs] = [reader.varint(), reader.varint()];
  return { ...(bytes === 0 ? {} : { bytes }), ...(ageMs === 0 ? {} : { ageMs }) };
}

export function decodeOperation(reader: Reader, tag = reader.u8()): Operation {
  const name = () => reader.text(DECODED_NAME_BYTES_MAX);
  switch (tag) {
    case SEMAPHORE_ACQUIRE_TAG: {
      const slots = reader.varint();
      return { ...decodeAcquire(reader), slots };
    }
    case TAGS.acquire:
      return decodeAcquire(reader);
    case TAGS.cancel:
      return { type: 'cancel', lock: name(), owner: reader.varint() };
    case TAGS['take-back']:
      return {
        type: 'take-back',
        lock: name(),
        owner: reader.varint(),
        slot: reader.varint(),
        sequence: reader.varint(),
      };
    case TAGS.release:
      return { type: 'release', lock: name(), owner: reader.varint(), token: reader.varint() };
    case TAGS['force-release']:
      return { type: 'force-release', lock: name() };
    case UP_TO_TOKEN_TAG:
      return { type: 'force-release', lock: name(), upToToken: reader.varint() };
    case TAGS.append:
      return {
        type: 'append',
        log: name(),
        data: reader.bytes(MESSAGE_BYTES_MAX),
        fence: reader.optional(() => decodeFence(reader)),
      };
    case TAGS['create-log']:
      return { type: 'create-log', log: name(), guard: reader.optional(name) };
    case TAGS['delete-log']:
      return { type: 'delete-log', log: name() };
    case TAGS['trim-log']:
      return { type: 'trim-log', log: name(), before: reader.varint() };
    case TAGS.administer: {
      const change = decodeChange(reader, reader.u8());
      return change === null ? reader.fail('unknown cluster change') : { type: 'administer', change };
    }
    case TAGS['close-session']:
      return { type: 'close-session' };
    case TAGS.fenced:
      return {
        type: 'fenced',
        fence: decodeFence(reader),
        operation: decodeKeyOperation(reader, reader.u8()),
      };
    default:
      return decodeRemainingOperation(reader, tag);
  }
}

function decodeAcquire(reader: Reader): Extract<Operation, { type: 'acquire' }> {
  return {
    type: 'acquire',
    lock: reader.text(DECODED_NAME_BYTES_MAX),
    owner: reader.varint(),
    mode: decodeLockMode(reader),
    ttlMs: reader.varint(),
    resendMs: reader.varint(),
    wait: reader.bool(),
  };
}

/** Decodes the operations that require cluster version 4 or 5, and key writes. */
function decodeRemainingOperation(reader: Reader, tag: number): Operation {
  const name = () => reader.text(DECODED_NAME_BYTES_MAX);
  switch (tag) {
    case CREATE_WITH_RETENTION_TAG: {
      const keep = decodeRetention(reader);
      return { type: 'create-log', log: name(), guard: reader.optional(name), keep };
    }
    case TAGS['keep-log']:
      return { type: 'keep-log', log: name(), keep: decodeRetention(reader) };
    case TAGS.batch:
      return {
        type: 'batch',
        fence: reader.optional(() => decodeFence(reader)),
        writes: reader.list(DECODED_BATCH_WRITES_MAX, () => decodeBatchWrite(reader)),
      };
    case KEEPS_AGES_TAG:
      return { type: 'keep-log', log: name(), keep: decodeRetention(reader), keepsAges: true };
    case TAGS['new-client-id']:
      return { type: 'new-client-id', sender: reader.varint() };
    case TAGS.once:
    case SEQUENCE_TAG: {
      const number = () => reader.varint();
      const key = tag === TAGS.once ? name() : { clientId: number(), sequence: number(), sender: number() };
      const digest = hex(reader.bytes(DIGEST_BYTES));
      return { type: 'once', key, digest, operation: decodeWrite(reader) };
    }
    default:
      return decodeKeyOperation(reader, tag);
  }
}

const WRITE_TYPES: readonly WriteOperation['type'][] = [
  ...(['append', 'create-log', 'delete-log', 'trim-log', 'keep-log'] as const),
  ...(['kv-put', 'kv-delete', 'kv-cas', 'fenced', 'batch'] as const),
];
const WRITE_TAGS: ReadonlySet<number> = new Set([
  ...WRITE_TYPES.map((type) => TAGS[type]),
  CREATE_WITH_RETENTION_TAG,
  KEEPS_AGES_TAG,
]);

function decodeWrite(reader: Reader): WriteOperation {
  const tag = reader.u8();
  if (!WRITE_TAGS.has(tag)) reader.fail(`operation ${tag} cannot have an idempotency key`);
  return decodeOperation(reader, tag) as WriteOperation;
}

function decodeFence(reader: Reader): Fence {
  return { lock: reader.text(DECODED_NAME_BYTES_MAX), token: reader.varint() };
}

function decodeKeyOperation(reader: Reader, tag: number): KeyOperation {
  const value = () => reader.text(DECODED_VALUE_BYTES_MAX);
  const key = () => reader.text(DECODED_NAME_BYTES_MAX);
  switch (tag) {
    case TAGS['kv-put']:
      return { type: 'kv-put', key: key(), value: value() };
    case TAGS['kv-delete']:
      return { type: 'kv-delete', key: key() };
    case TAGS['kv-cas']:
      return { type: 'kv-cas', key: key(), expect: reader.optional(value), value: value() };
    default:
      return reader.fail(`unknown operation ${tag}`);
  }
}

const LOCK_MODES = ['exclusive', 'shared'] as const satisfies readonly LockMode[];

export function encodeLockMode(writer: Writer, mode: LockMode): void {
  writer.u8(LOCK_MODES.indexOf(mode));
}

export function decodeLockMode(reader: Reader): LockMode {
  const index = reader.u8();
  return LOCK_MODES[index] ?? reader.fail(`unknown lock mode ${index}`);
}

export function encodeLog(writer: Writer, log: LogInfo): void {
  writer.varint(log.id).text(log.name);
  writer.optional(log.guard, (guard) => writer.text(guard));
  writer.varint(log.start).varint(log.count).varint(log.bytes).u32(log.chain);
}

export function decodeLog(reader: Reader): LogInfo {
  const name = () => reader.text(NAME_BYTES_MAX);
  return {
    id: reader.varint(),
    name: name(),
    guard: reader.optional(name),
    start: reader.varint(),
    count: reader.varint(),
    bytes: reader.varint(),
    chain: reader.u32(),
  };
}
