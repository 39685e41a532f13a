// What an agent remembers of the reports that it gets.

import test from 'ava';
import type { FaultView, NodeView, ScenarioView } from '../../../agent/api.ts';
import { Watch } from '../../../agent/cluster/watch.ts';
import type { LocalServer } from '../../../agent/collectors/local-server.ts';
import type { OtherAgents } from '../../../agent/collectors/other-agents.ts';
import { MetricsWindow } from '../../../agent/collectors/status-metrics.ts';
import { faultView, nodeView } from '../../support/cluster-view.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const UNRESPONSIVE = {
  isResponsive: false,
  status: null,
  heardMsAgo: null,
  locks: null,
  incidents: [],
  address: 'n1:7700',
};

test('Watch: a fault’s remaining time runs down even while an unresponsive server delays the next poll', async (t) => {
  const clock = new ManualClock(0);
  const never = new Promise<void>(() => {});
  const watch = new Watch({
    node: 'n1',
    clock,
    url: () => null,
    faults: async () => [faultView({ expiresInMs: 9_000 })],
    server: { ...UNRESPONSIVE, recent: new MetricsWindow(1), poll: () => never } as unknown as LocalServer,
    otherAgents: {
      latestReports: [],
      ownUrl: null,
      poll: () => never,
      pollResponsive: async () => {},
    } as unknown as OtherAgents,
  });
  await watch.faultsChanged();
  clock.advance(2_000);
  t.is(watch.view().faults[0]?.expiresInMs, 7_000);
});

test('Watch: a poll finishes even while the agent’s own server does not respond', async (t) => {
  const watch = new Watch({
    node: 'n1',
    clock: new ManualClock(0),
    url: () => null,
    faults: async () => [],
    server: {
      ...UNRESPONSIVE,
      status: { members: [] },
      recent: new MetricsWindow(1),
      poll: () => new Promise<void>(() => {}),
    } as unknown as LocalServer,
    otherAgents: { latestReports: [], ownUrl: null, poll: async () => {} } as unknown as OtherAgents,
  });
  await watch.poll();
  t.pass();
});

const scenario = (state: ScenarioView['state']): ScenarioView => ({
  name: 'leader-killed',
  state,
  text: 'kills n1',
  violations: 0,
  recoveredAfterMs: null,
  operations: { ok: 1, refused: 0, unknown: 0 },
});

test('Watch: soon forgets a running scenario that no longer reports, but keeps a verdict', (t) => {
  const clock = new ManualClock(0);
  const watch = new Watch({
    node: 'n1',
    clock,
    url: () => null,
    faults: async () => [],
    server: { ...UNRESPONSIVE, recent: new MetricsWindow(1) } as unknown as LocalServer,
    otherAgents: { latestReports: [], ownUrl: null } as unknown as OtherAgents,
  });
  watch.setScenario(scenario('running'));
  clock.advance(10_000);
  t.is(watch.scenario?.state, 'running', 'a busy machine may delay its report');
  clock.advance(10_000);
  t.is(watch.scenario, null);
  watch.setScenario(scenario('passed'));
  clock.advance(60_000);
  t.is(watch.scenario?.state, 'passed');
});

test('Watch: forgets the report of a run that has since reported to another agent', (t) => {
  const clock = new ManualClock(0);
  const latestReports: object[] = [];
  const watch = new Watch({
    node: 'n1',
    clock,
    url: () => null,
    faults: async () => [],
    server: { ...UNRESPONSIVE, recent: new MetricsWindow(1) } as unknown as LocalServer,
    otherAgents: { latestReports, ownUrl: null } as unknown as OtherAgents,
  });
  watch.setScenario(scenario('passed'));
  clock.advance(5_000);
  t.is(watch.report().scenarioMsAgo, 5_000);
  const isKeptBeside = (name: string, scenarioMsAgo: number, msAgo: number): boolean => {
    latestReports[0] = { report: { scenario: { ...scenario('passed'), name }, scenarioMsAgo }, msAgo };
    return watch.scenario !== null;
  };
  t.true(isKeptBeside('lab', 0, 0), 'another run');
  t.true(isKeptBeside('leader-killed', 6_000, 0), 'an earlier report');
  t.true(isKeptBeside('leader-killed', 0, 6_000), 'the report of an agent that has stopped');
  t.false(isKeptBeside('leader-killed', 500, 500));
});

/** Starts two observations of the faults, which end when the test answers them. */
function overlappingChanges() {
  const answers: ((faults: readonly FaultView[]) => void)[] = [];
  const watch = new Watch({
    node: 'n1',
    clock: new ManualClock(0),
    url: () => null,
    faults: () => new Promise((resolve) => void answers.push(resolve)),
    server: {
      ...UNRESPONSIVE,
      recent: new MetricsWindow(1),
      poll: () => new Promise<void>(() => {}),
    } as unknown as LocalServer,
    otherAgents: {
      latestReports: [],
      ownUrl: null,
      poll: async () => {},
      pollResponsive: async () => {},
    } as unknown as OtherAgents,
  });
  return { watch, answers, changes: [watch.faultsChanged(), watch.faultsChanged()] };
}

test('Watch: a change of faults shows at once, although a later observation is in flight', async (t) => {
  const { watch, answers, changes } = overlappingChanges();
  answers[0]?.([faultView()]);
  await changes[0];
  t.deepEqual(watch.view().faults, [faultView()]);
});

test('Watch: an older list of faults that arrives late does not replace a newer one', async (t) => {
  const { watch, answers, changes } = overlappingChanges();
  answers[1]?.([]);
  await changes[1];
  answers[0]?.([faultView()]);
  await changes[0];
  t.deepEqual(watch.view().faults, []);
});

test('Watch: reports stalled writes after 15 s, from the indexes of the leader or else of a follower', (t) => {
  for (const witness of ['n1', 'n2']) {
    const clock = new ManualClock(0);
    const report = { node: nodeView(witness), leader: 'n1', term: 3, members: [], links: [], faults: [] };
    const watch = new Watch({
      node: 'n3',
      clock,
      url: () => null,
      faults: async () => [],
      server: { ...UNRESPONSIVE, recent: new MetricsWindow(1) } as unknown as LocalServer,
      otherAgents: { latestReports: [{ report, msAgo: 0 }], ownUrl: null } as unknown as OtherAgents,
    });
    const stallAfter = (ms: number, indexes: Partial<NodeView>): number | undefined => {
      clock.advance(ms);
      report.node = nodeView(witness, indexes);
      return watch.view().writeStallMs;
    };
    const stalls = [0, 14_000, 1_000].map((ms) => stallAfter(ms, { lastIndex: 101 }));
    t.deepEqual(stalls, [undefined, undefined, 15_000]);
    t.is(stallAfter(1_000, { lastIndex: 102, commitIndex: 101 }), undefined);
  }
});
