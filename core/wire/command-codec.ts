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
import { type Decoded, decode, type Reader, Writer } from '../base/bytes.ts';
import { COMMAND_LIST_MAX, RECORD_TIME_MS_MAX } from '../base/limits.ts';
import type { Command } from '../state-machine/commands.ts';
import { type Codec, implied, list, NAME, struct, union, VARINT } from './codec.ts';
import { FENCE, OPERATION, PROFILE } from './operation-codec.ts';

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
  'bound-times': [14, { log: VARINT, start: VARINT, latestMs: VARINT, timeMs: VARINT }],
});

/** These precede the tag of a request that has the field, in this order. Each is followed by its varint. */
const WALL_TAG = 13;
const TIME_TAG = 9;

function usesTable(command: Command): boolean {
  if (command.type === 'open-session') return command.hasTable === true;
  return command.type === 'request' && command.slot !== undefined;
}

export function encodeCommand(command: Command): Uint8Array {
  const writer = new Writer();
  if (command.type === 'request' && command.wallMs !== undefined) writer.u8(WALL_TAG).varint(command.wallMs);
  if (command.type === 'request' && command.timeMs !== undefined) writer.u8(TIME_TAG).varint(command.timeMs);
  COMMAND.write(writer, command);
  return writer.finish();
}

export function decodeCommand(bytes: Uint8Array): Decoded<Command> {
  return decode(bytes, readCommand);
}

function readCommand(reader: Reader): Command {
  let tag = reader.u8();
  const wallMs = tag === WALL_TAG ? reader.varint() : undefined;
  if (wallMs !== undefined) tag = reader.u8();
  const timeMs = tag === TIME_TAG ? reader.varint() : undefined;
  if (timeMs !== undefined) tag = reader.u8();
  const command = COMMAND.read(reader, tag);
  if (wallMs === undefined && timeMs === undefined) return command;
  if (command.type !== 'request') return reader.fail(`${command.type} cannot have a timestamp`);
  if ((wallMs ?? 0) > RECORD_TIME_MS_MAX) return reader.fail(`the time ${wallMs} is out of range`);
  // The command is new, and a copy of it would slow every append.
  const stamped: { wallMs?: number; timeMs?: number } = command;
  if (wallMs !== undefined) stamped.wallMs = wallMs;
  if (timeMs !== undefined) stamped.timeMs = timeMs;
  return command;
}
