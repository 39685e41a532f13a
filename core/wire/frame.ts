/**
 * A datagram's header, and the frames inside it.
 *
 *   header := magic b7 4c, version u8, kind-and-class u8, sender's boot 16, counter u64, receiver's hint 4   (32 bytes)
 *   kind-and-class := kind * 16 + class      kind: 0 data, 1 hello request, 2 hello reply
 *                                            class: 1 peer, 2 client, 3 observer, 4 gateway, 15 insecure
 *   data's plaintext := one or more frames
 *   frame := 1, message (varint length, bytes)                                                    a whole message
 *          | 2, id varint, index varint, count varint, size varint, part (varint length, bytes)   one fragment
 *          | 3, id varint, base varint, bitmap (varint length ≤ ACK_BITMAP_BYTES, bytes)          fragments received
 *
 * A boot is the random id of one run of a process. The hint is the first four bytes of the receiver's boot, and lets a
 * server reject datagrams for its earlier boots without deriving a key.
 *
 * In an acknowledgement every fragment below `base` has arrived, and `base` itself has not, unless all have. Bit n of
 * the bitmap (lowest bit of the first byte first) stands for fragment base + 1 + n.
 *
 * Invariants:
 * - The decoders are total.
 * - A header has 32 bytes in every version, so that a version mismatch is reported as such.
 * - A frame never holds an empty message.
 */

import { unreachable } from '../base/assert.ts';
import { type Decoded, decode, type Reader, type Writer } from '../base/bytes.ts';
import { COUNTER_MAX, MESSAGE_BYTES_MAX } from '../base/limits.ts';

export const HEADER_BYTES = 32;
export const BOOT_BYTES = 16;
export const HINT_BYTES = 4;
const WIRE_VERSION = 1;
const MAGIC_FIRST = 0xb7;
const MAGIC_SECOND = 0x4c;

/** The class of the key that seals a datagram, which determines the sender's permissions. `insecure` means no key. */
export type KeyClass = 'peer' | 'client' | 'observer' | 'gateway' | 'insecure';

const KINDS = ['data', 'hello-request', 'hello-reply'] as const;
type DatagramKind = (typeof KINDS)[number];

const CLASS_NUMBERS = { peer: 1, client: 2, observer: 3, gateway: 4, insecure: 15 } as const satisfies Record<
  KeyClass,
  number
>;
const CLASSES: ReadonlyMap<number, KeyClass> = new Map(
  (Object.keys(CLASS_NUMBERS) as KeyClass[]).map((name) => [CLASS_NUMBERS[name], name]),
);

export function keyClassNumber(keyClass: KeyClass): number {
  return CLASS_NUMBERS[keyClass];
}

export interface Header {
  readonly kind: DatagramKind;
  readonly keyClass: KeyClass;
  readonly boot: Uint8Array;
  /** Data datagrams count from 1. A hello has 0. */
  readonly counter: number;
  /** The first HINT_BYTES of the receiver's boot; zeros in a hello. */
  readonly hint: Uint8Array;
}

export type HeaderProblem = 'short' | 'magic' | 'version' | 'kind' | 'class' | 'counter';

export function encodeHeader(header: Header, bytes = new Uint8Array(HEADER_BYTES)): Uint8Array {
  bytes[0] = MAGIC_FIRST;
  bytes[1] = MAGIC_SECOND;
  bytes[2] = WIRE_VERSION;
  bytes[3] = KINDS.indexOf(header.kind) * 16 + CLASS_NUMBERS[header.keyClass];
  bytes.set(header.boot, 4);
  // Written byte by byte: creating a DataView would take longer than the whole rest of this function.
  for (let offset = 20, rest = header.counter; offset < 28; offset++, rest = Math.floor(rest / 256))
    bytes[offset] = rest;
  bytes.set(header.hint, 28);
  return bytes;
}

/** Returns true if the hint in the header matches this boot. */
export function isForBoot({ hint }: Header, boot: Uint8Array): boolean {
  for (let at = 0; at < HINT_BYTES; at++) if (hint[at] !== boot[at]) return false;
  return true;
}

/** Returns the header of a datagram, or the first problem with it. Byte strings are views. */
export function decodeHeader(datagram: Uint8Array): Header | HeaderProblem {
  if (datagram.length < HEADER_BYTES) return 'short';
  if (datagram[0] !== MAGIC_FIRST || datagram[1] !== MAGIC_SECOND) return 'magic';
  if (datagram[2] !== WIRE_VERSION) return 'version';
  const kindAndClass = datagram[3] as number;
  const kind = KINDS[kindAndClass >>> 4];
  if (kind === undefined) return 'kind';
  const keyClass = CLASSES.get(kindAndClass & 0x0f);
  if (keyClass === undefined) return 'class';
  let counter = 0;
  for (let offset = 27; offset >= 20; offset--) counter = counter * 256 + (datagram[offset] as number);
  if (counter > COUNTER_MAX || (counter === 0) === (kind === 'data')) return 'counter';
  return { kind, keyClass, boot: datagram.subarray(4, 20), counter, hint: datagram.subarray(28, 32) };
}

/** Returns the nonce of a data datagram: four zeros, then the eight bytes of the header's counter. */
export function nonceOf(header: Uint8Array, nonce = new Uint8Array(12)): Uint8Array {
  // A view of a new, small header would make V8 move it off the heap, which takes longer than encrypting.
  for (let at = 0; at < 8; at++) nonce[4 + at] = header[20 + at] as number;
  return nonce;
}

// --- frames ----------------------------------------------------------------------------------------------------------

/** One bit for each fragment of the largest window (FRAGMENT_WINDOW_MAX). */
export const ACK_BITMAP_BYTES = 32;
/** Kind (1) and length (at most 3) in front of a whole message that fits a datagram. */
export const MESSAGE_FRAME_OVERHEAD = 4;
/** Kind (1), id (at most 8), index and count (3 each), size (4) and the part's length (3). */
export const FRAGMENT_FRAME_OVERHEAD = 22;
/** Kind (1), id (at most 8), base (3) and the bitmap's length (1). */
export const ACK_FRAME_OVERHEAD = 13;

export interface Fragment {
  /** Identifies the fragmented message within the sender's boot. */
  readonly id: number;
  readonly index: number;
  readonly count: number;
  /** The size of the whole message. */
  readonly size: number;
  readonly part: Uint8Array;
}

export interface FragmentAck {
  readonly id: number;
  readonly base: number;
  readonly bitmap: Uint8Array;
}

export type Frame =
  | { readonly type: 'message'; readonly message: Uint8Array }
  | ({ readonly type: 'fragment' } & Fragment)
  | ({ readonly type: 'fragment-ack' } & FragmentAck);

/** Appends one frame. */
export function writeFrame(writer: Writer, frame: Frame): void {
  switch (frame.type) {
    case 'message':
      writer.u8(1).bytes(frame.message);
      return;
    case 'fragment':
      writer.u8(2).varint(frame.id).varint(frame.index).varint(frame.count).varint(frame.size);
      writer.bytes(frame.part);
      return;
    case 'fragment-ack':
      writer.u8(3).varint(frame.id).varint(frame.base).bytes(frame.bitmap);
      return;
    default:
      unreachable(frame);
  }
}

/**
 * Padding consists of acknowledgements of message 0, which never exists. The smallest has one byte each for kind, id,
 * base and the bitmap's length.
 */
const PADDING_BYTES_MIN = 4;
const PADDING_BYTES_MAX = PADDING_BYTES_MIN + ACK_BITMAP_BYTES;

/** Writes exactly `size` bytes of padding frames that every version accepts, or nothing if no frame fits. */
export function writePadding(writer: Writer, size: number): void {
  let remaining = size;
  while (remaining >= PADDING_BYTES_MIN) {
    const rest = remaining - PADDING_BYTES_MAX;
    // The remainder must be large enough for another frame.
    const isRestTooSmall = rest > 0 && rest < PADDING_BYTES_MIN;
    const bytes = isRestTooSmall ? remaining - PADDING_BYTES_MIN : Math.min(remaining, PADDING_BYTES_MAX);
    writeFrame(writer, {
      type: 'fragment-ack',
      id: 0,
      base: 0,
      bitmap: new Uint8Array(bytes - PADDING_BYTES_MIN),
    });
    remaining -= bytes;
  }
}

/**
 * Returns all frames of a plaintext. One malformed frame rejects the datagram, since no legitimate sender writes one.
 */
export function decodeFrames(plaintext: Uint8Array): Decoded<Frame[]> {
  return decode(plaintext, readFrames);
}

function readFrames(reader: Reader): Frame[] {
  const frames = [decodeFrame(reader)];
  while (reader.remaining > 0) frames.push(decodeFrame(reader));
  return frames;
}

function decodeFrame(reader: Reader): Frame {
  const kind = reader.u8();
  switch (kind) {
    case 1: {
      const message = reader.bytes(MESSAGE_BYTES_MAX);
      if (message.length === 0) reader.fail('an empty message');
      return { type: 'message', message };
    }
    case 2:
      return {
        type: 'fragment',
        id: reader.varint(),
        index: reader.varint(),
        count: reader.varint(),
        size: reader.varint(),
        part: reader.bytes(MESSAGE_BYTES_MAX),
      };
    case 3:
      return {
        type: 'fragment-ack',
        id: reader.varint(),
        base: reader.varint(),
        bitmap: reader.bytes(ACK_BITMAP_BYTES),
      };
    default:
      return reader.fail(`unknown frame ${kind}`);
  }
}
