/** Encodes the messages in peer-messages.ts, and snapshot payloads. Decoders are total and use bounded memory. */

import { unreachable } from '../base/assert.ts';
import type { ByteSource } from '../base/byte-streams.ts';
import { concatBytes, type Decoded, decode, type Reader, Writer } from '../base/bytes.ts';
import {
  ACTIVITY_SESSIONS_MAX,
  ADDRESS_BYTES_MAX,
  LOGS_MAX,
  MESSAGE_BYTES_MAX,
  PAGE_RECORDS_MAX,
} from '../base/limits.ts';
import type { ServerId } from '../raft/types.ts';
import type { LogInfo } from '../state-machine/commands.ts';
import { MESSAGE_FAMILIES } from './families.ts';
import { decodeLog, encodeLog } from './operation-codec.ts';
import type { PeerMessage } from './peer-messages.ts';

const TAGS = {
  who: 1,
  am: 2,
  join: 3,
  'snapshot-offer': 4,
  'snapshot-fetch': 5,
  'snapshot-part': 6,
  'records-fetch': 7,
  'records-part': 8,
  'snapshot-result': 9,
  'no-member': 10,
  committed: 11,
  room: 12,
  'activity-fetch': 13,
  activity: 14,
  probe: 16,
  probed: 17,
} as const satisfies Record<PeerMessage['type'], number>;

const PEERS_MAX = 64;
const NAME_BYTES_MAX = 64;

export function encodePeerMessage(message: PeerMessage): Uint8Array {
  const writer = new Writer();
  writer.u8(MESSAGE_FAMILIES.peer).u8(TAGS[message.type]);
  writer.text(message.from.node).text(message.from.storageId);
  switch (message.type) {
    case 'who':
      writer.list(message.peers, (peer) => writer.text(peer));
      break;
    case 'am':
      writer.text(message.clusterName).text(message.clusterId);
      writer.list(message.peers, (peer) => writer.text(peer));
      break;
    case 'probe':
    case 'probed':
      writer.varint(message.number);
      break;
    case 'join':
      writer.text(message.address);
      break;
    case 'no-member':
      writer.text(message.seenAt);
      break;
    case 'snapshot-offer':
      writer.varint(message.term).varint(message.index).varint(message.sizeBytes);
      break;
    case 'snapshot-fetch':
      writer.varint(message.index).varint(message.offset);
      break;
    case 'snapshot-part':
      writer.varint(message.index).varint(message.offset).bytes(message.bytes);
      break;
    case 'records-fetch':
      writer.varint(message.index).varint(message.log).varint(message.start);
      writer.u32(message.chain).bool(message.any);
      break;
    case 'records-part':
      writer.varint(message.index).varint(message.log).varint(message.start);
      writer.bool(message.agrees).u32(message.chain).varint(message.bytes);
      writer.list(message.records, (record) => writer.bytes(record));
      break;
    case 'snapshot-result':
      writer.varint(message.index).bool(message.installed);
      break;
    case 'room':
      writer.varint(message.index).varint(message.bytes);
      break;
    case 'committed':
      writer.varint(message.index).varint(message.entryTerm);
      break;
    case 'activity-fetch':
      writer.varint(message.term).varint(message.ofTerm).varint(message.after);
      break;
    case 'activity':
      writer.varint(message.term).varint(message.ofTerm).varint(message.after).varint(message.upTo);
      writer.varint(message.round).varint(message.heardRound).varint(message.index);
      writer.list(message.sessions, ({ session, renewedAgoMs, contactAgoMs }) =>
        writer.varint(session).varint(renewedAgoMs).varint(contactAgoMs),
      );
      break;
    default:
      unreachable(message);
  }
  return writer.finish();
}

export function decodePeerMessage(bytes: Uint8Array): Decoded<PeerMessage> {
  return decode(bytes, (reader) => {
    const family = reader.u8();
    if (family !== MESSAGE_FAMILIES.peer) reader.fail(`not a message between servers: family ${family}`);
    const tag = reader.u8();
    const from = { node: reader.text(NAME_BYTES_MAX), storageId: reader.text(NAME_BYTES_MAX) };
    return readBody(reader, tag, from);
  });
}

function readBody(reader: Reader, tag: number, from: ServerId): PeerMessage {
  switch (tag) {
    case TAGS.who:
      return { type: 'who', from, peers: reader.list(PEERS_MAX, () => reader.text(ADDRESS_BYTES_MAX)) };
    case TAGS.am:
      return {
        type: 'am',
        from,
        clusterName: reader.text(NAME_BYTES_MAX),
        clusterId: reader.text(NAME_BYTES_MAX),
        peers: reader.list(PEERS_MAX, () => reader.text(ADDRESS_BYTES_MAX)),
      };
    case TAGS.probe:
      return { type: 'probe', from, number: reader.varint() };
    case TAGS.probed:
      return { type: 'probed', from, number: reader.varint() };
    case TAGS.join:
      return { type: 'join', from, address: reader.text(ADDRESS_BYTES_MAX) };
    case TAGS['no-member']:
      return { type: 'no-member', from, seenAt: reader.text(ADDRESS_BYTES_MAX) };
    case TAGS.room:
      return { type: 'room', from, index: reader.varint(), bytes: reader.varint() };
    case TAGS['activity-fetch']:
      return {
        type: 'activity-fetch',
        from,
        term: reader.varint(),
        ofTerm: reader.varint(),
        after: reader.varint(),
      };
    case TAGS.activity:
      return {
        type: 'activity',
        from,
        term: reader.varint(),
        ofTerm: reader.varint(),
        after: reader.varint(),
        upTo: reader.varint(),
        round: reader.varint(),
        heardRound: reader.varint(),
        index: reader.varint(),
        sessions: reader.list(ACTIVITY_SESSIONS_MAX, () => ({
          session: reader.varint(),
          renewedAgoMs: reader.varint(),
          contactAgoMs: reader.varint(),
        })),
      };
    default:
      return readTransfer(reader, tag, from);
  }
}

function readTransfer(reader: Reader, tag: number, from: ServerId): PeerMessage {
  switch (tag) {
    case TAGS['snapshot-offer']:
      return {
        type: 'snapshot-offer',
        from,
        term: reader.varint(),
        index: reader.varint(),
        sizeBytes: reader.varint(),
      };
    case TAGS['snapshot-fetch']:
      return { type: 'snapshot-fetch', from, index: reader.varint(), offset: reader.varint() };
    case TAGS['snapshot-part']:
      return {
        type: 'snapshot-part',
        from,
        index: reader.varint(),
        offset: reader.varint(),
        bytes: reader.bytes(MESSAGE_BYTES_MAX).slice(),
      };
    case TAGS['records-fetch']:
      return {
        type: 'records-fetch',
        from,
        index: reader.varint(),
        log: reader.varint(),
        start: reader.varint(),
        chain: reader.u32(),
        any: reader.bool(),
      };
    case TAGS['records-part']:
      return {
        type: 'records-part',
        from,
        index: reader.varint(),
        log: reader.varint(),
        start: reader.varint(),
        agrees: reader.bool(),
        chain: reader.u32(),
        bytes: reader.varint(),
        records: reader.list(PAGE_RECORDS_MAX, () => reader.bytes(MESSAGE_BYTES_MAX).slice()),
      };
    case TAGS['snapshot-result']:
      return { type: 'snapshot-result', from, index: reader.varint(), installed: reader.bool() };
    case TAGS.committed:
      return { type: 'committed', from, index: reader.varint(), entryTerm: reader.varint() };
    default:
      return reader.fail(`unknown message ${tag}`);
  }
}

export interface SnapshotHead {
  readonly index: number;
  readonly term: number;
  readonly configuration: Uint8Array;
  readonly logs: readonly LogInfo[];
}

/** The part of a snapshot that a follower fetches first: everything but the records. */
export interface SnapshotPayload extends SnapshotHead {
  readonly machine: Uint8Array;
}

/**
 * An encoded payload that is read in chunks. Concatenating the largest state would block the event loop for seconds.
 */
export class SnapshotBytes {
  readonly #head: Uint8Array;
  readonly #machine: ByteSource;

  constructor({
    index,
    term,
    configuration,
    logs,
    machine,
  }: SnapshotHead & { readonly machine: ByteSource }) {
    const writer = new Writer().varint(index).varint(term).bytes(configuration);
    writer.list(logs, (log) => encodeLog(writer, log));
    // The state machine comes last because it is the only large part.
    this.#head = writer.varint(machine.length).finish();
    this.#machine = machine;
  }

  get length(): number {
    return this.#head.length + this.#machine.length;
  }

  /** Returns the bytes in [start, end), or fewer at the payload's end. */
  part(start: number, end: number): Uint8Array {
    const { length } = this.#head;
    if (start >= length) return this.#machine.subarray(start - length, Math.max(0, end - length));
    return concatBytes([
      this.#head.subarray(start, end),
      this.#machine.subarray(0, Math.max(0, end - length)),
    ]);
  }
}

export function encodeSnapshotPayload(payload: SnapshotPayload): Uint8Array {
  const bytes = new SnapshotBytes(payload);
  return bytes.part(0, bytes.length);
}

/** Reads a payload's header, which ends before the state machine's length. */
export function readSnapshotHead(reader: Reader): SnapshotHead {
  const index = reader.varint();
  const term = reader.varint();
  const configuration = reader.bytes(MESSAGE_BYTES_MAX);
  return { index, term, configuration, logs: reader.list(LOGS_MAX, () => decodeLog(reader)) };
}

export function decodeSnapshotPayload(bytes: Uint8Array): Decoded<SnapshotPayload> {
  return decode(bytes, (reader) => ({ ...readSnapshotHead(reader), machine: reader.bytes(bytes.length) }));
}
