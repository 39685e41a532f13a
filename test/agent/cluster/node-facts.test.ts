// What an agent knows of the other nodes: from their reports, from their silence, and from their clocks.

import test from 'ava';
import type { NodeReport } from '../../../agent/api.ts';
import { Clocks } from '../../../agent/cluster/clocks.ts';
import { nodeFacts } from '../../../agent/cluster/node-facts.ts';
import { Verdicts } from '../../../agent/metrics/verdicts.ts';
import type { ServerFacts } from '../../../problems/facts.ts';
import { findProblems, shownIn } from '../../../problems/find.ts';
import { nodeView } from '../../support/cluster-view.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const IDS = ['n1', 'n2', 'n3'];

const report = (id: string, server: Partial<ServerFacts> | null = {}, msAgo = 0) => {
  const links = IDS.flatMap((peer) => (peer === id ? [] : { peer, silentMs: 0 }));
  const facts = {
    agent: {},
    ...(server && { server: { leader: 'n1', term: 1, upMs: 0, links, ...server } }),
  };
  const fields = { node: nodeView(id), facts };
  return { report: fields as unknown as NodeReport, msAgo };
};

function codes(silentAgents: number, ...reports: ReturnType<typeof report>[]): string[] {
  const nodes = nodeFacts(
    IDS.map((id) => nodeView(id)),
    reports,
    silentAgents,
  );
  return shownIn('console', findProblems({ cluster: 'c', leader: 'n1', nodes })).map(
    ({ code, where }) => `${code} ${where}`,
  );
}

test('nodeFacts: an agent is down only if it is listed in --agents, and a server if its agent has no facts of it', (t) => {
  const [n1, n2] = [report('n1'), report('n2')];
  t.deepEqual(codes(0, n1, n2, report('n3')), []);
  t.deepEqual(codes(0, n1), []);
  t.deepEqual(codes(1, n1), [], 'either node may have that agent');
  t.deepEqual(codes(1, n1, n2), ['agent-down n3']);
  t.deepEqual(codes(1, n1, n2, report('n3', {}, 4_000)), ['agent-down n3']);
  t.deepEqual(codes(0, n1, n2, report('n3', null)), ['node-down n3']);
  t.deepEqual(codes(0, n1, n2, report('n3', { diskStalledMs: 20_000 })), ['disk-stalled n3']);
});

test('Clocks: blames the clock that is apart from most, also if it is this node’s, and corrects only that', (t) => {
  const clocks = new Clocks();
  const observe = (nowMs: number, ...offsetsMs: number[]) => {
    clocks.observe(new Map(offsetsMs.map((offset, at) => [`n${at + 1}`, offset])), nowMs);
    return [clocks.errorMs('n1'), ...IDS.map((id) => clocks.factsOf(id, nowMs)?.forMs)];
  };
  t.deepEqual(observe(0, 0, 59_000, 0), [0, undefined, undefined, undefined]);
  t.deepEqual(observe(1_000, 0, 90_000, 90_000), [-90_000, 0, undefined, undefined]);
  t.deepEqual(observe(9_000, 0, 90_000, 90_000), [-90_000, 8_000, undefined, undefined]);
  t.deepEqual(observe(10_000, 0, 90_000), [0, 9_000, 0, undefined]);
  t.deepEqual(observe(11_000, 0, 0, 0), [0, undefined, undefined, undefined]);
});

test('Verdicts: a service outlasts its verdict as a fact while there is no leader', async (t) => {
  const clock = new ManualClock(0);
  const lock = { name: 'vip-10.0.0.53', holder: { client: 'n1', token: 1 }, waiters: [{}] };
  let locks: (typeof lock)[] | null = [lock];
  const verdicts = new Verdicts(clock, { services: async () => ({ nodes: [], locks }) });
  t.is((await verdicts.collect(null, true))[0]?.state, 'ok');
  locks = null;
  clock.advance(20_000);
  t.deepEqual(await verdicts.collect(null, true), []);
  t.deepEqual(verdicts.facts(false).services, []);
  const problems = findProblems({ cluster: 'c', leader: null, nodes: [], ...verdicts.facts(true) });
  t.deepEqual(
    problems.map(({ code }) => code),
    ['no-leader', 'address-unheld'],
  );
});
