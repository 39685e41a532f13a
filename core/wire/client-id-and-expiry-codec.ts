/**
 * Encodes client ids and key expiries in snapshots (cluster version 5 and later).
 *
 *   client id  := clientId, sender, usedAtMs (varints), count varint, count × (sequence varint, digest bytes, answer)
 *   key expiry := key text, revision varint, atMs varint
 */

import { hex, type Reader, unhex, type Writer } from '../base/bytes.ts';
import { DIGEST_BYTES, KEY_BYTES_MAX, SEQUENCE_WINDOW } from '../base/limits.ts';
import type { ClientIdImage, KeyExpiryImage } from '../state-machine/image.ts';
import { decodeResult, encodeResult } from './result-codec.ts';

export function writeClientId(
  writer: Writer,
  { clientId, sender, usedAtMs, responses }: ClientIdImage,
): void {
  writer.varint(clientId).varint(sender).varint(usedAtMs);
  writer.list(responses, ({ sequence, digest, answer }) => {
    writer.varint(sequence).bytes(unhex(digest) ?? new Uint8Array());
    encodeResult(writer, answer);
  });
}

export function readClientId(reader: Reader): ClientIdImage {
  return {
    clientId: reader.varint(),
    sender: reader.varint(),
    usedAtMs: reader.varint(),
    responses: reader.list(SEQUENCE_WINDOW, () => ({
      sequence: reader.varint(),
      digest: hex(reader.bytes(DIGEST_BYTES)),
      answer: decodeResult(reader),
    })),
  };
}

export function writeKeyExpiry(writer: Writer, { key, revision, atMs }: KeyExpiryImage): void {
  writer.text(key).varint(revision).varint(atMs);
}

export function readKeyExpiry(reader: Reader): KeyExpiryImage {
  return { key: reader.text(KEY_BYTES_MAX), revision: reader.varint(), atMs: reader.varint() };
}
