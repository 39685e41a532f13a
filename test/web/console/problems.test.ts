// How the console words the agent's list of problems.

import test from 'ava';
import type { ClusterView } from '../../../agent/api.ts';
import { pauseAfter } from '../../../web/console/pages/pacing.ts';
import { healthOf, problemRows, sentence, summarize } from '../../../web/console/problems.ts';
import { clusterView, faultView, nodeView, problemView } from '../../support/cluster-view.ts';

function summary(changes: Partial<ClusterView>): string {
  const { tone, headline, details } = summarize(clusterView(changes));
  return `${tone}: ${headline}. ${details}`;
}

const DOWN = problemView('node-down', { node: 'n3' });
const SLOW = problemView('disk-slow', { node: 'n2' });

test('summarize: has the level of the worst problem, and names the leader unless the whole cluster fails', (t) => {
  t.is(summary({}), 'good: n1 is leader. all 3 servers are up');
  const atRisk = problemView('no-tolerance');
  t.is(summary({ problems: [DOWN, atRisk] }), `bad: n1 is leader. ${DOWN.text} · ${atRisk.text}`);
  t.is(summary({ problems: [SLOW] }), `warning: n1 is leader. ${SLOW.text}`);
  t.is(summary({ problems: [DOWN, SLOW] }), `bad: n1 is leader. ${DOWN.text} · ${SLOW.text}`);
  t.is(
    summary({ problems: [problemView('writes-stalled'), SLOW] }),
    `bad: Writes have stalled. ${SLOW.text}`,
  );
  t.is(summary({ leader: null, problems: [problemView('no-leader'), DOWN] }), `bad: No leader. ${DOWN.text}`);
  t.regex(
    summary({ problems: [DOWN, SLOW, SLOW, SLOW, SLOW], faults: [faultView()] }),
    /2 more · 1 active fault$/,
  );
});

test('summarize: finds no problem of its own, but calls no stopped server up or leader', (t) => {
  const links = [{ from: 'n1', to: 'n3', roundTripMs: 900, loss: 0.5, sentPerSecond: 20, reachable: false }];
  const nodes = [nodeView('n1'), nodeView('n2', { health: 'disk full', isDiskStalled: true })];
  t.is(summary({ links, nodes, writeStallMs: 20_000 }), 'good: n1 is leader. all 2 servers are up');
  t.regex(
    summary({ faults: [faultView({ kind: 'kill', node: 'n1', peer: null })] }),
    /No leader. 2 of 3 servers up/,
  );
});

test('problemRows: omits a problem that another explains, and those of other surfaces', (t) => {
  const explained = { ...SLOW, cause: 'node-down' } as const;
  t.deepEqual(problemRows({ problems: [DOWN, explained, problemView('fault-injected')] }), [DOWN]);
});

test('healthOf: a node is healthy only if it reports, and neither it nor the cluster has a problem', (t) => {
  const health = (changes: Partial<ClusterView>) =>
    ((view) => view.nodes.map((node) => healthOf(view, node)?.text))(clusterView(changes));
  const link = problemView('link-cut', { node: 'n1', peer: 'n2' });
  t.deepEqual(health({ problems: [DOWN, link] }), ['healthy', 'healthy', 'Node is down']);
  t.deepEqual(health({ problems: [problemView('no-leader'), DOWN] }), [
    'No leader',
    'No leader',
    'Node is down',
  ]);
  t.deepEqual(health({ nodes: [nodeView('n2', { role: 'unknown' })] }), [undefined]);
});

test('pauseAfter: backs off for repeated slow responses, but not for one', (t) => {
  t.deepEqual(
    [
      pauseAfter(500, 6_000, 20),
      pauseAfter(500, 20, 6_000),
      pauseAfter(500, 2_000, 6_000),
      pauseAfter(500, 9e4, 9e4),
    ],
    [500, 500, 8_000, 30_000],
  );
});

test('a remedy begins with a capital letter, unless it begins with a command', (t) => {
  t.is(sentence('replace the card'), 'Replace the card');
  for (const remedy of ['bramble status shows why', 'sudo bramble doctor shows how'])
    t.is(sentence(remedy), remedy);
});
