import test from 'ava';
import { SILENT_LOGGER } from '#core/base/ports.ts';
import {
  SnapshotSender,
  type SnapshotSenderOptions,
} from '#core/server/replica/snapshots/snapshot-sender.ts';
import type { OnSettled } from '#core/transport/interface.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { peersTo, SNAPSHOT } from './kit.ts';

const FROM = { node: 'b', storageId: '2'.repeat(32) };

/** A leader that has offered b its snapshot at index 10. `sent` collects what it sends afterwards. */
async function offered(storage: object = {}) {
  const sent: { readonly type: string; readonly over: OnSettled }[] = [];
  const taken: number[] = [];
  const finished: (number | null)[] = [];
  const clock = new ManualClock();
  const sender = new SnapshotSender({
    self: { node: 'a', storageId: '1'.repeat(32) },
    clock,
    logger: SILENT_LOGGER,
    storage: { holdRecords: () => () => {}, ...storage },
    source: {
      term: 1,
      finished: (_node: string, index: number | null) => finished.push(index),
      take: async () => {
        taken.push(10);
        return SNAPSHOT;
      },
    },
    peers: peersTo((message, over) => sent.push({ type: message.type, over })),
  } as unknown as SnapshotSenderOptions);
  sender.begin('b');
  await settled();
  sent.length = 0;
  return { sender, sent, taken, finished, clock };
}

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test('SnapshotSender: does not resend a part that is in flight, however often the follower requests it', async (t) => {
  const { sender, sent } = await offered();
  const fetch = { type: 'snapshot-fetch', from: FROM, index: 10, offset: 0 } as const;
  for (let times = 0; times < 3; times++) sender.receive(fetch);
  t.is(sent.length, 1);
  sent[0]?.over(false);
  sender.receive(fetch);
  t.is(sent.length, 2, 'the transport abandoned it');
});

test('SnapshotSender: a follower that refuses a snapshot is offered the next one after a backoff', async (t) => {
  const { sender, finished, clock } = await offered();
  sender.tick();
  sender.receive({ type: 'snapshot-result', from: FROM, index: 10, installed: false });
  sender.tick();
  t.deepEqual(finished, []);
  clock.advance(1_000);
  sender.tick();
  sender.tick();
  t.deepEqual(finished, [null]);
});

test('SnapshotSender: does not resend records that are in flight, however often the follower requests them', async (t) => {
  const { sender, sent } = await offered({
    recordsBefore: async () => ({ bytes: 0, chain: 0 }),
    readRecords: async () => ({ records: [new Uint8Array(9)], times: [] }),
  });
  const fetch = {
    type: 'records-fetch',
    from: FROM,
    index: 10,
    log: 1,
    start: 0,
    chain: 0,
    any: true,
  } as const;
  for (let times = 0; times < 3; times++) {
    sender.receive(fetch);
    await settled();
  }
  t.deepEqual(
    sent.map(({ type }) => type),
    ['records-part'],
  );
  sent[0]?.over(true);
  sender.receive(fetch);
  await settled();
  t.is(sent.length, 2, 'the follower may have refused the part');
});

test('SnapshotSender: reads the next records while the previous ones are in flight', async (t) => {
  const read: number[] = [];
  const { sender, sent } = await offered({
    recordsBefore: async () => ({ bytes: 0, chain: 7 }),
    readRecords: async (_log: number, { from }: { from: number }) => {
      read.push(from);
      return { records: [new Uint8Array(9), new Uint8Array(9)], times: [] };
    },
  });
  const fetch = { type: 'records-fetch', from: FROM, index: 10, log: 1, chain: 7, any: false } as const;
  sender.receive({ ...fetch, start: 0 });
  await settled();
  t.is(sent.length, 1);
  t.deepEqual(read, [0, 2]);
  sender.receive({ ...fetch, start: 2 });
  await settled();
  t.is(sent.length, 2);
  t.deepEqual(read, [0, 2, 4], 'none is read twice');
});
