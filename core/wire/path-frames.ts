/**
 * The frames that detect a path which drops large datagrams. Both are encoded as acknowledgements of message 0, which
 * never exists.
 *
 *   check  := id 0, base 1, bitmap: sentBytes u16                      the largest datagram sent since the last check
 *   report := id 0, base 2, bitmap: sentBytes u16, receivedBytes u16   the largest one received since the last report
 *
 * With base 0 the frame is padding (frame.ts).
 */

import { Reader, Writer } from '../base/bytes.ts';
import { type FragmentAck, writeFrame } from './frame.ts';

export interface PathReport {
  readonly type: 'report';
  readonly sentBytes: number;
  readonly receivedBytes: number;
}

export type PathFrame = { readonly type: 'check'; readonly sentBytes: number } | PathReport;

const BASE_BY_TYPE = { check: 1, report: 2 } as const;

/** Returns the plaintext of a datagram with only this frame. */
export function encodePathFrame(frame: PathFrame): Uint8Array {
  const sizes = new Writer().u16(frame.sentBytes);
  if (frame.type === 'report') sizes.u16(frame.receivedBytes);
  const writer = new Writer();
  writeFrame(writer, { type: 'fragment-ack', id: 0, base: BASE_BY_TYPE[frame.type], bitmap: sizes.finish() });
  return writer.finish();
}

/** Interprets an acknowledgement of message 0. Returns null for padding. */
export function decodePathFrame({ base, bitmap }: FragmentAck): PathFrame | null {
  if (base === BASE_BY_TYPE.check && bitmap.length === 2)
    return { type: 'check', sentBytes: new Reader(bitmap).u16() };
  if (base !== BASE_BY_TYPE.report || bitmap.length !== 4) return null;
  const reader = new Reader(bitmap);
  return { type: 'report', sentBytes: reader.u16(), receivedBytes: reader.u16() };
}
