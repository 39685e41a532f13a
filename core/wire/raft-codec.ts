/**
 * Encodes Raft messages (raft/messages.ts). Each starts with the family byte. Messages carry no cluster id, because the
 * endpoint rejects traffic from other clusters.
 *
 * Invariants:
 * - The decoder is total and uses bounded memory.
 * - Entries are ordered and contiguous. The receiver's Raft log asserts this, so the decoder rejects violations.
 */

import { assert } from '../base/assert.ts';
import { type Decoded, decode, type Reader, Writer } from '../base/bytes.ts';
import { MESSAGE_BYTES_MAX } from '../base/limits.ts';
import type { DiskReport, RaftBody, RaftMessage } from '../raft/messages.ts';
import type { EntryType, LogEntry } from '../raft/types.ts';
import { BOOL, type Codec, MESSAGE_FAMILIES, oneOf, struct, union, VARINT } from './codec.ts';

const ENTRY_TYPE = oneOf<EntryType>('entry type', ['no-op', 'command', 'configuration']);
const ENTRIES_MAX = 65_536;
const NODE_BYTES_MAX = 32;
const STORAGE_ID_BYTES_MAX = 32;

/** Upper bounds on the message header, and on an entry's fields other than its data. */
const HEAD_BYTES = 256;
const ENTRY_HEAD_BYTES = 16;
/** If entry data makes up at least this fraction of a message, entries reference the message instead of copying. */
const ZERO_COPY_FRACTION_MIN = 1 / 2;

type Append = Extract<RaftBody, { type: 'append' }>;

const ROUNDED: Codec<number> = { ...VARINT, write: (writer, value) => writer.varint(Math.round(value)) };
const DISK = struct<DiskReport>({ roomy: BOOL, stalledMs: ROUNDED, syncP99Ms: ROUNDED });

const BODY = union<RaftBody>('message', {
  'pre-vote': [1, { lastIndex: VARINT, lastTerm: VARINT }],
  'pre-vote-reply': [2, { granted: BOOL }],
  vote: [3, { lastIndex: VARINT, lastTerm: VARINT, transfer: VARINT }],
  'vote-reply': [4, { granted: BOOL }],
  append: [5, { write: writeAppend, read: readAppend }],
  'append-reply': [6, { durableIndex: VARINT }],
  'append-gap': [7, { from: VARINT, to: VARINT }],
  'append-conflict': [8, { previousIndex: VARINT, hintIndex: VARINT, hintTerm: VARINT }],
  heartbeat: [9, { round: VARINT, commitIndex: VARINT, electionTimeoutMs: ROUNDED, transfersOver: VARINT }],
  'heartbeat-reply': [10, { round: VARINT, receivedIndex: VARINT, disk: DISK, versionMax: VARINT }],
  transfer: [11, { number: VARINT }],
  'newer-term': [12, {}],
});

/** Estimates the encoded size of the entries, so that the buffer is allocated once. */
function entriesBytes(body: RaftBody): number {
  let size = 0;
  if (body.type === 'append') for (const { data } of body.entries) size += data.length + ENTRY_HEAD_BYTES;
  return size;
}

export function encodeRaftMessage(message: RaftMessage): Uint8Array {
  const writer = new Writer(HEAD_BYTES + entriesBytes(message.body));
  writer.u8(MESSAGE_FAMILIES.raft);
  writer.text(message.from.node).text(message.from.storageId).text(message.to).varint(message.term);
  BODY.write(writer, message.body);
  return writer.finish();
}

export function decodeRaftMessage(bytes: Uint8Array): Decoded<RaftMessage> {
  return decode(bytes, (reader) => {
    const family = reader.u8();
    if (family !== MESSAGE_FAMILIES.raft) reader.fail(`not a Raft message: family ${family}`);
    const from = { node: reader.text(NODE_BYTES_MAX), storageId: reader.text(STORAGE_ID_BYTES_MAX) };
    const to = reader.text(NODE_BYTES_MAX);
    const term = reader.varint();
    const body = BODY.read(reader);
    const entryTerm = body.type === 'append' ? (body.entries.at(-1)?.term ?? 0) : 0;
    if (entryTerm > term) reader.fail(`entry term ${entryTerm} is above the message's term ${term}`);
    return { from, to, term, body };
  });
}

function writeAppend(writer: Writer, body: Append): void {
  writer.varint(body.previousIndex).varint(body.previousTerm).varint(body.commitIndex);
  writer.list(body.entries, (entry) => {
    ENTRY_TYPE.write(writer.varint(entry.term), entry.type);
    writer.bytes(entry.data);
  });
}

function readAppend(reader: Reader): Append {
  const messageBytes = reader.position + reader.remaining;
  let dataBytes = 0;
  const previousIndex = reader.varint();
  const previousTerm = reader.varint();
  const commitIndex = reader.varint();
  let index = previousIndex;
  let lastTerm = previousTerm;
  const entries = reader.list(ENTRIES_MAX, (): LogEntry => {
    const term = reader.varint();
    const type = ENTRY_TYPE.read(reader);
    if (term < lastTerm) reader.fail(`entry term ${term} is below the previous term ${lastTerm}`);
    lastTerm = term;
    index += 1;
    const data = reader.bytes(MESSAGE_BYTES_MAX);
    dataBytes += data.length;
    return { index, term, type, data };
  });
  assert(index === previousIndex + entries.length, 'entry count does not match the last index');
  // A view retains the whole message for as long as the Raft log holds the entry. That wastes little if the message is
  // mostly data, since entries that arrive together are compacted together.
  const isZeroCopy = dataBytes >= messageBytes * ZERO_COPY_FRACTION_MIN;
  const retained = isZeroCopy
    ? entries
    : entries.map(({ index, term, type, data }) => ({ index, term, type, data: data.slice() }));
  return { type: 'append', previousIndex, previousTerm, commitIndex, entries: retained };
}
