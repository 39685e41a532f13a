/** Encodes the messages in peer-messages.ts, and snapshot payloads. Decoders are total and use bounded memory. */

import type { ByteSource } from '../base/byte-streams.ts';
import { concatBytes, type Decoded, decode, Writer } from '../base/bytes.ts';
import { ACTIVITY_SESSIONS_MAX, ADDRESS_BYTES_MAX, LOGS_MAX, PAGE_RECORDS_MAX } from '../base/limits.ts';
import type { RecordRun } from '../base/record-page.ts';
import type { ServerId } from '../raft/types.ts';
import type { LogInfo } from '../state-machine/commands.ts';
import {
  BOOL,
  BYTES,
  type Codec,
  list,
  MESSAGE_FAMILIES,
  PAGE_TIMES,
  struct,
  text,
  trailing,
  U32,
  union,
  VARINT,
} from './codec.ts';
import { LOG } from './operation-codec.ts';
import type { LinkTime, PeerMessage, SessionAges } from './peer-messages.ts';

const PEERS_MAX = 64;
const ID_BYTES_MAX = 64;

const ID = text(ID_BYTES_MAX);
const SERVER = struct<ServerId>({ node: ID, storageId: ID });
const ADDRESS = text(ADDRESS_BYTES_MAX);
const COPIED_BYTES: Codec<Uint8Array> = { ...BYTES, read: (reader) => BYTES.read(reader).slice() };
const RECORDS = { from: SERVER, index: VARINT, log: VARINT, start: VARINT };
const ACTIVITY = { from: SERVER, term: VARINT, ofTerm: VARINT, after: VARINT };
const AGES = struct<SessionAges>({ session: VARINT, renewedAgoMs: VARINT, contactAgoMs: VARINT });
const LINK = struct<LinkTime>({ node: ID, roundTripMs: VARINT });
const RUN = struct<RecordRun>({
  before: struct<RecordRun['before']>({ ordinal: VARINT, bytes: VARINT, chain: U32 }),
  count: VARINT,
  entries: COPIED_BYTES,
  data: COPIED_BYTES,
});

const PEER_MESSAGE = union<PeerMessage>('message', {
  who: [1, { from: SERVER, peers: list(PEERS_MAX, ADDRESS) }],
  am: [2, { from: SERVER, clusterName: ID, clusterId: ID, peers: list(PEERS_MAX, ADDRESS) }],
  join: [3, { from: SERVER, address: ADDRESS }],
  'snapshot-offer': [4, { from: SERVER, term: VARINT, index: VARINT, sizeBytes: VARINT }],
  'snapshot-fetch': [5, { from: SERVER, index: VARINT, offset: VARINT }],
  'snapshot-part': [6, { from: SERVER, index: VARINT, offset: VARINT, bytes: COPIED_BYTES }],
  'records-fetch': [7, { ...RECORDS, chain: U32, any: BOOL }],
  'records-part': [
    8,
    {
      ...RECORDS,
      agrees: BOOL,
      chain: U32,
      bytes: VARINT,
      records: list(PAGE_RECORDS_MAX, COPIED_BYTES),
      times: trailing(PAGE_TIMES),
    },
  ],
  'snapshot-result': [9, { from: SERVER, index: VARINT, installed: BOOL }],
  'no-member': [10, { from: SERVER, seenAt: ADDRESS }],
  committed: [11, { from: SERVER, index: VARINT, entryTerm: VARINT }],
  room: [12, { from: SERVER, index: VARINT, bytes: VARINT, takeoverBytes: trailing(VARINT) }],
  'activity-fetch': [13, ACTIVITY],
  activity: [
    14,
    {
      ...ACTIVITY,
      upTo: VARINT,
      round: VARINT,
      heardRound: VARINT,
      index: VARINT,
      sessions: list(ACTIVITY_SESSIONS_MAX, AGES),
    },
  ],
  probe: [16, { from: SERVER, number: VARINT }],
  probed: [17, { from: SERVER, number: VARINT }],
  links: [24, { from: SERVER, term: VARINT, links: list(PEERS_MAX, LINK) }],
  successors: [25, { from: SERVER, term: VARINT, nodes: list(PEERS_MAX, ID) }],
  'copy-fetch': [
    32,
    {
      from: SERVER,
      number: VARINT,
      index: VARINT,
      log: VARINT,
      start: VARINT,
      end: VARINT,
      timedFrom: VARINT,
    },
  ],
  copy: [33, { from: SERVER, log: VARINT, run: RUN }],
  'no-copy': [34, { from: SERVER, number: VARINT, lacksUntil: VARINT }],
});

export function encodePeerMessage(message: PeerMessage): Uint8Array {
  const writer = new Writer().u8(MESSAGE_FAMILIES.peer);
  PEER_MESSAGE.write(writer, message);
  return writer.finish();
}

export function decodePeerMessage(bytes: Uint8Array): Decoded<PeerMessage> {
  return decode(bytes, (reader) => {
    const family = reader.u8();
    if (family !== MESSAGE_FAMILIES.peer) reader.fail(`not a message between servers: family ${family}`);
    return PEER_MESSAGE.read(reader);
  });
}

export interface SnapshotHead {
  readonly index: number;
  readonly term: number;
  readonly configuration: Uint8Array;
  readonly logs: readonly LogInfo[];
}

const SNAPSHOT_HEAD = struct<SnapshotHead>({
  index: VARINT,
  term: VARINT,
  configuration: BYTES,
  logs: list(LOGS_MAX, LOG),
});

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

  constructor({ machine, ...head }: SnapshotHead & { readonly machine: ByteSource }) {
    const writer = new Writer();
    SNAPSHOT_HEAD.write(writer, head);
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
export const readSnapshotHead = SNAPSHOT_HEAD.read;

export function decodeSnapshotPayload(bytes: Uint8Array): Decoded<SnapshotPayload> {
  return decode(bytes, (reader) => ({ ...readSnapshotHead(reader), machine: reader.bytes(bytes.length) }));
}
