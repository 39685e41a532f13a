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
  formatSpan,
  percent,
  pluralize,
  protectUnits,
} from '../../../web/console/format.ts';
import { emptyLocksMessage, serverState } from '../../../web/console/panels/server-state.ts';
import { clusterView, faultView, nodeView } from '../../support/cluster-view.ts';

/** Replaces non-breaking spaces with plain ones. */
const plain = (text: string): string => text.replaceAll('\u00a0', ' ');

test('format: picks the unit that keeps a figure short, and joins the two with a non-breaking space', (t) => {
  t.is(formatDuration(42), '42\u00a0ms');
  t.is(protectUnits('n1 → n2 delayed by 40 ± 5 ms'), 'n1 → n2 delayed by 40 ± 5\u00a0ms');
  t.deepEqual(
    [0.38, 9.99, 42.4, 999.6, 1_900, 12_300, 130_000, 7_200_000].map((ms) => plain(formatDuration(ms))),
    ['0.4 ms', '10 ms', '42 ms', '1 s', '1.9 s', '12.3 s', '2 min 10 s', '2 h'],
  );
  t.deepEqual(
    [0, 0.004, 0.2, 1].map((share) => plain(percent(share))),
    ['0 %', '< 1 %', '20 %', '100 %'],
  );
  t.deepEqual(
    [formatCount(12_345), pluralize(1, 'server'), pluralize(3, 'server')],
    ['12,345', '1 server', '3 servers'],
  );
  t.deepEqual(
    [200, 4_200, 130_000].map((ms) => plain(ago(ms))),
    ['just now', '4 s ago', '2 min ago'],
  );
  t.deepEqual([340.4, 42_900, 185_000].map(formatSpan).map(plain), ['340 ms', '42 s', '3 min 5 s']);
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
