/**
 * Reads the request and attempt numbers at the start of a request or response. They identify a large message before all
 * its fragments have arrived.
 */

import { decode } from '../base/bytes.ts';
import type { ClientResponse } from './client-messages.ts';
import { MESSAGE_FAMILIES } from './families.ts';

type Head = Pick<ClientResponse, 'request' | 'attempt'>;

/** `start` is the first bytes of a message, or all of it. Returns null if the message has another family. */
function readHead(start: Uint8Array, family: number): Head | null {
  const head = decode(start, (reader) => {
    if (reader.u8() !== family) reader.fail('wrong message family');
    const numbers = { request: reader.varint(), attempt: reader.varint() };
    reader.raw(reader.remaining);
    return numbers;
  });
  return head.ok ? head.value : null;
}

export const requestHead = (start: Uint8Array): Head | null =>
  readHead(start, MESSAGE_FAMILIES.clientRequest);
export const responseHead = (start: Uint8Array): Head | null =>
  readHead(start, MESSAGE_FAMILIES.clientResponse);
