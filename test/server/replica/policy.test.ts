import test from 'ava';
import { type Configuration, votersOf } from '#core/raft/configuration.ts';
import { Health } from '#core/raft/health.ts';
import type { Raft } from '#core/raft/raft.ts';
import { DiskAdmission } from '#core/server/replica/disk-admission.ts';
import { Policy } from '#core/server/replica/policy.ts';
import type { SpaceState, Storage } from '#core/storage/interface.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { portsOn } from './kit.ts';

interface Disk {
  readonly roomy: boolean;
  readonly stalledMs: number;
  readonly matchIndex: number;
  /** The time since the leader's last contact with this member. The default is 0. */
  readonly silentMs?: number;
}

/** A leader n1 whose disk has the status `own`, and its view of the other members. */
function leader(own: { readonly space: SpaceState; readonly stalledMs: number }, others: readonly Disk[]) {
  const clock = new ManualClock();
  const nodes = ['n1', ...others.map((_, at) => `n${at + 2}`)];
  const members = nodes.map((node) => ({ node, storageId: node, address: '', voter: true }));
  const transfers: string[] = [];
  const steppedDownAt: number[] = [];
  /** The voters of each configuration that the leader has proposed. */
  const proposed: string[][] = [];
  const startedAt = clock.now();
  const health = new Health();
  let pausedAt: number | null = null;
  const raft: Raft = {
    role: 'leader',
    self: members[0],
    health,
    leadership: { isNamed: false },
    liveness: (node: string, now: number) => health.liveness(raft.progress(node)?.heardAt ?? now, now),
    get transferring() {
      return transfers.length > 0;
    },
    stepDown: (now: number) => void steppedDownAt.push(now - startedAt),
    configuration: { clusterId: '', clusterName: '', version: 1, members },
    progress: (node: string) => {
      const disk = others[nodes.indexOf(node) - 1];
      if (disk === undefined) return null;
      const { matchIndex, silentMs = 0 } = disk;
      // The leader was just elected, so no member has replied yet.
      return {
        heardAt: (pausedAt ?? clock.now()) - silentMs,
        repliedRound: 0,
        matchIndex,
        disk,
        roundTripMs: 0,
        syncMs: 0,
      };
    },
    proposeConfiguration: (next: Configuration) => proposed.push(votersOf(next).map(({ node }) => node)),
    transferTo: (node: string) => void transfers.push(node),
  } as unknown as Raft;
  const voters = (now: number) =>
    nodes.slice(1).map((node) => {
      const isResponsive = raft.liveness(node, now) === 'responsive';
      const { matchIndex, disk, roundTripMs, syncMs } = raft.progress(node)!;
      return {
        node,
        commitMs: 1,
        reachesOthers: true,
        isResponsive,
        outages: 0,
        loss: 0,
        matchIndex,
        disk,
        roundTripMs,
        syncMs,
      };
    });
  const succession = { voters, commitMs: () => 1 };
  const policy = new Policy({ raft, succession, storage: own as Storage, ...portsOn(clock) });
  /** Pauses the leader. No member is heard from then on. */
  const pause = (forMs: number): void => {
    pausedAt = clock.now();
    clock.stop(forMs);
    health.recordPause(pausedAt, clock.now(), 0);
  };
  return { raft, policy, transfers, steppedDownAt, proposed, clock, pause };
}

const HEALTHY = { roomy: true, stalledMs: 0 };

test('Policy: a leader whose disk is full transfers leadership to the best member with free space', (t) => {
  const { policy, transfers } = leader({ space: 'low', stalledMs: 0 }, [
    { ...HEALTHY, roomy: false, matchIndex: 9 },
    { ...HEALTHY, matchIndex: 7 },
    { ...HEALTHY, matchIndex: 8 },
    { ...HEALTHY, matchIndex: 9, silentMs: 600 },
  ]);
  t.true(policy.hasHealthierSuccessor());
  policy.tick();
  t.deepEqual(transfers, ['n4']);
});

test('DiskAdmission: data may grow only if the leader and a majority have free disk space', (t) => {
  const [well, full] = [true, false].map((roomy) => ({ ...HEALTHY, roomy, matchIndex: 9 })) as [Disk, Disk];
  const admits = (bytes: number, others: Disk[]): boolean => {
    const { raft, clock } = leader({ space: 'ok', stalledMs: 0 }, others);
    const storage = { room: { bytes, reserveBytes: 0 }, requestSpace: () => {} } as unknown as Storage;
    const [self, replica, peers] = [raft.self, { appliedIndex: 0 }, { send: () => {} }];
    return new DiskAdmission({ self, raft, storage, clock, replica, peers }).admit(2 ** 27, false);
  };
  t.true(admits(2 ** 30, [well, full]));
  t.false(admits(2 ** 30, [full, full]));
  t.false(admits(2 ** 28, [well, well]));
  t.false(admits(2 ** 30, [{ ...well, silentMs: 1_000 }, full]));
});

test("Policy: a leader with an unhealthy disk stays leader if no other member's disk is healthier", (t) => {
  const full = leader({ space: 'full', stalledMs: 0 }, [{ ...HEALTHY, roomy: false, matchIndex: 9 }]);
  t.false(full.policy.hasHealthierSuccessor());
  const stalled = leader({ space: 'ok', stalledMs: 5_000 }, [
    { ...HEALTHY, stalledMs: 3_000, matchIndex: 9 },
  ]);
  for (const { policy, transfers } of [full, stalled]) {
    policy.tick();
    t.deepEqual(transfers, []);
  }
});

test('Policy: a leader whose disk stalls transfers leadership to a voter whose disk does not', (t) => {
  const { policy, transfers } = leader({ space: 'ok', stalledMs: 1_500 }, [
    { ...HEALTHY, stalledMs: 1_200, matchIndex: 9 },
    { ...HEALTHY, roomy: false, matchIndex: 3 },
    { ...HEALTHY, matchIndex: 2 },
    { ...HEALTHY, matchIndex: 2 },
  ]);
  policy.tick();
  t.deepEqual(transfers, ['n3']);
});

test('Policy: a leader whose disk stalls steps down if no server takes over', (t) => {
  const { policy, steppedDownAt, clock } = leader({ space: 'ok', stalledMs: 1_500 }, [
    { ...HEALTHY, matchIndex: 3 },
    { ...HEALTHY, matchIndex: 3 },
  ]);
  policy.tick();
  clock.advance(400);
  policy.tick();
  t.deepEqual(steppedDownAt, []);
  clock.advance(100);
  policy.tick();
  t.deepEqual(steppedDownAt, [500]);
});

test('Policy: a leader whose disk is full transfers leadership as soon as an earlier transfer has failed', (t) => {
  const { policy, transfers, clock } = leader({ space: 'low', stalledMs: 0 }, [
    { ...HEALTHY, matchIndex: 9 },
  ]);
  transfers.push('manual');
  policy.tick();
  t.deepEqual(transfers, ['manual']);
  transfers.pop();
  clock.advance(10);
  policy.tick();
  t.deepEqual(transfers, ['n2']);
});

test('Policy: a new disk may replace an unresponsive member, but not the leader or a member that has had no time to reply', (t) => {
  const { policy, proposed, clock } = leader({ space: 'ok', stalledMs: 0 }, [
    { ...HEALTHY, matchIndex: 9 },
    { ...HEALTHY, matchIndex: 9, silentMs: 1_000 },
  ]);
  for (const node of ['n1', 'n2', 'n3'])
    policy.recordJoinRequest({ node, storageId: 'new', address: '', heardAt: clock.now() });
  policy.tick();
  t.deepEqual(proposed, [['n1', 'n2']]);
});

test('Policy: after a pause of its own, a leader does not treat members as dead or its disk as stalled', (t) => {
  // The disk began a write just before the pause.
  const { clock, policy, proposed, transfers, pause } = leader({ space: 'ok', stalledMs: 20_010 }, [
    { ...HEALTHY, matchIndex: 9 },
    { ...HEALTHY, matchIndex: 9 },
  ]);
  pause(20_000);
  policy.recordJoinRequest({ node: 'n2', storageId: 'other', address: '', heardAt: clock.now() });
  policy.tick();
  t.deepEqual({ proposed, transfers }, { proposed: [], transfers: [] });
  clock.advance(2_000);
  policy.tick();
  t.is(proposed.length, 1, 'timeouts advance while the server runs');
});
