/**
 * The wire format of messages between clients and servers (wire/client-messages.ts).
 *
 *   request  := family u8 (1), request varint, attempt varint, session varint, sequence varint, hint varint,
 *               tag u8, the body's fields in the order of the type's declaration
 *   response := family u8 (2), request varint, attempt varint, tag u8, the body's fields
 *   hint     := 0 for `wantsTable` or `willRetry`, `onlyInTerm` + 1, `unlessRenewedWithinMs` or `answeredBelow`; else 1
 *
 * Decoders are total: for any input they return a message or an error, in time and memory bounded by the input's size.
 *
 * Decoders limit sizes only to protect memory. The server validates names, keys and ranges, so that it can give the
 * client a reason. If only a request's body is malformed, the decoder still returns the header, and the server responds
 * with code 4.
 *
 * Invariants:
 * - Tags are never reused.
 * - Byte strings in decoded messages may be views of the given bytes.
 */

export { MESSAGE_FAMILIES } from './families.ts';
export {
  type DecodedRequest,
  decodeRequest,
  encodeRequest,
  REQUEST_TAGS,
  SLOT_OPERATION_TAG,
} from './request-codec.ts';
export { decodeResponse, encodeResponse } from './response-codec.ts';
