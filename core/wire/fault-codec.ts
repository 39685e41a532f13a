/** Encodes an injected fault: its fields in declaration order, with enum values as their index. */

import type { Reader, Writer } from '../base/bytes.ts';
import {
  FAULT_DIRECTIONS,
  SERVER_FAULT_KINDS,
  type ServerFault,
  type StandingFault,
} from '../base/faults.ts';
import { DECODED_NAME_BYTES_MAX } from '../base/limits.ts';
import { readFloat, writeFloat } from './float-codec.ts';

export function encodeFault(writer: Writer, fault: ServerFault): void {
  writer.u8(SERVER_FAULT_KINDS.indexOf(fault.kind));
  writer.optional(fault.peer, (peer) => writer.text(peer));
  writer.u8(FAULT_DIRECTIONS.indexOf(fault.direction));
  for (const value of [fault.delayMs, fault.jitterMs, fault.percent, fault.kilobitsPerSecond]) {
    writeFloat(writer, value);
  }
}

export function decodeFault(reader: Reader): ServerFault {
  return {
    kind: readEnum(reader, SERVER_FAULT_KINDS),
    peer: reader.optional(() => reader.text(DECODED_NAME_BYTES_MAX)),
    direction: readEnum(reader, FAULT_DIRECTIONS),
    delayMs: readFloat(reader),
    jitterMs: readFloat(reader),
    percent: readFloat(reader),
    kilobitsPerSecond: readFloat(reader),
  };
}

export function encodeActiveFault(writer: Writer, active: StandingFault): void {
  writer.text(active.id);
  encodeFault(writer, active.fault);
  writeFloat(writer, active.remainingMs);
  writer.varint(active.hits);
}

export function decodeActiveFault(reader: Reader): StandingFault {
  return {
    id: reader.text(DECODED_NAME_BYTES_MAX),
    fault: decodeFault(reader),
    remainingMs: readFloat(reader),
    hits: reader.varint(),
  };
}

function readEnum<T>(reader: Reader, values: readonly T[]): T {
  const index = reader.u8();
  return values[index] ?? reader.fail(`unknown enum value ${index}`);
}
