import test from 'ava';
import { SILENT_LOGGER } from '#core/base/ports.ts';
import {
  SnapshotReceiver,
  type SnapshotReceiverOptions,
  type SnapshotTarget,
} from '#core/server/replica/snapshots/snapshot-receiver.ts';
import {
  SnapshotSender,
  type SnapshotSenderOptions,
} from '#core/server/replica/snapshots/snapshot-sender.ts';
import { decodePeerMessage, encodeSnapshotPayload } from '#core/wire/peer-codec.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { peersTo, SNAPSHOT } from './kit.ts';

const FROM = { node: 'a', storageId: '1'.repeat(32) };
const TAKES_ANY_STATE: Partial<SnapshotTarget<unknown>> = {
  accepts: () => true,
  readState: (input) => input.read((reader) => reader.raw(input.remaining)),
};

/**
 * A follower that has just received the last part of a snapshot at index 10. The turn of its event loop is not over.
 */
function followerAfterLastPart() {
  const clock = new ManualClock();
  const installed: number[] = [];
  const results: boolean[] = [];
  const state = { applied: 3, lastIndex: 3 };
  const receiver = new SnapshotReceiver({
    self: { node: 'b', storageId: '2'.repeat(32) },
    clock,
    logger: SILENT_LOGGER,
    storage: { unpersistedBytes: 0 },
    target: {
      get appliedIndex() {
        return state.applied;
      },
      termAt: (index: number) => (index <= state.lastIndex ? 1 : null),
      saving: false,
      install: async ({ index }: { readonly index: number }) => installed.push(index) > 0,
      ...TAKES_ANY_STATE,
    },
    peers: peersTo((message) => message.type === 'snapshot-result' && results.push(message.installed)),
  } as unknown as SnapshotReceiverOptions<unknown>);
  const bytes = encodeSnapshotPayload(SNAPSHOT);
  receiver.receive({ type: 'snapshot-offer', from: FROM, term: 1, index: 10, sizeBytes: bytes.length });
  receiver.receive({ type: 'snapshot-part', from: FROM, index: 10, offset: 0, bytes });
  return { clock, receiver, installed, results, state };
}

test('SnapshotReceiver: installs only after the current turn, so that the entries of that turn reach the log first', (t) => {
  const { clock, receiver, installed } = followerAfterLastPart();
  t.deepEqual(installed, []);
  t.true(receiver.installing, 'and nothing more is appended');
  clock.settle();
  t.deepEqual(installed, [10]);
});

test('SnapshotReceiver: skips the snapshot if the follower has applied entries beyond it in the same turn', (t) => {
  const { clock, receiver, installed, results, state } = followerAfterLastPart();
  state.applied = 12;
  clock.settle();
  t.deepEqual(installed, []);
  t.false(receiver.installing);
  t.deepEqual(results, [true], 'the leader continues from there');
});

test('SnapshotReceiver: skips the snapshot if entries of the same turn have brought the log up to its index', (t) => {
  const { clock, receiver, installed, results, state } = followerAfterLastPart();
  state.lastIndex = 10;
  clock.settle();
  t.deepEqual(installed, [], 'on a full disk it would fail after deleting logs that those entries need');
  t.false(receiver.installing);
  t.deepEqual(results, [true], 'the leader continues from there');
});

/**
 * Sends a snapshot to a follower with a slow disk, and returns the results that the leader sees. The follower needs
 * `savingMs` to finish a snapshot of its own, and then `installMs` to install the leader's.
 */
async function slowly({ installMs, savingMs }: { readonly installMs: number; readonly savingMs: number }) {
  const clock = new ManualClock();
  const savedAt = clock.now() + savingMs;
  const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
  const finished: (number | null)[] = [];
  const common = { clock, logger: SILENT_LOGGER };
  const leader = new SnapshotSender({
    ...common,
    self: FROM,
    storage: { holdRecords: () => () => {} },
    source: {
      term: 1,
      take: async () => SNAPSHOT,
      finished: (_node: string, index: number | null) => finished.push(index),
    },
    peers: {
      send: (_node: string, message: Uint8Array, over: () => void = () => {}) => {
        const decoded = decodePeerMessage(message);
        if (decoded.ok) clock.soon(() => follower.receive(decoded.value));
        over();
      },
    },
  } as unknown as SnapshotSenderOptions);
  const follower = new SnapshotReceiver({
    ...common,
    self: { node: 'b', storageId: '2'.repeat(32) },
    storage: { unpersistedBytes: 0 },
    target: {
      appliedIndex: 3,
      termAt: () => null,
      get saving() {
        return clock.now() < savedAt;
      },
      install: () => new Promise<boolean>((resolve) => void clock.after(installMs, () => resolve(true))),
      ...TAKES_ANY_STATE,
    },
    peers: peersTo((message) => clock.soon(() => leader.receive(message))),
  } as unknown as SnapshotReceiverOptions<unknown>);
  leader.begin('b');
  await settled();
  for (let passedMs = 0; passedMs < installMs + savingMs + 1_000; passedMs += 100) {
    clock.advance(100);
    leader.tick();
    follower.tick();
  }
  await settled();
  clock.settle();
  return finished;
}

test('SnapshotReceiver: the leader waits for a follower whose disk takes half a minute to install the snapshot', async (t) => {
  t.deepEqual(await slowly({ installMs: 30_000, savingMs: 0 }), [10]);
});

test('SnapshotReceiver: the leader waits for a follower that is still writing a snapshot of its own', async (t) => {
  t.deepEqual(await slowly({ installMs: 1, savingMs: 30_000 }), [10]);
});
