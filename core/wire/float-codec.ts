/** Encodes measurements as finite 64-bit floats. Replicated state never uses floats, only unsigned integers. */

import { assert } from '../base/assert.ts';
import type { Reader, Writer } from '../base/bytes.ts';

export function writeFloat(writer: Writer, value: number): void {
  assert(Number.isFinite(value), () => `not a finite number: ${value}`);
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setFloat64(0, value, true);
  writer.raw(bytes);
}

export function readFloat(reader: Reader): number {
  const bytes = reader.raw(8);
  const value = new DataView(bytes.buffer, bytes.byteOffset, 8).getFloat64(0, true);
  return Number.isFinite(value) ? value : reader.fail('not a finite number');
}
