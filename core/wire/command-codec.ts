/**
 * Encodes a Command, the payload of a Raft log entry of type 'command'.
 *
 *   command         := tag u8, then by tag
 *   1 bootstrap     := files varint
 *   2 open-session  := nonce text (the machine refuses one that is malformed), profile u8
 *   3 request       := session varint, sequence varint, answeredBelow varint, silent, operation
 *   4 end-session   := session varint, silent
 *   5 expire        := term varint, count varint, count × (lock text, token varint), silent
 *   6 pass-over     := silent
 *   7 open-session with a table of open requests, as 2
 *   8 request in such a session := session varint, sequence varint, slot varint, silent, operation
 *   9 timestamped request := timeMs varint, then a request as 3 or 8, with its tag
 *  10 trim          := log varint (its id), before varint
 *  11 expire-keys   := timeMs varint
 *  12 compact       := nothing
 *   silent          := count varint, count × (lock text, session varint, owner varint)
 *
 * The WAL's checksum detects torn writes and corruption before a command is decoded.
 *
 * Invariants:
 * - One command has exactly one encoding.
 * - Tags are part of the Raft log's format, and are never reused or renumbered. Tag 127 belongs to a removed command.
 * - decodeCommand is total.
 */

import { assert, unreachable } from '../base/assert.ts';
import { type Decoded, decode, type Reader, utf8Bytes, Writer } from '../base/bytes.ts';
import { isVersion5LockName } from '../base/cluster-version.ts';
import {
  COMMAND_LIST_MAX,
  DECODED_NAME_BYTES_MAX,
  OLD_KEY_PATTERN,
  OLD_VALUE_BYTES_MAX,
} from '../base/limits.ts';
import type { Command, Operation, SessionProfile, UnresponsiveWaiter } from '../state-machine/commands.ts';
import { lockOf } from './lock-of.ts';
import { decodeOperation, encodeOperation } from './operation-codec.ts';

const TAGS = {
  bootstrap: 1,
  'open-session': 2,
  request: 3,
  'end-session': 4,
  expire: 5,
  'pass-over': 6,
  trim: 10,
  'expire-keys': 11,
  compact: 12,
} as const satisfies Record<Command['type'], number>;

/** The tags for sessions that have a table of open requests. */
const TABLE_TAGS = { 'open-session': 7, request: 8 } as const;

const TIME_TAG = 9;

type Request = Extract<Command, { type: 'request' }>;

const PROFILES = [
  'default',
  'coursework',
  'lease',
  'named-lease',
] as const satisfies readonly SessionProfile[];

/** The lowest cluster version that supports this command. */
export function requiredClusterVersion(command: Command): number {
  if (command.type === 'request' && requiresVersion5(command.operation)) return 5;
  if (
    command.type === 'expire-keys' ||
    command.type === 'compact' ||
    (command.type === 'open-session' && command.profile === 'named-lease')
  )
    return 5;
  if (command.type === 'request' && (command.timeMs !== undefined || requiresVersion4(command.operation)))
    return 4;
  if (command.type === 'trim' || (command.type === 'open-session' && command.profile === 'lease')) return 4;
  const requiresVersion3 =
    command.type === 'request' && ['take-back', 'administer'].includes(command.operation.type);
  if (requiresVersion3 || tagOf(command) !== TAGS[command.type]) return 3;
  const requiresVersion2 =
    command.type === 'pass-over' || (command.type === 'request' && command.operation.type === 'fenced');
  return requiresVersion2 ? 2 : 1;
}

function requiresVersion5(operation: Operation): boolean {
  if (isVersion5LockName(lockOf(operation))) return true;
  switch (operation.type) {
    case 'create-log':
      return isVersion5LockName(operation.guard);
    case 'new-client-id':
      return true;
    case 'once':
      return typeof operation.key !== 'string' || requiresVersion5(operation.operation);
    case 'force-release':
      return operation.upToToken !== undefined;
    case 'keep-log':
      return operation.keepsAges === true;
    case 'batch':
      return operation.writes.some(({ type }) => type === 'kv-expire');
    default:
      return false;
  }
}

function requiresVersion4(operation: Operation): boolean {
  switch (operation.type) {
    case 'once':
    case 'batch':
    case 'keep-log':
      return true;
    case 'create-log':
      return operation.keep !== undefined;
    case 'acquire':
      return operation.slots !== undefined;
    case 'fenced':
      return requiresVersion4(operation.operation);
    case 'kv-put':
    case 'kv-delete':
      return (
        !OLD_KEY_PATTERN.test(operation.key) || ('value' in operation && exceedsOldLimit(operation.value))
      );
    case 'kv-cas':
      return (
        !OLD_KEY_PATTERN.test(operation.key) ||
        exceedsOldLimit(operation.value) ||
        exceedsOldLimit(operation.expect ?? '')
      );
    default:
      return false;
  }
}

/** Whether a value exceeds the size limit of cluster versions below 4. */
function exceedsOldLimit(value: string): boolean {
  return 3 * value.length > OLD_VALUE_BYTES_MAX && utf8Bytes(value) > OLD_VALUE_BYTES_MAX;
}

function tagOf(command: Command): number {
  const isInTable =
    (command.type === 'open-session' && command.hasTable) ||
    (command.type === 'request' && command.slot !== undefined);
  return isInTable ? TABLE_TAGS[command.type as keyof typeof TABLE_TAGS] : TAGS[command.type];
}

export function encodeCommand(command: Command): Uint8Array {
  const writer = new Writer();
  if (command.type === 'request' && command.timeMs !== undefined) writer.u8(TIME_TAG).varint(command.timeMs);
  writer.u8(tagOf(command));
  switch (command.type) {
    case 'bootstrap':
      writer.varint(command.files);
      break;
    case 'open-session':
      writer.text(command.nonce);
      encodeProfile(writer, command.profile);
      break;
    case 'request':
      writer
        .varint(command.session)
        .varint(command.sequence)
        .varint(command.slot ?? command.answeredBelow);
      encodeUnresponsiveWaiters(writer, command.silent);
      encodeOperation(writer, command.operation);
      break;
    case 'end-session':
      writer.varint(command.session);
      encodeUnresponsiveWaiters(writer, command.silent);
      break;
    case 'expire':
      assert(
        command.grants.length <= COMMAND_LIST_MAX,
        () => `too many grants expire: ${command.grants.length}`,
      );
      writer.varint(command.term);
      writer.list(command.grants, ({ lock, token }) => writer.text(lock).varint(token));
      encodeUnresponsiveWaiters(writer, command.silent);
      break;
    case 'trim':
      writer.varint(command.log).varint(command.before);
      break;
    case 'compact':
      break;
    case 'expire-keys':
      writer.varint(command.timeMs);
      break;
    case 'pass-over':
      encodeUnresponsiveWaiters(writer, command.silent);
      break;
    default:
      unreachable(command);
  }
  return writer.finish();
}

export function decodeCommand(bytes: Uint8Array): Decoded<Command> {
  return decode(bytes, (reader) => readCommand(reader));
}

function readCommand(reader: Reader, tag = reader.u8()): Command {
  switch (tag) {
    case TAGS.bootstrap:
      return { type: 'bootstrap', files: reader.varint() };
    case TAGS['open-session']:
    case TABLE_TAGS['open-session']:
      return {
        type: 'open-session',
        nonce: reader.text(DECODED_NAME_BYTES_MAX),
        profile: decodeProfile(reader),
        ...(tag === TABLE_TAGS['open-session'] ? { hasTable: true } : {}),
      };
    case TAGS.request:
    case TABLE_TAGS.request: {
      const session = reader.varint();
      const sequence = reader.varint();
      const slotOrAnsweredBelow = reader.varint();
      const silent = decodeUnresponsiveWaiters(reader);
      const operation = decodeOperation(reader);
      return tag === TAGS.request
        ? { type: 'request', session, sequence, answeredBelow: slotOrAnsweredBelow, operation, silent }
        : {
            type: 'request',
            session,
            sequence,
            answeredBelow: 0,
            slot: slotOrAnsweredBelow,
            operation,
            silent,
          };
    }
    case TAGS['end-session']:
      return { type: 'end-session', session: reader.varint(), silent: decodeUnresponsiveWaiters(reader) };
    case TAGS.expire: {
      const term = reader.varint();
      const grants = reader.list(COMMAND_LIST_MAX, () => ({
        lock: reader.text(DECODED_NAME_BYTES_MAX),
        token: reader.varint(),
      }));
      return { type: 'expire', term, grants, silent: decodeUnresponsiveWaiters(reader) };
    }
    case TAGS['pass-over']:
      return { type: 'pass-over', silent: decodeUnresponsiveWaiters(reader) };
    case TAGS.trim:
      return { type: 'trim', log: reader.varint(), before: reader.varint() };
    case TAGS['expire-keys']:
      return { type: 'expire-keys', timeMs: reader.varint() };
    case TAGS.compact:
      return { type: 'compact' };
    case TIME_TAG: {
      const timeMs = reader.varint();
      const inner = reader.u8();
      if (inner !== TAGS.request && inner !== TABLE_TAGS.request)
        return reader.fail(`command ${inner} cannot have a timestamp`);
      return { ...(readCommand(reader, inner) as Request), timeMs };
    }
    default:
      return reader.fail(`unknown command ${tag}`);
  }
}

function encodeUnresponsiveWaiters(writer: Writer, silent: readonly UnresponsiveWaiter[]): void {
  assert(silent.length <= COMMAND_LIST_MAX, () => `too many silent waiters: ${silent.length}`);
  writer.list(silent, ({ lock, session, owner }) => writer.text(lock).varint(session).varint(owner));
}

function decodeUnresponsiveWaiters(reader: Reader): UnresponsiveWaiter[] {
  return reader.list(COMMAND_LIST_MAX, () => ({
    lock: reader.text(DECODED_NAME_BYTES_MAX),
    session: reader.varint(),
    owner: reader.varint(),
  }));
}

export function encodeProfile(writer: Writer, profile: SessionProfile): void {
  writer.u8(PROFILES.indexOf(profile));
}

export function decodeProfile(reader: Reader): SessionProfile {
  const index = reader.u8();
  return PROFILES[index] ?? reader.fail(`unknown profile ${index}`);
}
