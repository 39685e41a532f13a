// The lab's history check: when it runs, what it reports, and how it handles operations in flight.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import test from 'ava';
import { HistoryReader, judge } from '#sim/index.ts';
import type { NodeView } from '../../../agent/api.ts';
import { History } from '../../../lab/clients/history.ts';
import { Audit, type CheckResult, checkSoFar } from '../../../lab/interactive/audit.ts';
import { clusterView, faultView } from '../../support/cluster-view.ts';
import { temporaryFolder } from '../../support/processes.ts';

const CALM = clusterView();
const HURT = clusterView({ faults: [faultView()] });

function audited(...results: readonly CheckResult['verdict'][]): { audit: Audit; verdicts: string[] } {
  const left = [...results];
  const verdicts: string[] = [];
  const next = async (): Promise<CheckResult> => ({ verdict: left.shift()!, operations: 7, why: ['Why.'] });
  return { verdicts, audit: new Audit(next, ({ verdict }) => void verdicts.push(verdict)) };
}

test('Audit: checks once, shortly after the last fault ends, and never before the first fault', async (t) => {
  const { audit, verdicts } = audited('linearizable');
  audit.observe(CALM, false, 60_000);
  await audit.checkIfDue();
  t.deepEqual(verdicts, []);
  audit.observe(HURT, false, 61_000);
  t.like(audit.report('clients'), { state: 'running' });
  await audit.checkIfDue();
  t.deepEqual(verdicts, [], 'the end of the fault has not been observed');
  audit.observe(clusterView({ leader: null }), false, 62_000);
  audit.observe(CALM, false, 63_000);
  await audit.checkIfDue();
  t.deepEqual(verdicts, [], 'there was no leader a moment ago');
  audit.observe(CALM, false, 65_000);
  await audit.checkIfDue();
  await audit.checkIfDue();
  t.deepEqual(verdicts, ['linearizable']);
  t.like(audit.report('clients'), { state: 'passed', violations: 0 });
  audit.observe(HURT, false, 66_000);
  t.like(audit.report('clients'), { state: 'running' }, 'the new fault has no verdict yet');
});

test('Audit: also checks once after a server was killed by hand', async (t) => {
  const { audit, verdicts } = audited('linearizable', 'linearizable');
  const [n1, n2, n3] = CALM.nodes as [NodeView, NodeView, NodeView];
  const nodes = [n1, n2, { ...n3, role: 'unknown' } as const];
  audit.observe(clusterView({ leader: null, nodes }), false, 0);
  audit.observe(clusterView({ nodes }), false, 500);
  audit.observe(CALM, false, 1_000);
  audit.observe(CALM, false, 10_000);
  await audit.checkIfDue();
  t.deepEqual(verdicts, [], 'startup does not count as a fault');
  for (const atMs of [11_000, 12_000, 13_000, 14_000]) {
    audit.observe(clusterView({ nodes }), false, atMs);
    await audit.checkIfDue();
  }
  t.deepEqual(verdicts, ['linearizable'], 'it need not come back');
  audit.observe(clusterView({ nodes, leader: 'n2' }), false, 20_000);
  audit.observe(clusterView({ nodes, leader: 'n2' }), false, 22_000);
  await audit.checkIfDue();
  t.is(verdicts.length, 2);
});

test('Audit: reports a violation only if a second check finds it too, and then stays failed', async (t) => {
  const doubt = audited('not-linearizable', 'linearizable');
  const harm = audited('not-linearizable', 'not-linearizable');
  for (const { audit } of [doubt, harm]) {
    audit.observe(HURT, false, 0);
    audit.observe(CALM, false, 2_000);
    await audit.checkIfDue();
    audit.observe(HURT, false, 3_000);
  }
  t.deepEqual([doubt.verdicts, harm.verdicts], [['linearizable'], ['not-linearizable']]);
  t.like(harm.audit.report('clients'), { state: 'failed', violations: 1 });
});

test('Audit: waits while there is no leader and while a scenario runs', async (t) => {
  const leaderless = clusterView({ leader: null });
  for (const [view, isElsewhere] of [[leaderless, false] as const, [CALM, true] as const]) {
    const { audit, verdicts } = audited('linearizable');
    audit.observe(HURT, false, 0);
    for (const atMs of [1_000, 9_000]) audit.observe(view, isElsewhere, atMs);
    await audit.checkIfDue();
    t.deepEqual(verdicts, []);
    for (const atMs of [10_000, 12_000]) audit.observe(CALM, false, atMs);
    await audit.checkIfDue();
    t.deepEqual(verdicts, ['linearizable']);
  }
});

test('Audit: runs one check at a time; a new leader during a check needs no new one, and a failure is final', async (t) => {
  const calm = audited('linearizable');
  const harm = audited('not-linearizable', 'not-linearizable');
  for (const { audit } of [calm, harm]) {
    audit.observe(HURT, false, 0);
    audit.observe(CALM, false, 2_000);
  }
  const judging = [calm.audit.checkIfDue(), harm.audit.checkIfDue()];
  calm.audit.observe(clusterView({ leader: 'n2' }), false, 3_000);
  harm.audit.observe(HURT, false, 3_000);
  harm.audit.observe(CALM, false, 5_000);
  judging.push(harm.audit.checkIfDue());
  await Promise.all(judging);
  t.is(calm.audit.state, 'settled');
  t.is(harm.audit.state, 'failed');
  await harm.audit.checkIfDue();
  t.deepEqual(harm.verdicts, ['not-linearizable'], 'a violation is never retracted');
});

test('checkSoFar: the verdict is unknown if the checker dies, and there is none if it was stopped', async (t) => {
  const folder = temporaryFolder(t);
  const history = new History(join(folder, 'history.jsonl'));
  const missing = join(folder, 'missing.js');
  t.like(await checkSoFar(history, missing, new AbortController().signal), { verdict: 'unknown' });
  t.is(await checkSoFar(history, missing, AbortSignal.abort()), null);
  await history.close();
});

test('History: soFar includes an unfinished write, so that a read of its value is linearizable', async (t) => {
  const history = new History(join(temporaryFolder(t), 'history.jsonl'));
  const { promise: answered, resolve: answer } = Promise.withResolvers<void>();
  const put = history.record(
    { client: 1, op: 'put', key: 'k', arg: 'new' },
    () => answered,
    () => null,
  );
  await history.record(
    { client: 2, op: 'get', key: 'k', arg: null },
    async () => 'new',
    (value) => value,
  );
  const reader = new HistoryReader();
  for (const line of (await text(history.streamSoFar())).trim().split('\n')) reader.add(line);
  const steps = judge(reader.finish(), {});
  let step = steps.next();
  while (step.done !== true) step = steps.next();
  t.like(step.value, { verdict: 'linearizable', operations: 2 });
  const { path } = history;
  const lines = () =>
    readFileSync(path, 'utf8')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
  t.like(lines(), [{ op: 'get' }], 'and for those who read the file');
  t.is(typeof lines()[0].underWaySinceNs, 'string');
  answer();
  await put;
  await history.close();
  t.deepEqual(
    lines().map((line) => 'underWaySinceNs' in line),
    [true, false],
  );
});

test('Audit: a lab that ends during a fault still gets a verdict, and a lab without faults gets none', async (t) => {
  const { audit, verdicts } = audited('linearizable');
  audit.observe(CALM, false, 0);
  await audit.finish();
  t.deepEqual(verdicts, []);
  audit.observe(HURT, false, 1_000);
  await audit.checkIfDue();
  await audit.finish();
  await audit.finish();
  t.deepEqual(verdicts, ['linearizable']);
});
