import assert from 'node:assert/strict';
import test from 'ava';
import { SILENT_LOGGER } from '#core/base/ports.ts';
import { encodeConfiguration } from '#core/raft/configuration.ts';
import type { Role } from '#core/raft/interface.ts';
import { Snapshots, type SnapshotsOptions } from '#core/server/replica/snapshots/snapshots.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { encodeSnapshotPayload } from '#core/wire/peer-codec.ts';
import { encodeMachine } from '#core/wire/snapshot-codec.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { peersTo } from './kit.ts';

const FROM = { node: 'a', storageId: '1'.repeat(32) };

const APPLIED = 3;
/** How long this server takes to write a snapshot of its own. */
const SAVE_MS = 30_000;
const CONFIGURATION = { clusterId: '3'.repeat(32), clusterName: 'c', version: 1, members: [] };
const ROOMY = {
  unpersistedBytes: 0,
  logBytes: 0,
  replacedBytes: 0,
  requestSpace: () => {},
  room: { bytes: 2 ** 40 },
  expectSnapshot: () => {},
};

/**
 * Delivers the last part of a leader's snapshot to a server in this role. Returns what the server replies, what it
 * keeps, and whether it may lead meanwhile. With `saves`, the server is writing a snapshot of its own.
 */
async function install(
  role: Role,
  saves = false,
): Promise<{ results: boolean[]; replaced: number[]; saved: number[]; mayLead: boolean }> {
  const clock = new ManualClock();
  const results: boolean[] = [];
  const replaced: number[] = [];
  const log = {
    term: (index: number) => (index <= APPLIED ? 1 : null),
    configurationAt: () => CONFIGURATION,
  };
  const raft = {
    role: 'follower',
    term: 1,
    leader: FROM.node,
    installing: false,
    log,
    snapshotIndex: 0,
    compact: () => {},
  };
  const saved: number[] = [];
  let mayLead = true;
  const saveSnapshot = async ({ index }: { readonly index: number }): Promise<boolean> => {
    assert.equal(raft.installing, index !== APPLIED, 'nothing is applied while the state is replaced');
    saved.push(index);
    if (index === APPLIED) await new Promise<void>((resolve) => void clock.after(SAVE_MS, resolve));
    return true;
  };
  const snapshots = new Snapshots({
    self: { node: 'b', storageId: '2'.repeat(32) },
    clock,
    pauseAwareClock: clock,
    logger: SILENT_LOGGER,
    raft,
    policy: {
      reportDisk: (isFit: boolean) => {
        mayLead = isFit;
      },
    },
    storage: { ...ROOMY, integrity: { needsRewrite: false }, fileStates: () => [], saveSnapshot },
    diskAdmission: { followerFreeBytes: ROOMY.room.bytes, snapshotFreeBytes: ROOMY.room.bytes },
    afterEntries: 1,
    replica: {
      processReady: () => {},
      machine: new Machine(),
      appliedIndex: APPLIED,
      supports: () => true,
      hasEnded: false,
      replace: ({ index }: { readonly index: number }) => replaced.push(index),
    },
    peers: peersTo((message) => message.type === 'snapshot-result' && results.push(message.installed)),
  } as unknown as SnapshotsOptions);
  const bytes = encodeSnapshotPayload({
    index: 10,
    term: 1,
    logs: [],
    machine: encodeMachine(new Machine().image()),
    configuration: encodeConfiguration(CONFIGURATION),
  });
  if (saves) snapshots.saveIfDue();
  snapshots.receive({ type: 'snapshot-offer', from: FROM, term: 1, index: 10, sizeBytes: bytes.length });
  Object.assign(raft, { role, leader: null });
  snapshots.receive({ type: 'snapshot-part', from: FROM, index: 10, offset: 0, bytes });
  // The server's own snapshot is due as well, and must not interrupt the installation.
  snapshots.saveIfDue();
  for (const ms of saves ? [0, SAVE_MS, 100] : [0]) {
    clock.advance(ms);
    await new Promise((resolve) => setImmediate(resolve));
  }
  return { results, replaced, saved, mayLead };
}

for (const role of ['follower', 'learner'] as const) {
  test(`Snapshots: a ${role} installs the leader's snapshot`, async (t) => {
    t.deepEqual(await install(role), { results: [true], replaced: [10], saved: [10], mayLead: false });
  });
}

for (const role of ['pre-candidate', 'candidate', 'leader'] as const) {
  test(`Snapshots: a ${role} refuses a snapshot, because it may be leading by the time the snapshot is written`, async (t) => {
    t.deepEqual(await install(role), { results: [false], replaced: [], saved: [], mayLead: true });
  });
}

test("Snapshots: a server finishes writing its own snapshot before it installs the leader's", async (t) => {
  t.deepEqual(await install('follower', true), {
    results: [true],
    replaced: [10],
    saved: [APPLIED, 10],
    mayLead: false,
  });
});

test('Snapshots: a server takes none while an aborted fetch has left its files ahead, and retries every ten seconds on a full disk', async (t) => {
  const clock = new ManualClock();
  const files: object[] = [{ id: 1 }];
  let tries = 0;
  const saveSnapshot = async (): Promise<boolean> => {
    tries += 1;
    return false;
  };
  const snapshots = new Snapshots({
    raft: { snapshotIndex: 0, log: { term: () => 1, configurationAt: () => CONFIGURATION } },
    storage: { ...ROOMY, integrity: { needsRewrite: false }, fileStates: () => files, saveSnapshot },
    logger: SILENT_LOGGER,
    clock,
    pauseAwareClock: clock,
    afterEntries: 1,
    replica: { machine: new Machine(), appliedIndex: APPLIED, hasEnded: false },
  } as unknown as SnapshotsOptions);
  const after = async (ms: number): Promise<number> => {
    clock.advance(ms);
    snapshots.saveIfDue();
    await new Promise((resolve) => setImmediate(resolve));
    return tries;
  };
  t.is(await after(0), 0);
  files.pop();
  t.is(await after(0), 1);
  t.is(await after(9_999), 1);
  t.is(await after(1), 2);
});
