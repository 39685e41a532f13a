/** Encodes server responses. client-codec.ts documents the format and its invariants. */

import { unreachable } from '../base/assert.ts';
import { type Decoded, decode, type Reader, Writer } from '../base/bytes.ts';
import { FAULTS_MAX } from '../base/faults.ts';
import {
  DECODED_NAME_BYTES_MAX,
  DECODED_VALUE_BYTES_MAX,
  KV_CHANGES_KEPT,
  MESSAGE_BYTES_MAX,
  PAGE_RECORDS_MAX,
} from '../base/limits.ts';
import type { ClientResponse, ResponseBody } from './client-messages.ts';
import { MESSAGE_FAMILIES } from './families.ts';
import { decodeActiveFault, encodeActiveFault } from './fault-codec.ts';
import {
  decodeGroupRenewed,
  decodeIncidents,
  decodeLeased,
  encodeHolderResponse,
  encodeIncidents,
} from './lock-codec.ts';
import { decodeLog, decodeRetention, encodeLog, encodeRetention } from './operation-codec.ts';
import { decodeRaftTrace, encodeRaftTrace } from './raft-trace.ts';
import { decodeRefusal, encodeRefusal } from './refusal-codec.ts';
import { decodeResult, encodeResult } from './result-codec.ts';
import { decodeLocks, decodeStatus, encodeLocks, encodeStatus } from './status-codec.ts';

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
  'group-renewed': 28,
} as const satisfies Record<ResponseBody['type'], number>;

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
      return encodeRaftTrace(writer, body.page);
    case 'ack':
    case 'kept-alive':
    case 'changed':
      return;
    case 'opened':
      writer.varint(body.session);
      // Only clients that requested a table expect this flag.
      if (body.hasTable === true) writer.bool(true);
      return;
    case 'backup-part':
      writer.varint(body.index).varint(body.sizeBytes).bytes(body.bytes);
      return;
    case 'answer':
      encodeResult(writer, body.answer);
      writer.varint(body.grantAttempt);
      return;
    case 'released-early':
    case 'renewed':
    case 'group-renewed':
    case 'leased':
      return encodeHolderResponse(writer, body);
    case 'records':
    case 'kv-value':
    case 'kv-entries':
    case 'kv-changes':
    case 'locks':
    case 'logs':
      return writePage(writer, body);
    case 'lock-incidents':
      encodeIncidents(writer, body.incidents);
      return;
    case 'faults':
      writer.list(body.faults, (active) => encodeActiveFault(writer, active));
      return;
    case 'refused':
      encodeRefusal(writer, body);
      return;
    default:
      unreachable(body);
  }
}

/** The responses to reads. */
type Page = Extract<ResponseBody, { type: 'records' | `kv-${string}` | 'locks' | 'logs' }>;

function writePage(writer: Writer, body: Page): void {
  switch (body.type) {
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
      if (body.owners !== undefined || body.lifetimes !== undefined)
        writer.list(body.owners ?? [], ({ key, lock, token }) => writer.text(key).text(lock).varint(token));
      if (body.lifetimes !== undefined)
        writer.list(body.lifetimes, ({ index, ttlMs }) => writer.varint(index).varint(ttlMs));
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
        writer.list(body.keeps, ({ log, keep }) => encodeRetention(writer.text(log), keep));
      return;
    default:
      unreachable(body);
  }
}

function readResponseBody(reader: Reader): ResponseBody {
  const name = () => reader.text(DECODED_NAME_BYTES_MAX);
  const number = () => reader.varint();
  const tag = reader.u8();
  switch (tag) {
    case RESPONSE_TAGS.pong:
      return { type: 'pong', node: name() };
    case RESPONSE_TAGS.status:
      return { type: 'status', status: decodeStatus(reader) };
    case RESPONSE_TAGS['raft-notes']:
      return { type: 'raft-notes', page: decodeRaftTrace(reader) };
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
      return { type: 'answer', answer: decodeResult(reader), grantAttempt: number() };
    case RESPONSE_TAGS['released-early']:
      return { type: 'released-early', term: number() };
    case RESPONSE_TAGS.renewed:
      return { type: 'renewed', ttlMs: number(), confirmedAttempt: number() };
    case RESPONSE_TAGS['group-renewed']:
      return decodeGroupRenewed(reader);
    case RESPONSE_TAGS['lock-incidents']:
      return { type: 'lock-incidents', incidents: decodeIncidents(reader) };
    case RESPONSE_TAGS.faults:
      return { type: 'faults', faults: reader.list(FAULTS_MAX, () => decodeActiveFault(reader)) };
    case RESPONSE_TAGS.refused:
      return decodeRefusal(reader);
    default:
      return readPage(reader, tag);
  }
}

function readPage(reader: Reader, tag: number): Page {
  const name = () => reader.text(DECODED_NAME_BYTES_MAX);
  const value = () => reader.text(DECODED_VALUE_BYTES_MAX);
  const number = () => reader.varint();
  const entry = () => ({ key: name(), value: value(), revision: number() });
  const owner = () => ({ key: name(), lock: name(), token: number() });
  const lifetime = () => ({ index: number(), ttlMs: number() });
  switch (tag) {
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
        ...(reader.remaining > 0 ? { owners: reader.list(PAGE_RECORDS_MAX, owner) } : {}),
        ...(reader.remaining > 0 ? { lifetimes: reader.list(PAGE_RECORDS_MAX, lifetime) } : {}),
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
          ? { keeps: reader.list(PAGE_RECORDS_MAX, () => ({ log: name(), keep: decodeRetention(reader) })) }
          : {}),
      };
    default:
      return reader.fail(`unknown response ${tag}`);
  }
}
