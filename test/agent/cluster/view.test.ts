// How an agent builds its view of the cluster from its own server and from the other agents' reports.

import test from 'ava';
import type { FaultView, IncidentView, NodeReport, NodeView, ScenarioView } from '../../../agent/api.ts';
import { eventsBetween } from '../../../agent/cluster/events.ts';
import { type EventDetails, Timeline } from '../../../agent/cluster/timeline.ts';
import { clusterView } from '../../../agent/cluster/view.ts';
import { faultView } from '../../support/cluster-view.ts';

const IDS = ['n1', 'n2', 'n3'];

function report(id: string, change: Partial<NodeReport> = {}, node: Partial<NodeView> = {}): NodeReport {
  return {
    node: {
      id,
      address: `${id}:7700`,
      agent: `http://${id}:7710`,
      role: id === 'n1' ? 'leader' : 'follower',
      voter: true,
      term: 5,
      lastIndex: 9,
      commitIndex: 9,
      appliedIndex: 9,
      snapshotIndex: 0,
      health: 'ok',
      heardMsAgo: 100,
      ...node,
    },
    cluster: 'c',
    leader: 'n1',
    term: 5,
    locks: id === 'n1' ? [] : null,
    faults: [],
    incidents: [],
    scenario: null,
    members: IDS.map((member) => ({
      id: member,
      address: `${member}:7700`,
      role: member === 'n1' ? 'leader' : 'follower',
      voter: true,
      commitIndex: 9,
      reachable: true,
    })),
    links: IDS.filter((peer) => peer !== id).map((peer) => ({
      peer,
      roundTripMs: 1,
      sentPerSecond: 4,
      lossInward: 0,
      hears: true,
    })),
    leaseExpiries: 0,
    lateAppendsRefused: 0,
    ...change,
  };
}

const heard = (...reports: NodeReport[]) => reports.map((one) => ({ report: one, msAgo: 50 }));

test('clusterView: shows every server and link when all agents respond', (t) => {
  const view = clusterView(report('n2'), heard(report('n3'), report('n1')));
  t.like(view, { node: 'n2', leader: 'n1', term: 5, cluster: 'c' });
  t.deepEqual(
    view.nodes.map(({ id, role }) => `${id} ${role}`),
    ['n1 leader', 'n2 follower', 'n3 follower'],
  );
  t.is(view.links.length, 6);
});

test('clusterView: a fault’s remaining time shrinks by the age of its report, but not below 0', (t) => {
  const faults = [8_000, 40, -500].map((expiresInMs) => faultView({ expiresInMs }));
  const view = clusterView(report('n1'), [{ report: report('n2', { faults }), msAgo: 1_000 }]);
  t.deepEqual(
    view.faults.map(({ expiresInMs }) => expiresInMs),
    [7_000, 0, -500],
  );
});

test('clusterView: the fault of an unresponsive agent stays in the view until it expires', (t) => {
  const faults = [20_000, 9_000, -500].map((expiresInMs) => faultView({ expiresInMs }));
  const view = clusterView(report('n1'), [{ report: report('n2', { faults }), msAgo: 10_000 }]);
  t.deepEqual(
    view.faults.map(({ expiresInMs }) => expiresInMs),
    [10_000],
  );
});

test('clusterView: the leader of the newest term wins over a deposed leader that has not noticed', (t) => {
  const old = report('n1', { term: 5 });
  const now = report('n2', { term: 6, leader: 'n2' }, { role: 'leader', term: 6 });
  t.like(clusterView(old, heard(now)), { leader: 'n2', term: 6 });
  t.is(clusterView(now, heard(old)).leader, 'n2');
  const lock = { name: 'a', mode: 'exclusive', holders: [], waiters: 0, queue: [] } as const;
  const stale = report('n1', { term: 5, locks: [lock] });
  t.deepEqual(clusterView(stale, heard(now)).locks, []);
});

test('clusterView: a node without an agent is shown as the others see it', (t) => {
  const view = clusterView(report('n1'), heard(report('n2')));
  t.like(view.nodes[2], { id: 'n3', role: 'follower', agent: null, health: 'ok' });
  t.deepEqual(
    view.links.filter(({ from }) => from === 'n3'),
    [],
  );
});

test('clusterView: a follower’s agent that reaches no other agent reports other followers as unknown', (t) => {
  const members = report('n2').members.map((member) => ({
    ...member,
    commitIndex: member.id === 'n2' ? 9 : 0,
    reachable: member.id !== 'n3',
    role: member.id === 'n3' ? ('unknown' as const) : member.role,
  }));
  const { nodes } = clusterView(report('n2', { members }), []);
  t.deepEqual(
    nodes.map(({ id, role, health, commitIndex }) => `${id} ${role} ${commitIndex}: ${health}`),
    ['n1 leader 9: ok', 'n2 follower 9: ok', 'n3 unknown 9: agent unknown'],
  );
});

test('clusterView: the node of an unresponsive agent stays in the view, with the time since its last response', (t) => {
  const silent = [{ report: report('n2'), msAgo: 4_000 }];
  const { nodes } = clusterView(report('n1', { links: [] }), silent);
  t.like(nodes[1], { id: 'n2', role: 'unknown', health: 'agent not responding', heardMsAgo: 4_100 });
});

test('clusterView: a server with an unresponsive agent is not lost while another server reaches it', (t) => {
  const seen = (msAgo: number) => clusterView(report('n2'), [{ report: report('n1'), msAgo }]);
  for (const msAgo of [2_900, 4_000, 60_000]) t.is(seen(msAgo).nodes[0]?.heardMsAgo, 100);
  t.like(seen(60_000), { leader: 'n1', nodes: [{ health: 'agent not responding' }] });
});

test('clusterView: an unresponsive agent’s scenario stays for a while, or until another agent reports it', (t) => {
  const scenario = (state: 'running' | 'passed') => ({
    name: 'lab',
    state,
    text: '',
    violations: 0,
    recoveredAfterMs: null,
    operations: { ok: 1, refused: 0, unknown: 0 },
  });
  const silent = (msAgo: number) => ({ report: report('n1', { scenario: scenario('running') }), msAgo });
  t.is(clusterView(report('n2'), [silent(5_000)]).scenario?.state, 'running');
  t.is(
    clusterView(report('n2', { scenario: scenario('passed') }), [silent(5_000)]).scenario?.state,
    'passed',
  );
  t.is(clusterView(report('n2'), [silent(20_000)]).scenario, null);
});

test('clusterView: the receiver reports a link’s loss, which is 100 % if it receives nothing', (t) => {
  const links = (peer: string, lossInward: number | null, hears: boolean) => [
    { peer, roundTripMs: null, sentPerSecond: 4, lossInward, hears },
  ];
  const n1 = report('n1', { links: links('n2', null, true) });
  const loss = (n2: NodeReport) => clusterView(n1, heard(n2)).links.find(({ from }) => from === 'n1')?.loss;
  t.is(loss(report('n2', { links: links('n1', 0.25, true) })), 0.25);
  t.is(loss(report('n2', { links: links('n1', null, false) })), 1);
  t.is(loss(report('n2', { links: [] })), null);
});

function lookOf([own, ...others]: readonly NodeReport[]) {
  const reports = [own as NodeReport, ...others];
  return { view: clusterView(own as NodeReport, heard(...others)), reports };
}

function describeChanges(before: readonly NodeReport[], after: readonly NodeReport[]): string[] {
  return eventsBetween(lookOf(before), lookOf(after)).map(({ kind, text }) => `${kind}: ${text}`);
}

test('eventsBetween: reports a lost and a new leader, and an unresponsive node', (t) => {
  const calm = [report('n1'), report('n2'), report('n3')];
  t.deepEqual(describeChanges(calm, calm), []);
  const leaderless = IDS.map((id) => report(id, { leader: null }));
  t.deepEqual(describeChanges(calm, leaderless), [
    'no-leader: no leader (n1 timed out or transferred leadership)',
  ]);
  t.deepEqual(describeChanges(leaderless, calm), ['leader: n1 is leader, term 5']);
  const silent = [report('n1'), report('n2'), report('n3', {}, { heardMsAgo: 3_000 })];
  t.deepEqual(describeChanges(calm, silent), ['node-lost: n3 is down']);
  t.deepEqual(describeChanges(silent, calm), ['node-back: n3 is up']);
});

test('eventsBetween: names the late client if the server knows it, and reports each client once', (t) => {
  const incident = { lock: 'files', token: 7, client: 'backup.sh', currentToken: 8, currentClient: 'alice' };
  const after = (...numbers: number[]) =>
    IDS.map((id) =>
      report(id, {
        lateAppendsRefused: 9,
        ...(id === 'n1' && {
          incidents: numbers.map((number) => ({
            ...incident,
            number,
            type: number === 1 ? 'lease-expired' : 'write-refused',
          })) as IncidentView[],
        }),
      }),
    );
  t.deepEqual(describeChanges(after(), after(1, 2, 3)), [
    'lease-expired: the lease of backup.sh on lock "files" expired (token 7): alice holds it with token 8',
    'append-refused: a stale write by backup.sh was refused: it had token 7 of lock "files", and alice holds it with token 8 (2 times)',
  ]);
  const [, refused] = eventsBetween(lookOf(after()), lookOf(after(1, 2, 3)));
  t.deepEqual(refused?.late, { ...incident, times: 2 });
  t.deepEqual(describeChanges(after(1, 2, 3), after(1, 2, 3)), []);
  t.is(describeChanges(after(5, 6), after(1)).length, 1, 'a server that started again counts from 1');
});

test('clusterView: the commit rate comes from the leader alone, and is 0 without a leader', (t) => {
  const rates = (leader: string | null) =>
    clusterView(
      report('n2', { leader, committedPerSecond: null }),
      heard(report('n1', { leader, committedPerSecond: 41.5 })),
    ).committedPerSecond;
  t.is(rates('n1'), 41.5);
  t.is(rates('n2'), null);
  t.is(rates(null), 0);
});

test('eventsBetween: reports a leader’s fault before the next leader, and names it as the cause', (t) => {
  const calm = IDS.map((id) => report(id));
  const cut = faultView({ kind: 'kill', node: 'n1', peer: null });
  const elsewhere = faultView({ id: 'n3-a', kind: 'pause', node: 'n3', peer: null });
  const after = IDS.map((id) =>
    report(id, { leader: 'n2', term: 6, faults: id === 'n1' ? [cut] : id === 'n3' ? [elsewhere] : [] }),
  );
  t.deepEqual(describeChanges(calm, after), [
    'fault: n1 killed',
    'fault: n3 paused',
    'leader: n2 is leader, term 6 (n1 killed)',
  ]);
  const silent = { health: 'not responding', ailment: 'silent' };
  const died = IDS.map((id) => report(id, { leader: 'n2', term: 6 }, id === 'n1' ? silent : {}));
  t.deepEqual(
    describeChanges(calm, died),
    ['leader: n2 is leader, term 6 (n1: not responding)'],
    'nobody here did it',
  );
});

test('eventsBetween: explains why there is no leader, also when no fault was injected', (t) => {
  const calm = IDS.map((id) => report(id));
  const silent = { role: 'unknown', health: 'not responding' } as const;
  const without = (lost: readonly string[], fault?: FaultView) =>
    IDS.map((id) => {
      const faults = fault?.node === id ? [fault] : [];
      return report(id, { leader: null, faults }, lost.includes(id) ? silent : { health: 'no leader' });
    });
  t.deepEqual(describeChanges(calm, without(['n2', 'n3'])), [
    'no-leader: no leader (1 of 3 servers responding)',
  ]);
  t.deepEqual(describeChanges(calm, without(['n1', 'n2'])), [
    'no-leader: no leader (n1: not responding, 1 of 3 servers responding)',
  ]);
  const [alone] = without([]);
  const members = calm[0]!.members.map((member) => ({ ...member, reachable: member.id === 'n1' }));
  t.deepEqual(
    describeChanges([calm[0]!], [{ ...alone!, members }]),
    ['no-leader: no leader (n1 timed out or transferred leadership)'],
    'an agent without peers cannot know which servers respond',
  );
  const cut = faultView({ node: 'n2', peer: null });
  const words = 'n2 cut off from the others';
  t.deepEqual(describeChanges(calm, without(['n1'], cut)), [
    `fault: ${words}`,
    `no-leader: no leader (n1: not responding, ${words})`,
  ]);
});

test('eventsBetween: blames a change of leader on a recent fault, or else on a delay or a leadership transfer', (t) => {
  const calm = IDS.map((id) => report(id));
  const after = IDS.map((id) => report(id, { leader: 'n2', term: 6 }, { role: 'follower' }));
  t.deepEqual(describeChanges(calm, after), [
    'leader: n2 is leader, term 6 (n1 timed out or transferred leadership)',
  ]);
  const hurt = [report('n1', { faults: [faultView({ kind: 'pause', peer: null })] }), ...calm.slice(1)];
  t.deepEqual(describeChanges(hurt, after), [
    'healed: ended: n1 paused',
    'leader: n2 is leader, term 6 (n1 paused)',
  ]);
});

test('eventsBetween: reports a fault and its end, and a scenario and its verdict', (t) => {
  const fault = faultView({ kind: 'delay', direction: 'out', delayMs: 40, jitterMs: 5 });
  const scenario = (state: 'running' | 'passed', text: string) =>
    ({
      name: 'leader-killed',
      state,
      text,
      violations: 0,
      recoveredAfterMs: null,
      operations: { ok: 1, refused: 0, unknown: 0 },
    }) as const;
  const calm = [report('n1')];
  const hurt = [report('n1', { faults: [fault], scenario: scenario('running', 'kills n1') })];
  const over = [report('n1', { scenario: scenario('passed', 'linearizable') })];
  t.deepEqual(describeChanges(calm, hurt), [
    'fault: n1 → n2 delayed by 40 ± 5 ms',
    'scenario: leader-killed: kills n1',
  ]);
  t.deepEqual(describeChanges(hurt, over), [
    'healed: ended: n1 → n2 delayed by 40 ± 5 ms',
    'verdict: leader-killed: linearizable',
  ]);
  const more = { ...scenario('running', 'goes on'), operations: { ok: 2, refused: 0, unknown: 0 } };
  t.deepEqual(describeChanges(over, [report('n1', { scenario: more })]), []);
});

test('Timeline: a reader that reconnects gets what it missed, or everything if the agent has restarted', (t) => {
  let now = 0;
  const timeline = new Timeline(() => now);
  const news = (text: string): EventDetails => ({ kind: 'leader', node: 'n1', text });
  timeline.add([news('a'), news('b')]);
  now = 1_000;
  timeline.add([news('c')]);
  const texts = (id: number) => timeline.after(id).map(({ text, msAgo }) => `${text} ${msAgo}`);
  t.deepEqual(texts(0), ['a 1000', 'b 1000', 'c 0']);
  t.deepEqual(texts(2), ['c 0']);
  t.deepEqual(texts(3), []);
  t.deepEqual(texts(77), ['a 1000', 'b 1000', 'c 0']);
  timeline.add(Array.from({ length: 600 }, (_, at) => news(String(at))));
  t.is(timeline.after(0).length, 500);
});

test('clusterView, eventsBetween: mark a holder that the lab has paused, and report the pause and its end', (t) => {
  const holder = { session: 1, token: 12, remainingMs: 900, client: 'lab client 7' };
  const locks = ['files', 'mine'].map((name) => ({
    name,
    mode: 'exclusive' as const,
    holders: [holder],
    waiters: 0,
    queue: [],
  }));
  const scenario: ScenarioView = {
    name: 'lab',
    state: 'running',
    text: '',
    violations: 0,
    recoveredAfterMs: null,
    operations: { ok: 1, refused: 0, unknown: 0 },
    pausable: ['files'],
  };
  const paused = { lock: 'files', token: 12, client: 'lab client 7' };
  const calm = [report('n1', { locks, scenario })];
  const still = [report('n1', { locks, scenario: { ...scenario, pausable: [], paused } })];
  const marks = (reports: readonly NodeReport[]) =>
    lookOf(reports).view.locks.map(({ pausable, holders }) => [pausable, holders[0]?.paused]);
  t.deepEqual(marks(calm), [
    [true, undefined],
    [undefined, undefined],
  ]);
  t.deepEqual(marks(still), [
    [undefined, true],
    [undefined, undefined],
  ]);
  const words = 'the holder of lock "files" paused (lab client 7, token 12)';
  t.deepEqual(describeChanges(calm, still), [`fault: ${words}`]);
  t.deepEqual(describeChanges(still, calm), [`healed: ended: ${words}`]);
});
