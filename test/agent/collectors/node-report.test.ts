import type { ServerResponse } from 'node:http';
import test from 'ava';
import type { NodeReport, ScenarioView } from '../../../agent/api.ts';
import { eventsBetween } from '../../../agent/cluster/events.ts';
import { clusterView } from '../../../agent/cluster/view.ts';
import { readReport } from '../../../agent/collectors/node-report.ts';
import { OtherAgents } from '../../../agent/collectors/other-agents.ts';
import { faultView, nodeView } from '../../support/cluster-view.ts';
import { serve } from '../serve.ts';

const { id, address, role, voter, commitIndex } = nodeView('n2');
const scenario: ScenarioView = {
  name: 'lab',
  state: 'running',
  text: '',
  violations: 0,
  recoveredAfterMs: null,
  operations: { ok: 1, refused: 0, unknown: 0 },
};
const HOLDER = { session: 1, token: 1, remainingMs: 1, address: '10.0.0.21:54182' };
const REPORT: NodeReport = {
  node: nodeView('n2', { isDiskStalled: true }),
  cluster: 'bramble',
  leader: 'n1',
  term: 3,
  members: [{ id, address, role, voter, commitIndex, reachable: true }],
  links: [{ peer: 'n1', roundTripMs: 1, sentPerSecond: 4, lossInward: null, hears: true }],
  locks: [{ name: 'a', mode: 'shared', holders: [HOLDER], waiters: 0, queue: [] }],
  faults: [faultView()],
  scenario,
  incidents: [],
  leaseExpiries: 0,
  lateAppendsRefused: 0,
};

/** Yields copies of `value` in which one part at a time is replaced by a value of another type. */
function* corrupted(value: unknown): Generator<unknown> {
  for (const other of [undefined, null, 7, 'x', true, [], {}, [null], [{}]]) yield other;
  if (typeof value !== 'object' || value === null) return;
  for (const [name, inner] of Object.entries(value)) {
    for (const other of corrupted(inner)) {
      yield Array.isArray(value) ? [other] : { ...value, [name]: other };
    }
  }
}

test('readReport: every malformed report is either refused or safe to build a view from', async (t) => {
  t.deepEqual(await readReport(Response.json(REPORT)), REPORT);
  let refused = 0;
  for (const body of corrupted(REPORT)) {
    const answer = new Response(JSON.stringify(body) ?? 'null');
    const report = await readReport(answer).catch(() => null);
    if (report === null) refused += 1;
    else {
      const look = { view: clusterView(REPORT, [{ report, msAgo: 0 }]), reports: [REPORT, report] };
      const before = { view: clusterView(REPORT, []), reports: [REPORT] };
      t.notThrows(() => [...eventsBetween(before, look), ...eventsBetween(look, before)]);
    }
  }
  t.true(refused > 300, `${refused}`);
});

test('readReport: drops unknown fields, however deeply they are nested', async (t) => {
  const deep = `${'['.repeat(400_000)}${']'.repeat(400_000)}`;
  const body = JSON.stringify({ ...REPORT, node: { ...REPORT.node, deep: 0 } }).replace(
    '"deep":0',
    `"deep":${deep}`,
  );
  t.deepEqual(await readReport(new Response(body)), REPORT);
});

test('readReport: validates a split, and stops at the first invalid item of a list', async (t) => {
  const read = (faults: readonly unknown[]) => readReport(Response.json({ ...REPORT, faults }));
  const split = { id: 'split-8k2vq', sides: [['n1'], ['n2']] } as const;
  t.deepEqual((await read([{ ...faultView(), split }])).faults, [{ ...faultView(), split }]);
  await t.throwsAsync(read([{ ...faultView(), split: { ...split, sides: [] } }]));
  const error = await read(Array(100_000).fill({})).catch((cause) => cause);
  t.true(error.issues.length < 20);
});

test('readReport: refuses an endless response', async (t) => {
  let sent = 0;
  const body = new ReadableStream({
    pull(controller) {
      sent += 1;
      controller.enqueue(new Uint8Array(100_000).fill(0x20));
    },
  });
  await t.throwsAsync(readReport(new Response(body)), { message: 'too large' });
  t.true(sent < 20);
});

test('OtherAgents: a late response does not replace the response to a later request', async (t) => {
  const waiting: ServerResponse[] = [];
  let bothAsked = (): void => {};
  const asked = new Promise<void>((resolve) => {
    bothAsked = resolve;
  });
  const agent = await serve(t, (_, response) => {
    if (waiting.push(response) === 2) bothAsked();
  });
  const others = new OtherAgents('n1', [agent]);
  const polls = [others.poll(true), others.poll(false)];
  await asked;
  // The poll for watchers was sent first, whichever request arrived first.
  const [early, late] = waiting.sort(
    (a, b) => Number(b.req.url !== '/api/node') - Number(a.req.url !== '/api/node'),
  );
  late?.end(JSON.stringify({ ...REPORT, term: 4 }));
  await polls[1];
  early?.end(JSON.stringify(REPORT));
  await polls[0];
  t.deepEqual(
    others.latestReports.map(({ report }) => report.term),
    [4],
  );
});
