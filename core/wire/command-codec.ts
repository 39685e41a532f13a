/**
 * Encodes a Command, the payload of a Raft log entry of type 'command'.
 *
 * The WAL's checksum detects torn writes and corruption before a command is decoded.
 *
 * Invariants:
 * - One command has exactly one encoding.
 * - Tags are part of the Raft log's format, and are never reused or renumbered. Tag 127 belongs to a removed command.
 * - decodeCommand is total.
 */

import { assert } from '../base/assert.ts';
import { type Decoded, decode, utf8Bytes, Writer } from '../base/bytes.ts';
import { isVersion5LockName } from '../base/cluster-version.ts';
import { COMMAND_LIST_MAX, OLD_KEY_PATTERN, OLD_VALUE_BYTES_MAX } from '../base/limits.ts';
import type { Command, Operation } from '../state-machine/commands.ts';
import { type Codec, implied, list, NAME, struct, union, VARINT } from './codec.ts';
import { FENCE, lockOf, OPERATION, PROFILE } from './operation-codec.ts';

/** Asserts the limit when it writes, because no server could decode a longer list from the Raft log. */
function commandList<T>(what: string, item: Codec<T>): Codec<readonly T[]> {
  const { read, write } = list(COMMAND_LIST_MAX, item);
  return {
    read,
    write(writer, items) {
      assert(items.length <= COMMAND_LIST_MAX, () => `too many ${what}: ${items.length}`);
      write(writer, items);
    },
  };
}

const WAITERS = commandList('unresponsive waiters', struct({ lock: NAME, session: VARINT, owner: VARINT }));
/** The state machine refuses a malformed nonce. */
const OPEN_SESSION = { nonce: NAME, profile: PROFILE };

const SLOT_REQUEST: Codec<Extract<Command, { type: 'request' }>> = {
  write(writer, { session, sequence, slot, unresponsive, operation }) {
    WAITERS.write(writer.varint(session).varint(sequence).varint(slot!), unresponsive);
    OPERATION.write(writer, operation);
  },
  read: (reader) => ({
    type: 'request',
    session: reader.varint(),
    sequence: reader.varint(),
    answeredBelow: 0,
    slot: reader.varint(),
    unresponsive: WAITERS.read(reader),
    operation: OPERATION.read(reader),
  }),
};

/** The extended layouts are for sessions that have a table of open requests. */
const COMMAND = union<Command>('command', {
  bootstrap: [1, { files: VARINT }],
  'open-session': [
    2,
    OPEN_SESSION,
    { tag: 7, when: usesTable, layout: { ...OPEN_SESSION, hasTable: implied(true) } },
  ],
  request: [
    3,
    { session: VARINT, sequence: VARINT, answeredBelow: VARINT, unresponsive: WAITERS, operation: OPERATION },
    { tag: 8, when: usesTable, layout: SLOT_REQUEST },
  ],
  'end-session': [4, { session: VARINT, unresponsive: WAITERS }],
  expire: [5, { term: VARINT, grants: commandList('expired grants', FENCE), unresponsive: WAITERS }],
  'skip-waiters': [6, { unresponsive: WAITERS }],
  trim: [10, { log: VARINT, before: VARINT }],
  'expire-keys': [11, { timeMs: VARINT }],
  compact: [12, {}],
});

/** Precedes the tag of a request that has a timestamp. Field: timeMs varint. */
const TIME_TAG = 9;

function usesTable(command: Command): boolean {
  if (command.type === 'open-session') return command.hasTable === true;
  return command.type === 'request' && command.slot !== undefined;
}

export function encodeCommand(command: Command): Uint8Array {
  const writer = new Writer();
  if (command.type === 'request' && command.timeMs !== undefined) writer.u8(TIME_TAG).varint(command.timeMs);
  COMMAND.write(writer, command);
  return writer.finish();
}

export function decodeCommand(bytes: Uint8Array): Decoded<Command> {
  return decode(bytes, (reader) => {
    const tag = reader.u8();
    if (tag !== TIME_TAG) return COMMAND.read(reader, tag);
    const timeMs = reader.varint();
    const command = COMMAND.read(reader);
    if (command.type !== 'request') return reader.fail(`${command.type} cannot have a timestamp`);
    return { ...command, timeMs };
  });
}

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
    command.type === 'request' && ['cancel-acquire', 'administer'].includes(command.operation.type);
  if (requiresVersion3 || usesTable(command)) return 3;
  const requiresVersion2 =
    command.type === 'skip-waiters' || (command.type === 'request' && command.operation.type === 'fenced');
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
