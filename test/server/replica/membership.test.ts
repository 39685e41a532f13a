import test from 'ava';
import type { Configuration } from '#core/raft/configuration.ts';
import { Health } from '#core/raft/health.ts';
import type { Raft } from '#core/raft/raft.ts';
import { Membership } from '#core/server/replica/peers/membership.ts';
import type { Policy } from '#core/server/replica/policy.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { portsOn } from './kit.ts';

/** n1 leads three voters. Those in `heard` have just replied. `wiped` requests to join with another disk. */
function leaderHearing(
  heard: readonly string[],
  wiped: string | null = null,
  progressOfN2 = {},
): {
  membership: Membership;
  proposed: Configuration[];
  /** Commits all entries up to this index. */
  commit: (index: number) => void;
  /** Pauses the leader for this long, so that the members' last reports grow older. */
  pause: (forMs: number) => void;
} {
  const clock = new ManualClock();
  let pausedMs = 0;
  const members = ['n1', 'n2', 'n3'].map((node) => ({
    node,
    storageId: node,
    address: `${node}:1`,
    voter: true,
  }));
  const proposed: Configuration[] = [];
  const raft = {
    configuration: { clusterId: '', clusterName: '', version: 1, members },
    health: new Health(),
    versionMax: 2,
    commitIndex: 0,
    // Every member has replied once, and has reported its version.
    progress: (node: string) =>
      node === 'n1'
        ? null
        : {
            versionMax: 2,
            // An acknowledgement of entries does not say which version the member runs now.
            heardAt: clock.now(),
            reportedAt: clock.now() - pausedMs - (heard.includes(node) ? 0 : 1_000),
            state: 'replicate',
            matchIndex: 0,
            disk: { roomy: true },
            ...(node === 'n2' ? progressOfN2 : {}),
          },
    proposeConfiguration: (next: Configuration) => proposed.push(next),
  } as unknown as Raft;
  const policy = {
    joiner: (node: string) => (node === wiped ? { node, storageId: 'new' } : null),
  } as unknown as Policy;
  const membership = new Membership({ self: 'n1', raft, policy, ...portsOn(clock) });
  const commit = (index: number): void => {
    Object.assign(raft, { commitIndex: index });
    membership.tick();
  };
  const pause = (forMs: number): void => {
    pausedMs = forMs;
    clock.skip(forMs);
    raft.health.recordPause(clock.now() - forMs, clock.now(), 0);
  };
  return { membership, proposed, commit, pause };
}

test('Membership: the leader refuses to remove a voter if the remaining live voters would not form a quorum', (t) => {
  const refusals: (string | null)[] = [];
  const { membership, proposed } = leaderHearing(['n2']);
  for (const node of ['n1', 'n2']) {
    membership.request({ type: 'member-remove', node }, (refused) => refusals.push(refused));
  }
  t.deepEqual(refusals, ['too-few-left', 'too-few-left']);
  t.is(proposed.length, 0);
  membership.request({ type: 'member-remove', node: 'n3' }, () => {});
  t.deepEqual(
    proposed.map(({ members }) => members.map((member) => member.node)),
    [['n1', 'n2']],
  );
});

test('Membership: a voter that responds but accepts no entries does not count as a live voter', (t) => {
  const removeN3 = (progressOfN2: object): string | null => {
    const { membership, commit } = leaderHearing(['n2', 'n3'], undefined, progressOfN2);
    commit(9);
    let refusal: string | null = null;
    membership.request({ type: 'member-remove', node: 'n3' }, (refused) => {
      refusal = refused;
    });
    return refusal;
  };
  t.is(removeN3({ state: 'snapshot' }), 'too-few-left');
  t.is(removeN3({ disk: { roomy: false }, matchIndex: 8 }), 'too-few-left');
  t.is(removeN3({ disk: { roomy: false }, matchIndex: 9 }), null);
  t.is(removeN3({ matchIndex: 8 }), null);
});

test('Membership: a voter that requests to rejoin with an empty disk does not count as a live voter', (t) => {
  const refusals: (string | null)[] = [];
  const { membership } = leaderHearing(['n2', 'n3'], 'n2');
  membership.request({ type: 'member-remove', node: 'n3' }, (refused) => refusals.push(refused));
  t.deepEqual(refusals, ['too-few-left']);
});

test('Membership: the leader does not raise the cluster version while a member is unresponsive, as it may return with an older release', (t) => {
  const refusals: (string | null)[] = [];
  const silent = leaderHearing(['n2']);
  silent.membership.request({ type: 'raise-version' }, (refused) => refusals.push(refused));
  t.deepEqual(refusals, ['version-not-supported']);
  t.is(silent.proposed.length, 0);
  const whole = leaderHearing(['n2', 'n3']);
  whole.membership.request({ type: 'raise-version' }, () => {});
  t.deepEqual(
    whole.proposed.map(({ version }) => version),
    [2],
  );
});

test('Membership: after a pause, the leader does not raise the version on reports from before the pause', (t) => {
  const refusals: (string | null)[] = [];
  const { membership, proposed, pause } = leaderHearing(['n2', 'n3']);
  pause(5_000);
  membership.request({ type: 'raise-version' }, (refused) => refusals.push(refused));
  t.deepEqual(refusals, ['version-not-supported']);
  // The pause does not count towards the members' timeouts, so the leader still considers them alive.
  membership.request({ type: 'member-remove', node: 'n3' }, () => {});
  t.is(proposed.length, 1);
});

test('Membership: the leader completes a change once it is committed, unless it was deposed before that', (t) => {
  const answers: (string | null)[] = [];
  const [stays, deposed] = [leaderHearing(['n2', 'n3']), leaderHearing(['n2', 'n3'])];
  for (const { membership } of [stays, deposed])
    membership.request({ type: 'member-remove', node: 'n3' }, (refused) => answers.push(refused));
  t.deepEqual(answers, []);
  stays.commit(1);
  t.deepEqual(answers, [null]);
  deposed.membership.stopServing();
  // By now another leader's entry has that index.
  deposed.commit(1);
  t.deepEqual(answers, [null]);
});

test('Membership: a repeated transfer request shares the result of the running transfer, unless it names another successor', (t) => {
  let transferring = false;
  const raft = {
    role: 'leader',
    get transferring() {
      return transferring;
    },
    get successor() {
      return transferring ? 'n2' : null;
    },
  } as unknown as Raft;
  const handOver = () => {
    if (transferring) return 'transferring';
    transferring = true;
    return null;
  };
  const policy = { handOver } as unknown as Policy;
  const clock = new ManualClock();
  const membership = new Membership({ self: 'n1', raft, policy, ...portsOn(clock) });
  const results: (string | null)[] = [];
  for (const node of ['', '', 'n2', 'n3']) {
    membership.request({ type: 'transfer-leader', node }, (refused) => results.push(refused));
  }
  t.deepEqual(results, ['change-under-way']);
  membership.stopServing();
  t.deepEqual(results, ['change-under-way', null, null, null]);
});
