// A leader sends a snapshot to a follower, over a network that loses, duplicates and reorders messages.

import assert from 'node:assert/strict';
import test from 'ava';
import { SILENT_LOGGER } from '#core/base/ports.ts';
import { Prng } from '#core/base/prng.ts';
import { SnapshotReceiver } from '#core/server/replica/snapshots/snapshot-receiver.ts';
import { SnapshotSender } from '#core/server/replica/snapshots/snapshot-sender.ts';
import type { FileEffect, LogInfo } from '#core/state-machine/commands.ts';
import type { RecordsState, Storage } from '#core/storage/interface.ts';
import { decodePeerMessage, type SnapshotHead } from '#core/wire/peer-codec.ts';
import type { PeerMessage } from '#core/wire/peer-messages.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { scale } from '../../support/scale.ts';
import { LogModel, openOn } from '../../support/storage-kit.ts';

const FOLLOWER = { node: 'f', storageId: '2'.repeat(32) };
const STEPS = 60;
/** Small, so that a log takes several parts. */
const RECORDS_AT_ONCE = 3;

interface History {
  /** `effects[i - 1]` is what entry i does to the logs. */
  readonly effects: readonly FileEffect[];
  /** `manifests[i]` describes the logs after entry i. */
  readonly manifests: readonly (readonly LogInfo[])[];
}

function makeHistory(prng: Prng): History {
  const book = new LogModel();
  const effects = [book.create(1, 'log-1')];
  const infos = () => Array.from(book.logs.values(), ({ info }) => info);
  const manifests = [[], infos()];
  for (let index = 2; index <= STEPS; index++) {
    const { id, start, count } = prng.pick(infos());
    const dice = prng.between(0, 20);
    if (dice === 0) effects.push(book.create(index, `log-${index}`));
    else if (dice === 1 && book.logs.size > 1) effects.push(book.delete(id));
    else if (dice <= 3 && start < count) effects.push(book.trim(id, prng.between(start + 1, count + 1)));
    else effects.push(book.append(id, `record ${index}`));
    manifests.push(infos());
  }
  return { effects, manifests };
}

const openStorage = () => openOn(undefined, { clock: new ManualClock() });

/** A follower's files, and how far it has applied the history. */
class Follower {
  readonly storage: Storage;
  readonly #history: History;
  applied = 0;

  constructor(history: History, storage: Storage) {
    this.storage = storage;
    this.#history = history;
  }

  applyTo(index: number): void {
    this.storage.applyFiles(this.#history.effects.slice(this.applied, index));
    this.applied = Math.max(this.applied, index);
  }

  /** Like Snapshots, removes whatever the manifest does not list. Then checks that the files match the manifest. */
  install({ index, logs }: SnapshotHead): void {
    for (const { id, name } of this.storage.fileStates()) {
      const log = logs.find((one) => one.id === id);
      this.storage.applyFiles([log ? { type: 'trim', id, before: log.start } : { type: 'delete', id, name }]);
    }
    this.check(logs);
    this.applied = index;
  }

  check(manifest: readonly LogInfo[]): void {
    const byId = (a: RecordsState, b: RecordsState) => a.id - b.id;
    const wanted = manifest.map(({ guard: _, ...log }) => log).sort(byId);
    assert.deepEqual([...this.storage.fileStates()].sort(byId), wanted);
  }
}

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/**
 * The successive leaders. Each has applied `applied` entries when it offers a snapshot, and leads for `turns` turns.
 */
async function fetchFrom(
  leaders: readonly { readonly applied: number; readonly turns: number }[],
  {
    prng,
    history,
    follower,
  }: { readonly prng: Prng; readonly history: History; readonly follower: Follower },
): Promise<void> {
  const clock = new ManualClock();
  const common = { clock, logger: SILENT_LOGGER };
  // The chance in each turn that the follower also receives ordinary entries.
  const pace = prng.pick([0, 0.01, 0.1]);
  const deliver = (message: Uint8Array, to: { receive: (message: PeerMessage) => void }) => {
    const decoded = decodePeerMessage(message);
    assert(decoded.ok);
    while (prng.chance(0.7)) clock.after(prng.between(1, 300), () => to.receive(decoded.value));
  };
  let sender: SnapshotSender;
  const receiver = new SnapshotReceiver({
    ...common,
    self: FOLLOWER,
    storage: follower.storage,
    target: {
      saving: false,
      get appliedIndex() {
        return follower.applied;
      },
      termAt: () => null,
      accepts: () => true,
      hasRoom: () => true,
      readState: (input) => input.read((reader) => reader.raw(300_000).length),
      install: async (payload) => {
        follower.install(payload);
        return true;
      },
    },
    peers: { send: (_node, message) => deliver(message, sender) },
  });
  for (const [at, { applied, turns }] of leaders.entries()) {
    const storage = await openStorage();
    storage.applyFiles(history.effects.slice(0, applied));
    const readRecords = storage.readRecords.bind(storage);
    // On a full disk, trimmed records can vanish before the leader reads them. It then takes another snapshot.
    let taken = prng.pick([0, 5]);
    storage.readRecords = async (id, range) => {
      if (taken === 1) throw new RangeError('trimmed');
      return await readRecords(id, { ...range, to: range.from + RECORDS_AT_ONCE });
    };
    let holders = 0;
    const holdRecords = storage.holdRecords.bind(storage);
    storage.holdRecords = () => {
      const release = holdRecords();
      holders += 1;
      return () => {
        holders -= 1;
        release();
      };
    };
    const state = { term: 1, configuration: new Uint8Array(), machine: new Uint8Array(300_000) };
    let present = applied;
    let isFinished = false;
    sender = new SnapshotSender({
      ...common,
      self: { node: `l${at}`, storageId: '1'.repeat(32) },
      storage,
      source: {
        term: 1,
        take: async () => {
          taken += 1;
          return { ...state, index: present, logs: history.manifests[present] as readonly LogInfo[] };
        },
        finished: (node, index) => {
          if (index === null) sender.begin(node);
          else isFinished = true;
        },
      },
      peers: {
        send: (_node, message, over = () => {}) => {
          deliver(message, receiver);
          clock.after(300, () => over(true));
        },
      },
    });
    sender.begin(FOLLOWER.node);
    for (let turn = 0; turn < turns && !isFinished; turn++) {
      await settled();
      clock.advance(prng.pick([10, 500]));
      sender.tick();
      receiver.tick();
      // The leader and the follower keep applying entries during the transfer.
      if (turn % 4 === 0 && present < STEPS) storage.applyFiles([history.effects[present++] as FileEffect]);
      if (!receiver.installing && prng.chance(pace))
        follower.applyTo(Math.min(STEPS, follower.applied + prng.between(1, 30)));
    }
    assert(isFinished || at < leaders.length - 1, 'the last leader completes the transfer');
    sender.clear();
    await settled();
    assert.equal(holders, 0, 'no reader holds the old records any more');
  }
}

test('SnapshotReceiver: the follower’s files end up matching the leader’s logs, whatever it had before and however the parts arrive', async (t) => {
  for (let seed = 1; seed <= scale(1_000); seed++) {
    const prng = new Prng(seed);
    const history = makeHistory(prng);
    const follower = new Follower(history, await openStorage());
    follower.applyTo(prng.between(0, 30));
    const leaders = [prng.between(0, 60), 2_000].map((turns) => ({
      applied: prng.between(31, STEPS),
      turns,
    }));
    try {
      await fetchFrom(leaders, { prng, history, follower });
      follower.applyTo(STEPS);
      follower.check(history.manifests[STEPS] as readonly LogInfo[]);
    } catch (error) {
      throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error });
    }
  }
  t.pass();
});
