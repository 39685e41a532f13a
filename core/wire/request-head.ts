/** Reads only the header of a leader-only request, so that a server that cannot serve it can refuse it cheaply. */

import { DecodeError, Reader } from '../base/bytes.ts';
import { REQUEST_TAGS, SLOT_OPERATION_TAG } from './request-codec.ts';

/** The most frequent requests. All of them need the leader. */
const LEADER_REQUEST_TYPES = new Map<number, string>([
  ...(['open-session', 'keep-alive', 'operation', 'renew', 'renew-group', 'lease'] as const).map(
    (type) => [REQUEST_TAGS[type], type] as const,
  ),
  [SLOT_OPERATION_TAG, 'operation'],
]);

export interface RequestHead {
  readonly request: number;
  readonly attempt: number;
  readonly type: string;
}

/** Returns null for any other request, and for a malformed one. The server must then decode the whole message. */
export function peekLeaderRequest(message: Uint8Array): RequestHead | null {
  const reader = new Reader(message);
  try {
    reader.u8();
    const request = reader.varint();
    const attempt = reader.varint();
    for (const _ of ['session', 'sequence', 'hint']) reader.varint();
    const type = LEADER_REQUEST_TYPES.get(reader.u8());
    return type === undefined ? null : { request, attempt, type };
  } catch (error) {
    if (error instanceof DecodeError) return null;
    throw error;
  }
}
