// The sentences about servers and links at the top of the Services page.

import test from 'ava';
import type { ClusterView, LinkView } from '../../../agent/api.ts';
import { serviceRows } from '../../../service-manager/status/rows.ts';
import {
  clusterProblems,
  problemsWithRemedies,
} from '../../../web/console/pages/services/cluster-problems.ts';
import { clusterView, nodeView } from '../../support/cluster-view.ts';

/** `changes` has the links that are not healthy, by sender and receiver. */
function problems(
  changes: Readonly<Record<string, Partial<LinkView>>>,
  more: Partial<ClusterView> = {},
): string[] {
  const links = ['12', '13', '21', '23', '31', '32'].map((ends) => ({
    ...{ from: `n${ends[0]}`, to: `n${ends[1]}`, roundTripMs: 1, loss: 0, sentPerSecond: 9, reachable: true },
    ...changes[ends],
  }));
  return clusterProblems(clusterView({ links, ...more })).map(({ text }) => text.replaceAll('\u00a0', ' '));
}

test('clusterProblems: names a link once, and a single direction by its arrow', (t) => {
  t.deepEqual(problems({}), []);
  t.deepEqual(problems({ 12: { roundTripMs: 80 }, 21: { roundTripMs: 90 }, 32: { loss: 0.2 } }), [
    'Link n1 ↔ n2 is slow: a round trip takes 90 ms',
    'Link n3 → n2 loses 20 % of its packets',
  ]);
  t.deepEqual(problems({ 23: { loss: 1 }, 32: { reachable: false } }), ['Link n2 → n3 is cut']);
});

test('clusterProblems: names a node instead of its links if they are all bad', (t) => {
  t.deepEqual(problems({ 13: { roundTripMs: 80 }, 32: { roundTripMs: 90 } }), [
    'Every link of n3 is slow: a round trip takes 80 ms',
  ]);
});

test('clusterProblems: a dead node does not also count as cut links', (t) => {
  const nodes = [nodeView('n1'), nodeView('n2'), nodeView('n3', { heardMsAgo: 9_000 })];
  t.deepEqual(problems({ 13: { reachable: false }, 23: { reachable: false } }, { nodes }), [
    'Node n3 is down',
  ]);
});

test('clusterProblems: gives the remedy for a full or read-only disk, also after the server has exited', (t) => {
  const nodes = [
    nodeView('n1', { health: 'disk nearly full: appends are refused; make room' }),
    nodeView('n2', {
      health: 'disk read-only: this server cannot vote or store a write',
      isDiskReadOnly: true,
    }),
    nodeView('n3', { heardMsAgo: 9_000, isDiskReadOnly: true }),
  ];
  t.deepEqual(
    clusterProblems(clusterView({ nodes, links: [] })).map(
      ({ level, remedy }) => `${level}: ${remedy?.match(/reboot n\d|sudo du/)}`,
    ),
    ['failure: reboot n3', 'warning: sudo du', 'failure: reboot n2'],
  );
});

test('clusterProblems: names a former member and ended copies, each with its command', (t) => {
  const copy = { node: 'n1', ageMs: 3_600_000 };
  const [former, copies] = clusterProblems(
    clusterView({
      otherServers: [{ node: 'n4', address: '10.0.0.4:7700', relation: 'outdated' }],
      backups: { newest: copy, newestCopy: copy, haveCopiesEnded: true, overdue: [], failures: [] },
    }),
  );
  t.regex(`${former?.text}\n${former?.remedy}`, /^There are two clusters.* n4 .*\n +sudo systemctl stop/s);
  t.regex(`${copies?.text}\n${copies?.remedy}`, /^No node copies backups.*\n.*auto-backup enable --copy-to/);
});

test('problemsWithRemedies: puts a lost address before failed backups, and leaves a dead node to the diagram', (t) => {
  const unit = {
    kind: 'address',
    name: '10.0.0.53',
    state: 'running',
    reason: null,
    hasAddress: false,
  } as const;
  const nodes = [{ id: 'n1', address: '10.0.0.1:7700', isDown: false, units: [{ ...unit, device: 'eth0' }] }];
  const rows = serviceRows({ nodes, locks: null, recipes: null, isLeaderless: true, formatSpan: String });
  const view = clusterView({
    leader: null,
    nodes: [nodeView('n1'), nodeView('n2', { heardMsAgo: 9_000 }), nodeView('n3', { heardMsAgo: 9_000 })],
    backups: {
      newest: null,
      newestCopy: null,
      haveCopiesEnded: false,
      overdue: [],
      failures: [{ node: 'n1', step: 'local' }],
    },
  });
  const problems = problemsWithRemedies(view, rows);
  t.deepEqual(
    problems.map(({ level, text }) => `${level}: ${text}`),
    [
      'failure: Address 10.0.0.53: without a majority of the servers, no node takes the address',
      'warning: The last backup on n1 failed',
    ],
  );
  t.regex(problems[0]!.remedy!, /\n {2}sudo ip address add 10.0.0.53\/32 dev eth0\n/);
});
