// What the console says during real outages of a lab: no old state as current, and no success that did not happen.

import test, { type ExecutionContext } from 'ava';
import type { Page } from 'playwright-core';
import type { ClusterView, FaultRequest } from '../../../agent/api.ts';
import { artifactPath } from '../../support/browser.ts';
import { bramble, eventually, shared } from '../../support/processes.ts';
import { button, row, startDataLab, visit } from './data-lab.ts';

const site = shared(test, (scope) => startDataLab(scope, ['--queue']));

const picture = (page: Page, name: string) => page.screenshot({ path: artifactPath(`outages-${name}.png`) });
const status = async () => (await (await fetch(`${site().origin}/api/status`)).json()) as ClusterView;

async function changeFaults(method: 'POST' | 'DELETE', body?: FaultRequest): Promise<void> {
  const headers = { authorization: `Bearer ${site().lab.console.split('#token=')[1]}` };
  const response = await fetch(`${site().origin}/api/faults`, {
    method,
    headers,
    body: JSON.stringify(body ?? null),
  });
  if (!response.ok) throw new Error(await response.text());
}

const cutOff = (node: string) => changeFaults('POST', { kind: 'partition', node, ttlSeconds: 600 });

/** Returns the function that resumes the process. */
function freeze(t: ExecutionContext, pid: number): () => void {
  const resume = (): void => void process.kill(pid, 'SIGCONT');
  t.teardown(resume);
  process.kill(pid, 'SIGSTOP');
  return resume;
}

const stopAgent = (t: ExecutionContext, index: number) => freeze(t, site().lab.agents[index]!.pid);

async function open(t: ExecutionContext, path = ''): Promise<Page> {
  const isWhole = ({ leader, nodes }: ClusterView) =>
    leader !== null && nodes.every(({ role }) => role !== 'unknown');
  await eventually(async () => isWhole(await status()), 'all nodes report');
  await changeFaults('DELETE');
  return visit(t, site(), site().lab.console.replace('#', `${path}#`), 'laptop');
}

test.serial('the lab’s sensor has a past and a present on the Logs page', async (t) => {
  const page = await open(t, 'logs');
  await page.getByRole('link', { name: 'demo-greenhouse' }).click();
  const values = page.getByRole('region', { name: 'Values' });
  await values.getByText('following').waitFor();
  const count = values.locator('dd').first();
  const before = await count.innerText();
  t.true(Number(before) > 500);
  await count.filter({ hasNotText: before }).waitFor();
  await picture(page, 'sensor');
});

test.serial(
  'Nodes shows no lag of a node without its agent, and no state without its own agent',
  async (t) => {
    const page = await open(t, 'nodes');
    await row(page, 'Nodes', /n3.*healthy/).waitFor();
    stopAgent(t, 2);
    await row(page, 'Nodes', /^n3.*Agent is down/).waitFor();
    t.is(await row(page, 'Nodes', /^n3/).locator('[data-title="Lag, entries"]').textContent(), '–');
    await picture(page, 'other-agent');
    const resume = stopAgent(t, 0);
    await page.locator('.health').getByText('Cannot reach the agent of n1').waitFor();
    await page.getByText(/Cannot refresh.* This is the state from \d+.(s|min) ago/).waitFor();
    await row(page, 'Nodes', /healthy|leader|follower/)
      .first()
      .waitFor({ state: 'detached' });
    await picture(page, 'own-agent');
    resume();
    await row(page, 'Nodes', /n1.*healthy/).waitFor();
  },
);

test.serial('without a quorum, no queue is ok, no log is followed, and no holder is paused', async (t) => {
  const [cluster, services, log] = [await open(t), await open(t, 'services'), await open(t, 'logs')];
  await row(services, 'Services', /^okrender/).waitFor();
  await log.getByRole('link', { name: 'demo-frames' }).click();
  await log.getByText('following').waitFor();
  const pause = cluster.getByRole('button', { name: 'Pause the holder', disabled: false }).first();
  await pause.click();
  await cluster.locator('#answer').getByText('is paused for longer').waitFor();
  await cluster.locator('#lock-list').getByText('was rejected').first().waitFor();

  for (const node of ['n2', 'n3']) await cutOff(node);
  await row(services, 'Services', /^unknownrender.*last read \d+.(s|min) ago/).waitFor();
  await services.getByText('Cannot refresh. The cluster has no leader.').waitFor();
  await log.getByText('interrupted').waitFor();
  await pause.click();
  await cluster.locator('.refused #answer').getByText('the cluster has no leader').waitFor();
  for (const [name, page] of Object.entries({ cluster, services, log }))
    await picture(page, `no-quorum-${name}`);

  await button(cluster, 'Heal all').click();
  await cluster.getByText('All faults healed.').waitFor();
  await row(services, 'Services', /^okrender/).waitFor();
  await log.getByText('following').waitFor();
  t.pass();
});

test.serial(
  'Heal all and fault clear name an unresponsive agent, and fail only if its fault remains',
  async (t) => {
    const page = await open(t);
    const { agents, tokenFile } = site().lab;
    const hosts = agents.map(({ url }) => new URL(url).host).join();
    const clear = () => bramble(t, ['fault', 'clear', '--agents', hosts, '--token-file', tokenFile]);
    const answer = page.locator('#answer');
    await cutOff('n3');
    await page.getByRole('button', { name: /^Heal: n3/ }).waitFor();
    const resume = stopAgent(t, 2);
    await button(page, 'Heal all').click();
    await answer.getByText(/^Cannot clear all faults.*n3 cut off.*agent of n3/).waitFor();
    await picture(page, 'heal-fails');
    const failed = await clear();
    t.true(failed.code !== 0 && /n3 cut off.*agent of n3/.test(failed.stderr), failed.stderr);
    resume();
    await eventually(async () => (await clear()).stderr === 'Cleared all faults.\n', 'n3 is reached again');

    await page.getByText('No active faults.').waitFor();
    await changeFaults('POST', { kind: 'delay', node: 'n1', delayMs: 1, ttlSeconds: 600 });
    stopAgent(t, 2);
    await page.getByRole('button', { name: /^Server n3: .*Agent is down/ }).waitFor();
    await button(page, 'Heal all').click();
    await answer.getByText('Cleared all known faults, but the agent of n3 did not respond.').waitFor();
    t.like(await clear(), { code: 0 });
  },
);

test.serial(
  'the lab reports a stall that its first agent has missed, and does not blame a small delay',
  async (t) => {
    const { agents, servers } = site().lab;
    await open(t);
    const origin = agents[1]!.url;
    const page = await visit(t, { ...site(), origin }, origin, 'laptop');
    await changeFaults('POST', { kind: 'delay', node: 'n2', peer: 'n3', delayMs: 10, ttlSeconds: 15 });
    const resumeAgent = stopAgent(t, 0);
    const resumeServers = servers.slice(1).map(({ pid }) => freeze(t, pid));
    await page
      .locator('#scenario')
      .getByText(/Writes are stalled, for ([89]|\d\d).s so far/)
      .waitFor();
    for (const resume of resumeServers) resume();
    const stall = page
      .locator('#event-list')
      .getByText(/Writes stalled for ([89]|\d\d)(\.\d)?.s/)
      .first();
    t.regex((await stall.textContent())!, /\((?!.*delayed).*n2 not responding.*\)/);
    await picture(page, 'frozen');
    resumeAgent();
  },
);

test.serial('one delayed link is one problem', async (t) => {
  const page = await open(t, 'services');
  await changeFaults('POST', { kind: 'delay', node: 'n1', peer: 'n3', delayMs: 100, ttlSeconds: 600 });
  const slow = page
    .getByRole('region', { name: 'Problems' })
    .getByRole('listitem')
    .filter({ hasText: 'is slow' });
  await eventually(
    async () =>
      /^warning The link between n1 and n3 is slow[^|]*$/.test((await slow.allTextContents()).join('|')),
    'only that link is named',
  );
  await picture(page, 'slow-link');
  t.pass();
});

test.serial('the lab reports the stall after two servers are killed by hand', async (t) => {
  const page = await open(t);
  for (const { pid } of site().lab.servers.slice(1)) process.kill(pid, 'SIGKILL');
  await page
    .locator('#event-list')
    .getByText(/Writes stalled for .*not responding/)
    .first()
    .waitFor();
  await page.locator('#scenario').getByText('At the last fault, writes stalled for').waitFor();
  await picture(page, 'killed');
  t.pass();
});

// The repairs remain as warnings, so no test that needs healthy nodes follows.
test.serial('a flipped bit is repaired, which the page shows without moving its buttons', async (t) => {
  const page = await open(t);
  await page
    .locator('#scenario')
    .getByText(/[1-9]\d+ operations succeeded/)
    .waitFor();
  for (const node of ['n2', 'n3']) {
    await page.getByRole('button', { name: new RegExp(`^Server ${node}`) }).click();
    await button(page, 'Flip a bit').click();
    await page.locator('#answer').getByText(`Flipped a bit in a record on ${node}`).waitFor();
    await page.locator('#event-list').getByText(`${node} repaired 1 record`).waitFor();
    await page.getByRole('button', { name: new RegExp(`^Server ${node}: .*needed a repair`) }).waitFor();
    t.true(await page.locator('#attention').isHidden());
  }
  await picture(page, 'flipped-bit');
});

// The lab's history lacks this test's holder, so its verdicts mean nothing afterwards.
test.serial('no holder is paused after the page has reported that none was', async (t) => {
  const page = await open(t);
  const name = 'lab-1-ledger';
  const queue = page.locator('#lock-list > ul > li').filter({ hasText: name });
  const lock = await site().client.lock(name, { ttlMs: 120_000 });
  await queue.getByRole('button', { name: 'Pause the holder', disabled: false }).click();
  await page.locator('#answer').getByText('No holder has been paused').waitFor();
  await picture(page, 'not-paused');
  await lock.release();
  await queue.getByRole('button', { name: 'Pause the holder', disabled: false }).waitFor();
  await queue
    .locator('.holder')
    .getByText(/lab client [1-6]/)
    .waitFor();
  t.is(await page.locator('#event-list').getByText(`"${name}" paused`).count(), 0);
});
