// The page's wording for figures, faults and the state of the cluster.

import test from 'ava';
import type { FaultKind } from '../../../agent/api.ts';
import { describeFault } from '../../../agent/faults/describe.ts';
import { conflict } from '../../../agent/faults/plan/combine.ts';
import { ROLES } from '../../../dashboards/labels.ts';
import { describeTarget } from '../../../web/console/diagram/details.ts';
import {
  affectsLink,
  injectLabel,
  LINK_FAULTS,
  replaceFaultIds,
  SERVER_FAULTS,
  sortBySeverity,
} from '../../../web/console/faults/fault-kinds.ts';
import {
  ago,
  countdown,
  formatCount,
  formatDuration,
  percent,
  pluralize,
  protectUnits,
} from '../../../web/console/format.ts';
import { emptyLocksMessage, serverState, summarize } from '../../../web/console/panels/summary.ts';
import { clusterView, faultView, nodeView } from '../../support/cluster-view.ts';

/** Replaces non-breaking spaces with plain ones. */
const plain = (text: string): string => text.replaceAll('\u00a0', ' ');

test('format: picks the unit that keeps a figure short, and joins the two with a non-breaking space', (t) => {
  t.is(formatDuration(42), '42\u00a0ms');
  t.is(protectUnits('n1 → n2 delayed by 40 ± 5 ms'), 'n1 → n2 delayed by 40 ± 5\u00a0ms');
  t.deepEqual(
    [0.38, 9.99, 42.4, 999.6, 1_900, 12_300, 130_000, 7_200_000].map((ms) => plain(formatDuration(ms))),
    ['0.4 ms', '10 ms', '42 ms', '1.0 s', '1.9 s', '12 s', '2 min', '2 h'],
  );
  t.deepEqual(
    [0, 0.004, 0.2, 1].map((share) => plain(percent(share))),
    ['0 %', '< 1 %', '20 %', '100 %'],
  );
  t.deepEqual(
    [formatCount(12_345), pluralize(1, 'server'), pluralize(3, 'server')],
    ['12,345', '1 server', '3 servers'],
  );
  t.deepEqual([ago(200), plain(ago(4_000))], ['just now', '4 s ago']);
});

test('countdown: shows 0 only when the time is over', (t) => {
  t.deepEqual(
    [61_000, 1, 0, -500, 125_000].map((ms) => plain(countdown(ms))),
    ['61 s', '1 s', '0 s', '0 s', '2:05 min'],
  );
});

test('describeFault, injectLabel: every kind of fault has a distinct label', (t) => {
  const faults = [
    ...LINK_FAULTS.map(({ kind, amount }) =>
      faultView({ kind, ...(amount && { [amount.field]: amount.preset }) }),
    ),
    ...SERVER_FAULTS.map(({ kind, amount }) =>
      faultView({ kind, peer: null, ...(amount && { [amount.field]: amount.preset }) }),
    ),
  ];
  t.is(new Set(faults.map(describeFault)).size, faults.length);
  t.is(new Set(faults.map(injectLabel)).size, faults.length);
  t.is(injectLabel(faultView({ direction: 'out' })), 'Cut n1 → n2');
  t.is(injectLabel(faultView({ peer: null })), 'Cut n1 off');
  t.is(injectLabel(faultView({ peer: null, direction: 'in' })), 'Cut all → n1');
  t.is(plain(injectLabel(faultView({ kind: 'loss', percent: 20, direction: 'in' }))), 'Drop 20 % on n2 → n1');
});

test('affectsLink: a fault’s direction is relative to its node, and a fault without a peer affects all its links', (t) => {
  const ways = (fault: Parameters<typeof faultView>[0]): string[] =>
    ['n1 n2', 'n2 n1', 'n1 n3', 'n2 n3'].filter((way) => {
      const [from, to] = way.split(' ') as [string, string];
      return affectsLink(faultView(fault), from, to);
    });
  t.deepEqual(ways({ direction: 'both' }), ['n1 n2', 'n2 n1']);
  t.deepEqual(ways({ direction: 'out' }), ['n1 n2']);
  t.deepEqual(ways({ direction: 'in' }), ['n2 n1']);
  t.deepEqual(ways({ direction: 'out', peer: null }), ['n1 n2', 'n1 n3']);
  t.deepEqual(ways({ kind: 'pause' }), []);
});

test('summarize: names the leader, or says why there is none', (t) => {
  const told = (...changes: Parameters<typeof clusterView>): string => {
    const { tone, headline, details } = summarize(clusterView(...changes));
    return plain(`${tone}: ${headline}. ${details}`);
  };
  t.is(told(), 'good: n1 is leader. all 3 servers are up · term 3 · 100 entries committed');
  const silent = nodeView('n3', { heardMsAgo: 12_000 });
  t.is(
    told({ nodes: [nodeView('n1'), nodeView('n2'), silent] }),
    'warning: n1 is leader. n3 is down · one more failure stops the cluster · term 3 · 100 entries committed',
  );
  const stalled = (id: string) => nodeView(id, { health: 'disk stalled for 16000 ms', isDiskStalled: true });
  t.regex(told({ nodes: [nodeView('n1'), nodeView('n2'), stalled('n3')] }), /one more failure stops/);
  t.regex(
    told({ writeStallMs: 16_000, nodes: [nodeView('n1'), stalled('n2'), stalled('n3')] }),
    /^bad: Writes have stalled. n1 is leader, but has committed nothing for 16 s · n2: disk stalled/,
  );
  t.is(told({ leader: null }), 'bad: No leader. An election is in progress');
  t.is(
    told({ leader: null, nodes: [nodeView('n1'), { ...silent, id: 'n2' }, silent] }),
    'bad: No quorum. 1 of 3 servers is up; a quorum needs 2',
  );
  const cutOff = (node: string) => faultView({ id: node, node, peer: null });
  t.is(
    told({ leader: null, faults: [cutOff('n2'), cutOff('n3')] }),
    'bad: No quorum. No 2 of 3 servers can reach each other; a quorum needs 2',
    'although all of them are up',
  );
  t.regex(told({ leader: null, faults: [cutOff('n2')] }), /^bad: No leader/);
  const unknown = { agent: null, role: 'unknown', heardMsAgo: null } as const;
  t.is(
    told({ leader: null, nodes: [nodeView('n1'), nodeView('n2', unknown), nodeView('n3', unknown)] }),
    'bad: No leader. An election is in progress, or too few servers are up',
    'one agent alone cannot tell',
  );
  const stranger = nodeView('n1', { voter: false, role: 'unknown', heardMsAgo: null });
  t.regex(told({ leader: null, nodes: [stranger] }), /^bad: No server is up/);
  t.regex(told({ faults: [faultView({ kind: 'pause', node: 'n2', peer: null })] }), /n2 is paused/);
  const killed = faultView({ kind: 'kill', node: 'n1', peer: null });
  t.regex(told({ faults: [killed] }), /^bad: No leader/, 'though the others have not noticed yet');
  const others = [nodeView('n2'), nodeView('n3')];
  t.regex(told({ nodes: [nodeView('n1', { role: 'follower' }), ...others] }), /^bad: No leader/);
  const full = nodeView('n1', { health: 'disk full: nothing can be written; make room' });
  t.regex(
    told({ nodes: [full, ...others], faults: [faultView({ kind: 'full-disk', node: 'n1', peer: null })] }),
    /n1: disk full ·/,
  );
  t.regex(told({ faults: [faultView()] }), /all 3 servers are up · 1 active fault · term 3/);
});

test('summarize: warns if a missing voter leaves a bare majority', (t) => {
  const isAtRisk = (count: number, ...changes: Parameters<typeof nodeView>[1][]): boolean => {
    const nodes = Array.from({ length: count }, (_, at) => nodeView(`n${at + 1}`, changes[count - 1 - at]));
    return summarize(clusterView({ nodes })).details.includes('one more failure stops the cluster');
  };
  const down = { heardMsAgo: 12_000 };
  t.true(isAtRisk(3, down));
  t.true(isAtRisk(3, { health: 'no leader' }));
  t.true(isAtRisk(5, down, down));
  t.false(isAtRisk(5, down));
  t.false(isAtRisk(4, { ...down, voter: false }));
  t.false(isAtRisk(1));
});

test('summarize: reports a partitioned server that cannot reach the leader', (t) => {
  const nodes = [nodeView('n1'), nodeView('n2', { role: 'candidate', health: 'no leader' }), nodeView('n3')];
  const { headline, details } = summarize(clusterView({ nodes }));
  t.is(headline, 'n1 is leader');
  t.regex(details, /^n2: cannot reach a leader · /);
});

test('describeTarget: describes each direction of a link in its own sentence', (t) => {
  const link = { from: 'n1', to: 'n2', roundTripMs: 0.4, loss: 0.2, sentPerSecond: 60, reachable: true };
  const back = { ...link, from: 'n2', to: 'n1', roundTripMs: null, loss: 0, sentPerSecond: 0 };
  t.is(
    plain(describeTarget(clusterView({ links: [link, back] }), { type: 'link', from: 'n1', to: 'n2' })),
    'n1 → n2: 60 datagrams/s, 20 % loss, round trip 0.4 ms. n2 → n1: idle.',
  );
});

test('sortBySeverity: puts a cut or a pause before milder faults, even if those came first', (t) => {
  const kinds = (...all: readonly FaultKind[]) =>
    sortBySeverity(all.map((kind) => faultView({ kind }))).map(({ kind }) => kind);
  t.deepEqual(kinds('duplicate', 'reorder', 'partition'), ['partition', 'duplicate', 'reorder']);
  t.deepEqual(kinds('slow-disk', 'pause'), ['pause', 'slow-disk']);
});

test('replaceFaultIds: an error describes the conflicting fault instead of giving its id', (t) => {
  const cut = faultView({ id: 'n1-8k2vq' });
  const refusal = conflict(faultView({ peer: null }), [cut]) ?? '';
  t.true(refusal.includes(cut.id));
  t.is(
    replaceFaultIds(refusal, [faultView({ id: 'n2-00000', node: 'n2', peer: null }), cut]),
    refusal.replace(cut.id, describeFault(cut)),
  );
});

test('emptyLocksMessage: says that no lock is held only if the leader says so', (t) => {
  t.is(emptyLocksMessage(clusterView()), 'No lock is held.');
  t.regex(emptyLocksMessage(clusterView({ leader: null })), /^There is no leader/);
  const killed = { nodes: [nodeView('n1', { role: 'unknown' })], faults: [faultView({ kind: 'kill' })] };
  t.regex(emptyLocksMessage(clusterView(killed)), /^There is no leader/, 'as the headline says');
  for (const changes of [{ agent: null }, { role: 'unknown' }] as const) {
    t.regex(emptyLocksMessage(clusterView({ nodes: [nodeView('n1', changes)] })), /^Only the agent of n1/);
  }
});

test('summarize: a follower that the leader does not hear is unreachable, although it reports no problem', (t) => {
  const links = [{ from: 'n1', to: 'n3', roundTripMs: null, loss: 0, sentPerSecond: 20, reachable: false }];
  const { tone, details } = summarize(clusterView({ links }));
  t.is(tone, 'warning');
  t.regex(details, /^n3: unreachable · /);
});

test('serverState: the console and the dashboards have the same words for a server’s states', (t) => {
  const node = nodeView('n2');
  const roles = ['leader', 'follower', 'candidate', 'learner', 'unknown'] as const;
  const states: string[] = [
    ...roles.map((role) => serverState(clusterView(), { ...node, role })),
    serverState(clusterView(), { ...node, heardMsAgo: null }),
    serverState(clusterView({ faults: [faultView({ kind: 'pause', node: 'n2' })] }), node),
  ];
  t.deepEqual(
    states.sort(),
    Object.values(ROLES)
      .map(([word]) => word)
      .sort(),
  );
});
