// Messages between servers survive encoding and decoding, and malformed bytes are refused.

import test from 'ava';
import { concatBytes } from '#core/base/bytes.ts';
import type { RaftBody, RaftMessage } from '#core/raft/messages.ts';
import {
  decodePeerMessage,
  decodeSnapshotPayload,
  encodePeerMessage,
  encodeSnapshotPayload,
  SnapshotBytes,
} from '#core/wire/peer-codec.ts';
import type { PeerMessage } from '#core/wire/peer-messages.ts';
import { decodeRaftMessage, encodeRaftMessage } from '#core/wire/raft-codec.ts';
import { scale } from '../support/scale.ts';
import { fuzzDecoder } from './fuzz.ts';

const from = { node: 'n1', storageId: 'a'.repeat(32) };

const peerMessages: readonly PeerMessage[] = [
  { type: 'who', from, peers: ['n1=10.0.0.1:7700', 'n2=10.0.0.2:7700'] },
  { type: 'am', from, clusterName: 'bramble', clusterId: 'b'.repeat(32), peers: [] },
  { type: 'probe', from, number: 12 },
  { type: 'probed', from, number: 12 },
  { type: 'links', from, term: 7, links: [{ node: 'n2', roundTripMs: 80 }] },
  { type: 'successors', from, term: 7, nodes: ['n3', 'n2'] },
  { type: 'join', from, address: '[fd00::1]:7700' },
  { type: 'no-member', from, seenAt: '10.0.0.9:7700' },
  { type: 'snapshot-offer', from, term: 7, index: 1_000_000, sizeBytes: 2 ** 31 },
  { type: 'snapshot-fetch', from, index: 9, offset: 262_144 },
  { type: 'snapshot-part', from, index: 9, offset: 0, bytes: new Uint8Array([1, 2, 3]) },
  { type: 'records-fetch', from, index: 9, log: 3, start: 5, chain: 0xffff_ffff, any: true },
  {
    type: 'records-part',
    from,
    index: 9,
    log: 3,
    start: 5,
    agrees: true,
    chain: 1,
    bytes: 2 ** 40,
    records: [new Uint8Array([0]), new Uint8Array(1_000)],
  },
  { type: 'snapshot-result', from, index: 9, installed: false },
  { type: 'committed', from, index: 9, entryTerm: 3 },
  { type: 'activity-fetch', from, term: 4, ofTerm: 3, after: 7 },
  {
    type: 'activity',
    from,
    term: 4,
    ofTerm: 3,
    after: 7,
    upTo: 9,
    round: 20,
    heardRound: 21,
    index: 5,
    sessions: [{ session: 2, renewedAgoMs: 900, contactAgoMs: 40 }],
  },
  { type: 'room', from, index: 9, bytes: 70_000 },
  { type: 'copy-fetch', from, number: 1, index: 9, log: 3, start: 5, end: 8, timedFrom: 6 },
  {
    type: 'copy',
    from,
    log: 3,
    run: {
      before: { ordinal: 5, bytes: 2 ** 40, chain: 1 },
      count: 1,
      entries: new Uint8Array(20),
      data: new Uint8Array([7]),
    },
  },
  { type: 'no-copy', from, number: 1, lacksUntil: 7 },
];

const raftBodies: readonly RaftBody[] = [
  { type: 'pre-vote', lastIndex: 4, lastTerm: 3 },
  { type: 'pre-vote-reply', granted: true },
  { type: 'vote', lastIndex: 4, lastTerm: 3, transfer: 2 },
  { type: 'vote-reply', granted: false },
  {
    type: 'append',
    previousIndex: 4,
    previousTerm: 3,
    commitIndex: 2,
    entries: [
      { index: 5, term: 3, type: 'command', data: new Uint8Array([9]) },
      { index: 6, term: 5, type: 'no-op', data: new Uint8Array() },
      { index: 7, term: 5, type: 'configuration', data: new Uint8Array([1, 2]) },
    ],
  },
  { type: 'append-reply', durableIndex: 7 },
  { type: 'append-gap', from: 3, to: 4 },
  { type: 'append-conflict', previousIndex: 4, hintIndex: 2, hintTerm: 1 },
  { type: 'heartbeat', round: 8, commitIndex: 7, electionTimeoutMs: 150, transfersOver: 2 },
  {
    type: 'heartbeat-reply',
    round: 8,
    receivedIndex: 7,
    disk: { roomy: false, stalledMs: 12, syncP99Ms: 3 },
    versionMax: 2,
  },
  { type: 'transfer', number: 1 },
  { type: 'newer-term' },
];

for (const message of peerMessages) {
  test(`encodePeerMessage: ${message.type} round-trips`, (t) => {
    t.deepEqual(decodePeerMessage(encodePeerMessage(message)), { ok: true, value: message });
  });
}

for (const body of raftBodies) {
  test(`encodeRaftMessage: ${body.type} round-trips`, (t) => {
    const message: RaftMessage = { from, to: 'n2', term: 5, body };
    t.deepEqual(decodeRaftMessage(encodeRaftMessage(message)), { ok: true, value: message });
  });
}

test('decodeRaftMessage: rejects entries whose terms decrease or exceed the message’s term', (t) => {
  const entries = [
    { index: 5, term: 4, type: 'no-op', data: new Uint8Array() },
    { index: 6, term: 3, type: 'no-op', data: new Uint8Array() },
  ] as const;
  const append = { type: 'append', previousIndex: 4, previousTerm: 3, commitIndex: 0 } as const;
  const falling = { from, to: 'n2', term: 5, body: { ...append, entries } };
  t.false(decodeRaftMessage(encodeRaftMessage(falling)).ok);
  const ahead = { from, to: 'n2', term: 3, body: { ...append, entries: entries.slice(0, 1) } };
  t.false(decodeRaftMessage(encodeRaftMessage(ahead)).ok);
});

test("decodeRaftMessage: an entry shares the message's buffer only if it fills most of it, because the log keeps that buffer alive", (t) => {
  const isView = (sizeBytes: number): boolean => {
    const data = new Uint8Array(sizeBytes);
    const entries = [{ index: 5, term: 3, type: 'command', data }] as const;
    const body = { type: 'append', previousIndex: 4, previousTerm: 3, commitIndex: 2, entries } as const;
    const bytes = encodeRaftMessage({ from, to: 'n2', term: 5, body });
    const decoded = decodeRaftMessage(bytes);
    if (!decoded.ok || decoded.value.body.type !== 'append') throw new Error('it does not decode');
    return decoded.value.body.entries[0]?.data.buffer === bytes.buffer;
  };
  t.deepEqual([10, 1_000].map(isView), [false, true]);
});

test('encodeSnapshotPayload: a payload round-trips', (t) => {
  const payload = {
    index: 12,
    term: 3,
    configuration: new Uint8Array([1]),
    machine: new Uint8Array(100_000).fill(7),
    logs: [
      { id: 1, name: 'file_0', guard: 'files', start: 2, count: 9, bytes: 1_000, chain: 0xdead_beef },
      { id: 2, name: 'free', guard: null, start: 0, count: 0, bytes: 0, chain: 0 },
    ],
  };
  const whole = encodeSnapshotPayload(payload);
  t.deepEqual(decodeSnapshotPayload(whole), { ok: true, value: payload });
  const bytes = new SnapshotBytes(payload);
  const parts = Array.from({ length: 120 }, (_, part) => bytes.part(part * 1_000, part * 1_000 + 1_000));
  t.deepEqual([bytes.length, concatBytes(parts)], [whole.length, whole]);
  t.is(parts.at(-1)?.length, 0);
  t.is(bytes.part(5_000, 6_000).buffer, payload.machine.buffer, 'the state is not copied');
});

test('decodePeerMessage: mutated bytes are refused with a problem, or encode back to the same bytes', (t) => {
  fuzzDecoder(t, {
    seed: 11,
    rounds: scale(50_000),
    sample: (prng) => encodePeerMessage(prng.pick(peerMessages)),
    decode: decodePeerMessage,
    encode: encodePeerMessage,
  });
});

test('decodeRaftMessage: mutated bytes are refused with a problem, or encode back to the same bytes', (t) => {
  fuzzDecoder(t, {
    seed: 12,
    rounds: scale(50_000),
    sample: (prng) => encodeRaftMessage({ from, to: 'n2', term: 5, body: prng.pick(raftBodies) }),
    decode: decodeRaftMessage,
    encode: encodeRaftMessage,
  });
});

test('decodeSnapshotPayload: mutated bytes are refused with a problem, or encode back to the same bytes', (t) => {
  fuzzDecoder(t, {
    seed: 13,
    rounds: scale(50_000),
    sample: (prng) =>
      encodeSnapshotPayload({
        index: 12,
        term: 3,
        configuration: prng.bytes(8),
        machine: prng.bytes(20),
        logs: [{ id: 1, name: 'file_0', guard: 'files', start: 2, count: 9, bytes: 1_000, chain: 7 }],
      }),
    decode: decodeSnapshotPayload,
    encode: encodeSnapshotPayload,
  });
});
