/**
 * The bytes of the messages between clients and servers (wire/client-messages.ts).
 *
 *   request  := family u8 (1), request varint, attempt varint, session varint, sequence varint, answeredBelow varint,
 *               tag u8, the body's fields in the order of the type's declaration
 *   response := family u8 (2), request varint, attempt varint, tag u8, the body's fields
 *
 * Decoders are total: they return a message or a problem for any bytes. Their time and memory grow only with the input.
 *
 * Decoders limit sizes only to protect memory. The server itself checks names, keys and ranges, so that the client gets
 * a reason. If only the body of a request is malformed, the decoder still returns the head. So the server can answer
 * with code 4.
 *
 * Invariants:
 * - Tags are never reused.
 * - Byte strings in decoded messages are views of the given bytes.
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
