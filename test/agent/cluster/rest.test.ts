// How often agents poll each other, and that a resting agent misses nothing. The test drives each poll.

import test, { type ExecutionContext } from 'ava';
import type { FaultView } from '../../../agent/api.ts';
import { clusterView } from '../../../agent/cluster/view.ts';
import { Watch } from '../../../agent/cluster/watch.ts';
import type { LocalServer } from '../../../agent/collectors/local-server.ts';
import { OtherAgents } from '../../../agent/collectors/other-agents.ts';
import { MetricsWindow } from '../../../agent/collectors/status-metrics.ts';
import type { HttpResponse, Request } from '../../../agent/http/server.ts';
import { type RoutesOptions, routes } from '../../../agent/routes/routes.ts';
import { faultView } from '../../support/cluster-view.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { eventually } from '../../support/processes.ts';
import { serve } from '../serve.ts';

const members = ['n1', 'n2'].map((id) => ({
  id,
  address: id,
  role: 'follower',
  voter: true,
  commitIndex: 1,
  reachable: true,
}));

class Agent {
  watch!: Watch;
  faults: FaultView[] = [];
  peerSilentMs = 0;
  isDead = false;
  /** The targets of the other agent's polls. */
  readonly polled: string[] = [];

  start(node: string, clock: ManualClock, agents: string[]): void {
    const status = { node, cluster: 'c', leader: 'n1', term: 1, health: 'ok', members };
    const recent = new MetricsWindow(5_000);
    const poll = async (): Promise<void> => {
      const metrics = members.map(({ id }) => ({ name: `peer_silent_ms.${id}`, value: this.peerSilentMs }));
      recent.add({ metrics, uptimeMs: clock.now() }, clock.now());
    };
    const server = { status, recent, poll, isResponsive: true, heardMsAgo: 0, locks: null, incidents: [] };
    this.watch = new Watch({
      node,
      clock,
      url: () => null,
      faults: async () => this.faults,
      server: server as unknown as LocalServer,
      otherAgents: new OtherAgents(node, agents, { clock, timeoutMs: 600_000 }),
    });
  }

  async read(target: string): Promise<string> {
    const { pathname: path, searchParams: query } = new URL(target, 'http://agent');
    const request = { method: 'GET', host: null, target, path, query } as Request;
    const options = { watch: this.watch, facts: { withProblems: (view) => view } } as RoutesOptions;
    return ((await routes(options)(request)) as HttpResponse).body as string;
  }
}

async function steadyPair(t: ExecutionContext, { isMutual = true } = {}) {
  const clock = new ManualClock(0);
  const [n1, n2] = [new Agent(), new Agent()];
  const listen = (agent: Agent) =>
    serve(t, async ({ url = '' }, response) => {
      agent.polled.push(url);
      response.end(agent.isDead ? '' : await agent.read(url));
    });
  n1.start('n1', clock, [await listen(n2)]);
  n2.start('n2', clock, isMutual ? [await listen(n1)] : []);
  /** Returns the polls that n1 sent meanwhile. */
  const pass = async (seconds: number): Promise<string[]> => {
    n2.polled.length = 0;
    for (let second = 0; second < seconds; second++) {
      clock.skip(1_000);
      for (const { watch, isDead } of [n1, n2]) if (!isDead) await watch.poll();
    }
    return n2.polled;
  };
  await pass(30);
  const add = n1.watch.timeline.add.bind(n1.watch.timeline);
  const events: string[] = [];
  n1.watch.timeline.add = (details) => {
    events.push(...details.map(({ kind }) => kind));
    return add(details);
  };
  return { n1, n2, pass, events, clock };
}

test('steady agents poll each other every fourth second, and no report becomes stale', async (t) => {
  const { pass, events } = await steadyPair(t);
  t.is((await pass(20)).length, 5);
  t.deepEqual(events, []);
});

test('an agent does not rest if another would not notify it', async (t) => {
  const { pass } = await steadyPair(t, { isMutual: false });
  t.is((await pass(8)).length, 8);
});

test('a fault between two polls of a resting agent is in its timeline', async (t) => {
  const { n2, pass, events } = await steadyPair(t);
  n2.faults = [faultView({ node: 'n2' })];
  await n2.watch.poll();
  await eventually(() => events.length > 0, 'n1 has the fault');
  n2.faults = [];
  await pass(2);
  t.deepEqual(events, ['fault', 'healed']);
});

test('a resting agent reports a dead node at its third poll, whenever the node dies', async (t) => {
  for (const phase of [0, 1, 2, 3]) {
    const { n1, n2, pass, events } = await steadyPair(t);
    await pass(phase);
    n2.isDead = true;
    for (const expected of [[], [], ['node-lost']]) {
      n1.peerSilentMs += 1_000;
      await pass(1);
      t.deepEqual(events, expected);
    }
  }
});

test('a reader of a resting agent gets new reports', async (t) => {
  const { n1, n2 } = await steadyPair(t);
  const before = n2.polled.length;
  await n1.read('/api/status');
  t.is(n2.polled.length, before + 1);
});

test('agents rest again after the last console has disconnected', async (t) => {
  const { n1, pass } = await steadyPair(t);
  const disconnect = n1.watch.listen({ view() {}, event() {} });
  t.deepEqual(await pass(1), ['/api/node?live=1']);
  disconnect();
  t.deepEqual(await pass(4), ['/api/node']);
});

test('the wait for an agent that hangs counts towards the interval of polls', async (t) => {
  const { n1, n2, clock } = await steadyPair(t);
  n2.watch.stop();
  const polling = n1.watch.poll();
  clock.skip(1_000);
  await polling;
  let polls = 0;
  n1.watch.poll = async () => void polls++;
  clock.advance(300);
  t.is(polls, 1);
});

test('a healthy node is not down because both agents have waited for a third', async (t) => {
  const { n1, n2 } = await steadyPair(t);
  const heardMsAgo = (ailment: string | undefined) => {
    const report = n2.watch.report();
    const node = { ...report.node, ailment, heardMsAgo: 1_900 };
    return clusterView(n1.watch.report(), [{ report: { ...report, node }, msAgo: 1_000 }]).nodes[1]
      ?.heardMsAgo;
  };
  t.deepEqual([undefined, 'silent'].map(heardMsAgo), [0, 2_900]);
});
