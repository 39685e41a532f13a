// Single frames, for tests that make datagrams by hand.

import { Writer } from '#core/base/bytes.ts';
import { type Fragment, type FragmentAck, type Frame, writeFrame } from '#core/wire/frame.ts';

export function encodeFrame(frame: Frame): Uint8Array {
  const writer = new Writer();
  writeFrame(writer, frame);
  return writer.finish();
}

export const encodeMessageFrame = (message: Uint8Array): Uint8Array =>
  encodeFrame({ type: 'message', message });
export const encodeFragmentFrame = (fragment: Fragment): Uint8Array =>
  encodeFrame({ type: 'fragment', ...fragment });
export const encodeAckFrame = (ack: FragmentAck): Uint8Array => encodeFrame({ type: 'fragment-ack', ...ack });
