// The console says only what it has seen. A fake agent supplies each state.

import test, { type ExecutionContext } from 'ava';
import { artifactPath, holds, openBrowser } from '../../support/browser.ts';
import { faultView } from '../../support/cluster-view.ts';
import { shared } from '../../support/processes.ts';
import { crowdedView, LONG_NAME, NO_RECIPES, RESPONSES } from './crowded-cluster.ts';
import { button, link, openPage, row, visit } from './data-lab.ts';
import { type FakeAgentOptions, startFakeAgent } from './fake-agent.ts';
import { hasGap } from './plot-ink.ts';

const browser = shared(test, (scope) => openBrowser(scope));
const HEALTHY = crowdedView({ faults: [], problems: [] });

async function open(t: ExecutionContext, path: string, options: Partial<FakeAgentOptions> = {}) {
  const agent = await startFakeAgent(t, {
    view: HEALTHY,
    responses: RESPONSES,
    lab: 'bramble lab',
    ...options,
  });
  const site = { browser: browser(), origin: new URL(agent.address).origin };
  return { agent, page: await visit(t, site, `${agent.address}${path}#token=secret`, 'laptop') };
}

test.serial(
  'Nodes counts no leader changes without a history, and links to the other consoles',
  async (t) => {
    const { agent, page } = await open(t, 'nodes');
    await row(page, 'Nodes', /^n7.*healthy/).waitFor();
    t.is(await page.getByRole('region', { name: 'Leader changes' }).innerText(), 'Leader changes');
    agent.stop();
    const other = page.locator('.health').getByRole('link', { name: 'n2' });
    t.is(await other.getAttribute('href'), 'http://n2:7710/nodes');
    await page.screenshot({ path: artifactPath('claims-nodes.png') });
    await openPage(page, 'Cluster');
    await page.locator('#again').waitFor();
    t.is(await page.locator('.headline').textContent(), 'Cannot reach the agent of n1');
    t.is(await page.locator('#summary').getByRole('link').count(), 6);
    await page.screenshot({ path: artifactPath('claims-cluster.png') });
  },
);

test.serial('a chart draws no line through the time in which its agent was away', async (t) => {
  const sample = { leader: 'n2', committedPerSecond: 33, requestMs: 2, commitIndex: 1 };
  const history = Array.from({ length: 50 }, (_, at) => ({ ...sample, clockMs: (at - 50) * 1_000 }));
  const { page } = await open(t, 'nodes', { history: history.toSpliced(20, 10) });
  await t.notThrowsAsync(holds(page, hasGap('.charts')));
  await page.screenshot({ path: artifactPath('claims-chart.png'), fullPage: true });
});

test.serial('no row is ok under the headline “No leader”', async (t) => {
  const { agent, page } = await open(t, 'services');
  await row(page, 'Services', /^ok192/).waitFor();
  // The followers still name the killed leader, and the rows' own requests still succeed.
  agent.show({ ...HEALTHY, faults: [faultView({ kind: 'kill', node: 'n2', peer: null })] });
  await page.locator('.health').getByText('No leader').waitFor();
  t.is(await page.locator('#page .badge.good').count(), 0);
  await page.screenshot({ path: artifactPath('claims-no-leader.png') });
});

test.serial('a token with prefixes is not told that there is nothing', async (t) => {
  const responses = {
    ...RESPONSES,
    '/api/services': { nodes: [], locks: [] },
    '/gateway/v1/token': { name: 'team', may: ['read'], prefixes: ['team/'] },
    '/gateway/v1/recipes': NO_RECIPES,
    '/gateway/v1/logs': [],
  };
  const { page } = await open(t, 'logs', { responses });
  for (const [name, subject] of [
    ['Logs', 'logs'],
    ['Locks', 'periodic jobs'],
    ['Locks', 'elections'],
    ['Services', 'services'],
  ] as const) {
    await openPage(page, name);
    await page.getByText(`This API token sees no ${subject} under its prefixes`).waitFor();
  }
  t.is(await page.getByText('No services yet').count(), 0);
  await page.screenshot({ path: artifactPath('claims-prefixes.png') });
});

test.serial('an error leaves the fault form with the next change, or after a while', async (t) => {
  const respond = () => ({ status: 409, body: { error: { message: 'Not now' } } });
  const { page } = await open(t, '', { respond });
  const error = page.locator('#answer').getByText('Not now');
  await page.clock.install();
  await button(page, 'Cut n1 ↔ n2 for 20 s').click();
  await error.waitFor();
  await page.locator('#composer').getByText('10 s').click();
  t.is(await error.count(), 0);
  await button(page, 'Cut n1 ↔ n2 for 10 s').click();
  await error.waitFor();
  await page.clock.fastForward(16_000);
  await error.waitFor({ state: 'detached' });
});

test.serial('a plot of extreme or constant values keeps the page usable', async (t) => {
  const { page } = await open(t, 'logs');
  const fields = {
    constant: [7, 7],
    nanoseconds: [1.8e18, 1.8e18 + 512],
    huge: [-1e308, 1e308],
    tiny: [0, 5e-324],
  };
  const lines = [0, 1].map((offset) => {
    const data = JSON.stringify(
      Object.fromEntries(Object.entries(fields).map(([name, pair]) => [name, pair[offset]])),
    );
    return `${JSON.stringify({ offset, data, time: new Date(Date.now() - 60_000).toISOString() })}\n`;
  });
  await page.route('**/gateway/v1/logs/*', (route) => {
    const isEnd = route.request().url().includes('last=0');
    return route.fulfill({
      headers: { 'bramble-after': `${isEnd ? 1 : -1}@a` },
      body: isEnd ? '' : lines.join(''),
    });
  });
  await link(page, LONG_NAME).click();
  for (const [name, highest] of Object.entries({
    constant: '7',
    nanoseconds: '1.8e+18',
    huge: '1e+308',
    tiny: '5e-324',
  })) {
    await page.getByLabel('Field').selectOption(name);
    await page
      .locator('.facts > div')
      .filter({ hasText: `Highest${highest} ` })
      .waitFor();
    await page.screenshot({ path: artifactPath(`plot-${name}.png`) });
  }
  t.pass();
});
