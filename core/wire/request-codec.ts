/** Encodes client requests. client-codec.ts documents the format and its invariants. */

import { DecodeError, Reader, Writer } from '../base/bytes.ts';
import { DECODED_NAME_BYTES_MAX } from '../base/limits.ts';
import { ADMIN_TAGS, decodeAdmin, encodeAdmin } from './admin-codec.ts';
import type { ClientRequest, RequestBody, RequestHints } from './client-messages.ts';
import { decodeProfile, encodeProfile } from './command-codec.ts';
import { MESSAGE_FAMILIES } from './families.ts';
import { decodeFault, encodeFault } from './fault-codec.ts';
import { decodeLockRequest, encodeLockRequest, LOCK_TAGS } from './lock-codec.ts';
import { decodeOperation, encodeOperation } from './operation-codec.ts';

export const REQUEST_TAGS = {
  ping: 1,
  status: 2,
  'raft-notes': 40,
  'open-session': 3,
  'keep-alive': 4,
  operation: 5,
  renew: 6,
  'read-log': 7,
  'kv-get': 8,
  'kv-list': 9,
  'kv-changes': 10,
  'log-list': 12,
  ...LOCK_TAGS,
  ...ADMIN_TAGS,
  'fault-add': 24,
  'fault-clear': 25,
  'fault-list': 26,
} as const satisfies Record<RequestBody['type'], number>;

/** Replaces the tag of `operation` in a session with a table of open requests. Fields: slot varint, operation. */
export const SLOT_OPERATION_TAG = 27;

/** Precedes the tag of a page request that has a listing id. Field: listing varint. */
const LISTING_TAG = 41;

type RequestHead = Omit<ClientRequest, 'body' | keyof RequestHints>;
export type DecodedRequest =
  | { readonly ok: true; readonly value: ClientRequest }
  /** `head` is null if the header itself is malformed, in which case the server cannot respond. */
  | { readonly ok: false; readonly problem: string; readonly head: RequestHead | null };

export function encodeRequest(request: ClientRequest): Uint8Array {
  const writer = new Writer();
  writer.u8(MESSAGE_FAMILIES.clientRequest).varint(request.request).varint(request.attempt);
  writer.varint(request.session).varint(request.sequence).varint(encodeHint(request));
  const { body } = request;
  if ('listing' in body && body.listing !== undefined) writer.u8(LISTING_TAG).varint(body.listing);
  writeRequestBody(writer, body);
  return writer.finish();
}

export function decodeRequest(bytes: Uint8Array): DecodedRequest {
  const reader = new Reader(bytes);
  let head: RequestHead | null = null;
  try {
    const family = reader.u8();
    if (family !== MESSAGE_FAMILIES.clientRequest) reader.fail(`not a request: family ${family}`);
    const numbers = {
      request: reader.varint(),
      attempt: reader.varint(),
      session: reader.varint(),
      sequence: reader.varint(),
    };
    const hint = reader.varint();
    head = numbers;
    const tag = reader.u8();
    const body = tag === LISTING_TAG ? readListing(reader) : readRequestBody(reader, tag);
    reader.end();
    return { ok: true, value: withHint(head, hint, body) };
  } catch (error) {
    if (error instanceof DecodeError) return { ok: false, problem: error.message, head };
    throw error;
  }
}

function encodeHint(hints: RequestHints): number {
  if (hints.wantsTable === true || hints.willRetry === true) return 0;
  if (hints.onlyInTerm !== undefined) return hints.onlyInTerm + 1;
  return hints.unlessRenewedWithinMs ?? hints.answeredBelow ?? 1;
}

/** The body determines what the hint means. Each result is a literal, because a spread would slow every request. */
function withHint(head: RequestHead, hint: number, body: RequestBody): ClientRequest {
  const { request, attempt, session, sequence } = head;
  if (body.type === 'operation' && body.slot !== undefined) {
    if (hint > 1) return { request, attempt, session, sequence, body, onlyInTerm: hint - 1 };
    return { request, attempt, session, sequence, body, willRetry: hint === 0 };
  }
  if (body.type === 'open-session' && hint === 0)
    return { request, attempt, session, sequence, body, wantsTable: true };
  if (body.type === 'lease' && body.action === 'end')
    return { request, attempt, session, sequence, body, unlessRenewedWithinMs: hint };
  return { request, attempt, session, sequence, body, answeredBelow: hint };
}

function writeRequestBody(writer: Writer, body: RequestBody): void {
  const isInSlot = body.type === 'operation' && body.slot !== undefined;
  writer.u8(isInSlot ? SLOT_OPERATION_TAG : REQUEST_TAGS[body.type]);
  switch (body.type) {
    case 'ping':
    case 'status':
    case 'keep-alive':
    case 'fault-list':
      return;
    case 'raft-notes':
      writer.varint(body.since);
      return;
    case 'open-session':
      writer.text(body.nonce);
      encodeProfile(writer, body.profile);
      return;
    case 'operation':
      if (body.slot !== undefined) writer.varint(body.slot);
      encodeOperation(writer, body.operation);
      return;
    case 'renew':
      writer.text(body.lock).varint(body.owner).varint(body.token);
      return;
    case 'read-log':
      writer.text(body.log).varint(body.from).varint(body.limit).varint(body.waitMs).bool(body.stale);
      if (body.identity !== undefined) writer.text(body.identity);
      return;
    case 'kv-get':
      writer.text(body.key).bool(body.stale);
      return;
    case 'kv-list':
      writer.text(body.prefix).text(body.after).varint(body.limit).bool(body.stale);
      if (body.owners === true || body.lifetimes === true) writer.bool(body.owners === true);
      if (body.lifetimes === true) writer.bool(true);
      return;
    case 'kv-changes':
      writer.text(body.prefix).varint(body.since).varint(body.waitMs);
      return;
    case 'log-list':
      writer.text(body.after).varint(body.limit);
      // Older servers do not support this flag, so write it only if it is set.
      if (body.stale === true || body.keeps === true) writer.bool(body.stale === true);
      if (body.keeps === true) writer.bool(true);
      return;
    case 'lease':
    case 'lock-list':
    case 'introduce':
    case 'renew-group':
    case 'lock-incidents':
      return encodeLockRequest(writer, body);
    case 'fault-add':
      writer.text(body.id).varint(body.ttlMs);
      encodeFault(writer, body.fault);
      return;
    case 'fault-clear':
      writer.text(body.id);
      return;
    default:
      encodeAdmin(writer, body);
  }
}

function readListing(reader: Reader): RequestBody {
  const listing = reader.varint();
  const body = readRequestBody(reader, reader.u8());
  if (body.type === 'kv-list' || body.type === 'lock-list' || body.type === 'log-list')
    return { ...body, listing };
  return reader.fail(`${body.type} cannot have a listing id`);
}

function readRequestBody(reader: Reader, tag: number): RequestBody {
  const name = () => reader.text(DECODED_NAME_BYTES_MAX);
  const number = () => reader.varint();
  switch (tag) {
    case REQUEST_TAGS.ping:
      return { type: 'ping' };
    case REQUEST_TAGS.status:
      return { type: 'status' };
    case REQUEST_TAGS['raft-notes']:
      return { type: 'raft-notes', since: number() };
    case REQUEST_TAGS['keep-alive']:
      return { type: 'keep-alive' };
    case REQUEST_TAGS['open-session']:
      return { type: 'open-session', nonce: name(), profile: decodeProfile(reader) };
    case REQUEST_TAGS.operation:
      return { type: 'operation', operation: decodeOperation(reader) };
    case SLOT_OPERATION_TAG:
      return { type: 'operation', slot: number(), operation: decodeOperation(reader) };
    case REQUEST_TAGS.renew:
      return { type: 'renew', lock: name(), owner: number(), token: number() };
    case REQUEST_TAGS['read-log']:
      return {
        type: 'read-log',
        log: name(),
        from: number(),
        limit: number(),
        waitMs: number(),
        stale: reader.bool(),
        ...(reader.remaining > 0 ? { identity: name() } : {}),
      };
    case REQUEST_TAGS['kv-get']:
      return { type: 'kv-get', key: name(), stale: reader.bool() };
    case REQUEST_TAGS['kv-list']:
      return {
        type: 'kv-list',
        prefix: name(),
        after: name(),
        limit: number(),
        stale: reader.bool(),
        ...(reader.remaining > 0 ? { owners: reader.bool() } : {}),
        ...(reader.remaining > 0 ? { lifetimes: reader.bool() } : {}),
      };
    case REQUEST_TAGS['kv-changes']:
      return { type: 'kv-changes', prefix: name(), since: number(), waitMs: number() };
    case REQUEST_TAGS['log-list']:
      return {
        type: 'log-list',
        after: name(),
        limit: number(),
        ...(reader.remaining > 0 && reader.bool() ? { stale: true } : {}),
        ...(reader.remaining > 0 ? { keeps: reader.bool() } : {}),
      };
    case REQUEST_TAGS['fault-add']:
      return { type: 'fault-add', id: name(), ttlMs: number(), fault: decodeFault(reader) };
    case REQUEST_TAGS['fault-clear']:
      return { type: 'fault-clear', id: name() };
    case REQUEST_TAGS['fault-list']:
      return { type: 'fault-list' };
    default:
      return (
        decodeLockRequest(reader, tag) ?? decodeAdmin(reader, tag) ?? reader.fail(`unknown request ${tag}`)
      );
  }
}
