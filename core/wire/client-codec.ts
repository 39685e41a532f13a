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

import { unreachable } from '../base/assert.ts';
import { type Decoded, DecodeError, decode, Reader, Writer } from '../base/bytes.ts';
import { FAULTS_MAX } from '../base/faults.ts';
import {
  DECODED_NAME_BYTES_MAX,
  DECODED_VALUE_BYTES_MAX,
  KV_CHANGES_KEPT,
  MESSAGE_BYTES_MAX,
  PAGE_RECORDS_MAX,
} from '../base/limits.ts';
import { ADMIN_TAGS, decodeAdmin, encodeAdmin } from './admin-codec.ts';
import type { ClientRequest, ClientResponse, RequestBody, ResponseBody } from './client-messages.ts';
import { decodeProfile, encodeProfile } from './command-codec.ts';
import { decodeFault, decodeStandingFault, encodeFault, encodeStandingFault } from './fault-codec.ts';
import {
  decodeIncidents,
  decodeLeased,
  decodeLockRequest,
  encodeHolderAnswer,
  encodeIncidents,
  encodeLockRequest,
  LOCK_TAGS,
} from './lock-codec.ts';
import {
  decodeAnswer,
  decodeKeep,
  decodeLog,
  decodeOperation,
  encodeAnswer,
  encodeKeep,
  encodeLog,
  encodeOperation,
} from './operation-codec.ts';
import { decodeRaftNotes, encodeRaftNotes } from './raft-notes.ts';
import { decodeRefusal, encodeRefusal } from './refusal-codec.ts';
import { decodeLocks, decodeStatus, encodeLocks, encodeStatus } from './status-codec.ts';

/** The first byte of every message is its family. The class of the sender's key decides which families it may send. */
export const MESSAGE_FAMILIES = { clientRequest: 1, clientResponse: 2, raft: 3, peer: 4 } as const;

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
  lease: 28,
} as const satisfies Record<RequestBody['type'], number>;

/** Replaces the tag of `operation` in a session with a table of open requests. Fields: slot varint, operation. */
export const SLOT_OPERATION_TAG = 27;

const RESPONSE_TAGS = {
  pong: 1,
  status: 2,
  'raft-notes': 40,
  ack: 3,
  opened: 4,
  'kept-alive': 5,
  answer: 6,
  renewed: 7,
  records: 8,
  'kv-value': 9,
  'kv-entries': 10,
  'kv-changes': 11,
  locks: 12,
  logs: 13,
  refused: 14,
  changed: 15,
  'backup-part': 16,
  faults: 24,
  leased: 25,
  'lock-incidents': 26,
  'released-early': 27,
} as const satisfies Record<ResponseBody['type'], number>;

// --- requests --------------------------------------------------------------------------------------------------------

type RequestHead = Omit<ClientRequest, 'body'>;
export type DecodedRequest =
  | { readonly ok: true; readonly value: ClientRequest }
  /** `head` is null if even the head was malformed. The server then cannot answer. */
  | { readonly ok: false; readonly problem: string; readonly head: RequestHead | null };

export function encodeRequest(request: ClientRequest): Uint8Array {
  const writer = new Writer();
  writer.u8(MESSAGE_FAMILIES.clientRequest).varint(request.request).varint(request.attempt);
  writer.varint(request.session).varint(request.sequence).varint(request.answeredBelow);
  writeRequestBody(writer, request.body);
  return writer.finish();
}

export function decodeRequest(bytes: Uint8Array): DecodedRequest {
  const reader = new Reader(bytes);
  let head: RequestHead | null = null;
  try {
    const family = reader.u8();
    if (family !== MESSAGE_FAMILIES.clientRequest) reader.fail(`not a request: family ${family}`);
    head = {
      request: reader.varint(),
      attempt: reader.varint(),
      session: reader.varint(),
      sequence: reader.varint(),
      answeredBelow: reader.varint(),
    };
    const body = readRequestBody(reader);
    reader.end();
    const { request, attempt, session, sequence, answeredBelow } = head;
    return { ok: true, value: { request, attempt, session, sequence, answeredBelow, body } };
  } catch (error) {
    if (error instanceof DecodeError) return { ok: false, problem: error.message, head };
    throw error;
  }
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
    case 'lease':
      writer.text(body.lease);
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
      return;
    case 'kv-changes':
      writer.text(body.prefix).varint(body.since).varint(body.waitMs);
      return;
    case 'log-list':
      writer.text(body.after).varint(body.limit);
      // Older servers do not know this flag, so the client writes it only if it is set.
      if (body.stale === true || body.keeps === true) writer.bool(body.stale === true);
      if (body.keeps === true) writer.bool(true);
      return;
    case 'lock-list':
    case 'introduce':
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

function readRequestBody(reader: Reader): RequestBody {
  const name = () => reader.text(DECODED_NAME_BYTES_MAX);
  const number = () => reader.varint();
  const tag = reader.u8();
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
    case REQUEST_TAGS.lease:
      return { type: 'lease', lease: name() };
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
      return { type: 'kv-list', prefix: name(), after: name(), limit: number(), stale: reader.bool() };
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

// --- responses -------------------------------------------------------------------------------------------------------

export function encodeResponse(response: ClientResponse): Uint8Array {
  const writer = new Writer();
  writer.u8(MESSAGE_FAMILIES.clientResponse).varint(response.request).varint(response.attempt);
  writeResponseBody(writer, response.body);
  return writer.finish();
}

export function decodeResponse(bytes: Uint8Array): Decoded<ClientResponse> {
  return decode(bytes, (reader) => {
    const family = reader.u8();
    if (family !== MESSAGE_FAMILIES.clientResponse) reader.fail(`not a response: family ${family}`);
    return { request: reader.varint(), attempt: reader.varint(), body: readResponseBody(reader) };
  });
}

function writeResponseBody(writer: Writer, body: ResponseBody): void {
  writer.u8(RESPONSE_TAGS[body.type]);
  switch (body.type) {
    case 'pong':
      writer.text(body.node);
      return;
    case 'status':
      encodeStatus(writer, body.status);
      return;
    case 'raft-notes':
      return encodeRaftNotes(writer, body.page);
    case 'ack':
    case 'kept-alive':
    case 'changed':
      return;
    case 'opened':
      writer.varint(body.session);
      // Only clients that asked for a table expect this flag.
      if (body.hasTable === true) writer.bool(true);
      return;
    case 'backup-part':
      writer.varint(body.index).varint(body.sizeBytes).bytes(body.bytes);
      return;
    case 'answer':
      encodeAnswer(writer, body.answer);
      writer.varint(body.grantAttempt);
      return;
    case 'released-early':
    case 'renewed':
    case 'leased':
      return encodeHolderAnswer(writer, body);
    case 'records':
      writer.varint(body.from).varint(body.count);
      writer.list(body.records, (record) => writer.bytes(record));
      if (body.identity !== undefined) writer.text(body.identity);
      return;
    case 'kv-value':
      writer.optional(body.entry, (entry) => writer.text(entry.key).text(entry.value).varint(entry.revision));
      writer.varint(body.revision);
      return;
    case 'kv-entries':
      writer.list(body.entries, (entry) => writer.text(entry.key).text(entry.value).varint(entry.revision));
      writer.bool(body.more).varint(body.revision);
      return;
    case 'kv-changes':
      writer.list(body.changes, (change) => {
        writer.text(change.key).optional(change.value, (value) => writer.text(value));
        writer.varint(change.revision);
      });
      writer.varint(body.revision);
      return;
    case 'locks':
      encodeLocks(writer, body);
      return;
    case 'logs':
      writer.list(body.logs, (log) => encodeLog(writer, log)).bool(body.more);
      if (body.keeps !== undefined)
        writer.list(body.keeps, ({ log, keep }) => encodeKeep(writer.text(log), keep));
      return;
    case 'lock-incidents':
      encodeIncidents(writer, body.incidents);
      return;
    case 'faults':
      writer.list(body.faults, (standing) => encodeStandingFault(writer, standing));
      return;
    case 'refused':
      encodeRefusal(writer, body);
      return;
    default:
      unreachable(body);
  }
}

function readResponseBody(reader: Reader): ResponseBody {
  const name = () => reader.text(DECODED_NAME_BYTES_MAX);
  const value = () => reader.text(DECODED_VALUE_BYTES_MAX);
  const number = () => reader.varint();
  const entry = () => ({ key: name(), value: value(), revision: number() });
  const tag = reader.u8();
  switch (tag) {
    case RESPONSE_TAGS.pong:
      return { type: 'pong', node: name() };
    case RESPONSE_TAGS.status:
      return { type: 'status', status: decodeStatus(reader) };
    case RESPONSE_TAGS['raft-notes']:
      return { type: 'raft-notes', page: decodeRaftNotes(reader) };
    case RESPONSE_TAGS.ack:
      return { type: 'ack' };
    case RESPONSE_TAGS['kept-alive']:
      return { type: 'kept-alive' };
    case RESPONSE_TAGS.changed:
      return { type: 'changed' };
    case RESPONSE_TAGS['backup-part']:
      return {
        type: 'backup-part',
        index: number(),
        sizeBytes: number(),
        bytes: reader.bytes(MESSAGE_BYTES_MAX),
      };
    case RESPONSE_TAGS.opened:
      return {
        type: 'opened',
        session: number(),
        ...(reader.remaining > 0 && reader.bool() ? { hasTable: true } : {}),
      };
    case RESPONSE_TAGS.leased:
      return decodeLeased(reader);
    case RESPONSE_TAGS.answer:
      return { type: 'answer', answer: decodeAnswer(reader), grantAttempt: number() };
    case RESPONSE_TAGS['released-early']:
      return { type: 'released-early', term: number() };
    case RESPONSE_TAGS.renewed:
      return { type: 'renewed', ttlMs: number(), confirmedAttempt: number() };
    case RESPONSE_TAGS.records:
      return {
        type: 'records',
        from: number(),
        count: number(),
        records: reader.list(PAGE_RECORDS_MAX, () => reader.bytes(MESSAGE_BYTES_MAX)),
        ...(reader.remaining > 0 ? { identity: name() } : {}),
      };
    case RESPONSE_TAGS['kv-value']:
      return { type: 'kv-value', entry: reader.optional(entry), revision: number() };
    case RESPONSE_TAGS['kv-entries']:
      return {
        type: 'kv-entries',
        entries: reader.list(PAGE_RECORDS_MAX, entry),
        more: reader.bool(),
        revision: number(),
      };
    case RESPONSE_TAGS['kv-changes']:
      return {
        type: 'kv-changes',
        changes: reader.list(KV_CHANGES_KEPT, () => ({
          key: name(),
          value: reader.optional(value),
          revision: number(),
        })),
        revision: number(),
      };
    case RESPONSE_TAGS.locks:
      return decodeLocks(reader);
    case RESPONSE_TAGS.logs:
      return {
        type: 'logs',
        logs: reader.list(PAGE_RECORDS_MAX, () => decodeLog(reader)),
        more: reader.bool(),
        ...(reader.remaining > 0
          ? { keeps: reader.list(PAGE_RECORDS_MAX, () => ({ log: name(), keep: decodeKeep(reader) })) }
          : {}),
      };
    case RESPONSE_TAGS['lock-incidents']:
      return { type: 'lock-incidents', incidents: decodeIncidents(reader) };
    case RESPONSE_TAGS.faults:
      return { type: 'faults', faults: reader.list(FAULTS_MAX, () => decodeStandingFault(reader)) };
    case RESPONSE_TAGS.refused:
      return decodeRefusal(reader);
    default:
      return reader.fail(`unknown response ${tag}`);
  }
}
