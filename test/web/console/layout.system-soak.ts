// The console's layout in a real browser, with clusters of all sizes and worst-case names.

import test from 'ava';
import type { Browser } from 'playwright-core';
import type { ClusterView } from '../../../agent/api.ts';
import { artifactPath, holds, openBrowser } from '../../support/browser.ts';
import { clusterView, delayParts, faultView, nodeView, problemView } from '../../support/cluster-view.ts';
import { serveConsole, startFakeAgent } from './fake-agent.ts';

const MARKUP = '<img src=x onerror="document.title=1">';

/** Servers with maximum-length names, and a fault between each pair of neighbours. */
function crowded(servers: number): ClusterView {
  const ids = Array.from({ length: servers }, (_, at) => `raspberry-in-the-server-room-${at + 10}`);
  const leader = ids[0]!;
  return clusterView({
    node: leader,
    cluster: MARKUP,
    leader,
    nodes: ids.map((id) => nodeView(id, { role: id === leader ? 'leader' : 'follower' })),
    problems: ids.map((node) => ({ ...problemView('disk-slow', { node }), title: MARKUP, text: MARKUP })),
    links: ids.flatMap((from) =>
      ids
        .filter((to) => to !== from)
        .map((to) => ({ from, to, roundTripMs: 1_234, loss: 0.5, sentPerSecond: 50, reachable: true })),
    ),
    locks: [
      {
        name: 'x'.repeat(64),
        mode: 'exclusive',
        holders: [
          { session: 1e9, token: 2 ** 52, remainingMs: 3e6, address: `[${'2001:'.repeat(8)}]:54182` },
        ],
        waiters: 9_999,
        queue: [],
      },
      { name: MARKUP, mode: 'shared', holders: [], waiters: 0, queue: [] },
    ],
    faults: ids
      .slice(1)
      .map((node, at) =>
        faultView({ id: `${at}`, kind: 'corrupt', percent: 50, node, peer: ids[at]!, expiresInMs: 3e6 }),
      ),
    scenario: {
      name: MARKUP,
      state: 'failed',
      text: `${MARKUP} ${'word '.repeat(40)}${'x'.repeat(80)}`,
      operations: { ok: 1e9, refused: 1e6, unknown: 1e3 },
      violations: 3,
      recoveredAfterMs: 12_345,
    },
  });
}

let browser: Browser;
const undos: (() => Promise<void> | void)[] = [];
test.before(async () => {
  browser = await openBrowser({ teardown: (undo) => void undos.push(undo) });
});
test.after.always(async () => {
  for (const undo of undos) await undo();
});

for (const servers of [1, 3, 9]) {
  test.serial(
    `console, servers with long names, ${servers}: no horizontal scrolling, and text is never parsed as markup`,
    async (t) => {
      const page = await browser.newPage();
      await page.goto(await serveConsole(t, crowded(servers)));
      await page
        .getByRole('button', { name: /^Server / })
        .nth(servers - 1)
        .waitFor();
      for (const width of [320, 768, 1280]) {
        await page.setViewportSize({ width, height: 900 });
        // Plots follow the window's width a frame later.
        await holds(page, `document.documentElement.scrollWidth === ${width}`);
        await page.screenshot({ path: artifactPath(`${servers}-servers-${width}.png`), fullPage: true });
      }
      t.is(await page.locator('img').count(), 0);
      t.true((await page.locator('#scenario').textContent())?.includes(MARKUP));
      await page.close();
    },
  );
}

for (const servers of [3, 4, 5, 7, 9]) {
  test.serial(
    `console, ${servers} servers on a phone: no label overlaps another label or a server`,
    async (t) => {
      const ids = Array.from({ length: servers }, (_, at) => `n${at + 1}`);
      const faults = [
        ...ids.slice(1).map((peer) => faultView({ id: peer, kind: 'rate', kilobitsPerSecond: 256, peer })),
        faultView({ id: 'cut', node: 'n2', peer: 'n3' }),
        faultView({ id: 'slow', kind: 'slow-disk', delayMs: 1_000, node: 'n2', peer: null }),
      ];
      const nodes = ids.map((id) => nodeView(id));
      const problems = ids.slice(2).map((node) => problemView('node-unreachable', { node }));
      const page = await browser.newPage({ viewport: { width: 390, height: 844 } });
      await page.goto(await serveConsole(t, clusterView({ nodes, faults, problems })));
      await page
        .locator('#ring')
        .getByRole('button', { name: /disk \+1000.ms/ })
        .waitFor();
      // Measure everything at once, since the picture moves while the page settles on its width.
      const [words, others] = (await page.evaluate(
        `['#ring .labels g, #ring .server .first:not(:empty)', '#ring .server .body'].map((selector) =>
          [...document.querySelectorAll(selector)]
            .map((one) => one.getBoundingClientRect().toJSON())
            .filter(({ width }) => width > 0))`,
      )) as [Box[], Box[]];
      t.true(servers > 3 || words.length >= 6);
      await page.screenshot({ path: artifactPath(`phone-faults-${servers}.png`) });
      for (const [at, one] of words.entries()) {
        t.false([...words.slice(at + 1), ...others].some((other) => touch(one, other)));
      }
      await page.close();
    },
  );
}

test.serial(
  'console: the dots move again when a busy browser reports “hidden” and “visible” in one batch',
  async (t) => {
    const page = await browser.newPage();
    await page.addInitScript(`window.IntersectionObserver = class {
    constructor(tell) { this.tell = tell; }
    observe() { this.tell([{ isIntersecting: false }, { isIntersecting: true }]); }
  }`);
    const link = { from: 'n1', to: 'n2', roundTripMs: 1, loss: 0, sentPerSecond: 50, reachable: true };
    await page.goto(await serveConsole(t, clusterView({ links: [link] })));
    await page.getByRole('button', { name: 'Server n1' }).waitFor();
    await holds(
      page,
      `(() => {
    const canvas = document.querySelector('#ring canvas');
    return canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height).data.some((one) => one > 0);
  })()`,
    );
    await page.close();
    t.pass();
  },
);

test.serial('console: a leader whose agent is unresponsive is drawn as the leader', async (t) => {
  const silent = nodeView('n1', { role: 'unknown' });
  const problems = [problemView('agent-down', { node: 'n1' })];
  const page = await browser.newPage();
  await page.goto(
    await serveConsole(t, clusterView({ nodes: [silent, nodeView('n2'), nodeView('n3')], problems })),
  );
  await page.getByRole('button', { name: 'Server n1: leader, Agent is down, term 3' }).waitFor();
  await page.close();
  t.pass();
});

test.serial(
  'console: a second cluster and a failed backup show on every page, once, with their commands',
  async (t) => {
    const page = await browser.newPage();
    await page.route('**/api/services*', (route) => route.fulfill({ json: { nodes: [], locks: [] } }));
    await page.route('**/gateway/**', (route) => route.fulfill({ status: 401, json: {} }));
    await page.route('**/api/{nodes,locks}*', (route) => route.fulfill({ status: 503, json: {} }));
    const problems = [
      { ...problemView('second-cluster', { peer: 'n4' }), remedy: 'stop it:\n  sudo systemctl stop bramble' },
      problemView('backup-failed', { node: 'n1' }),
    ];
    await page.goto(await serveConsole(t, clusterView({ problems })));
    for (const name of ['Services', 'Nodes', 'Keys', 'Logs', 'Locks', 'Cluster']) {
      await page.getByRole('navigation').getByRole('link', { name }).click();
      await holds(page, `document.querySelector('#attention').hasChildNodes() === ${name !== 'Services'}`);
      for (const command of ['journalctl -u bramble-backup', 'sudo systemctl stop'])
        await page.getByText(command).waitFor();
    }
    for (const width of [320, 1280]) {
      await page.setViewportSize({ width, height: 900 });
      await holds(page, `document.documentElement.scrollWidth === ${width}`);
      await page.screenshot({ path: artifactPath(`attention-${width}.png`) });
    }
    await page.close();
    t.pass();
  },
);

test.serial('console: shows a tc fault once, and injects lost responses at the leader', async (t) => {
  const page = await browser.newPage();
  const nodes = ['n1', 'n2', 'n3'].map((id) => nodeView(id, { role: id === 'n2' ? 'leader' : 'follower' }));
  const lost = faultView({
    kind: 'loss',
    percent: 20,
    node: 'n2',
    peer: 'its clients',
    clients: true,
    direction: 'out',
    hand: 'tc',
  });
  const agent = await startFakeAgent(t, {
    view: clusterView({ leader: 'n2', nodes, faults: [...delayParts(), lost] }),
    respond: () => ({ status: 201, body: lost }),
  });
  await page.goto(`${agent.address}#token=secret`);
  await page.getByLabel('Target').selectOption('clients');
  await page.locator('#composer').getByText('Packet loss').click();
  await page.getByRole('button', { name: /^Drop 20.% on n2 → its clients/ }).click();
  await page.getByText('Clients on n2 itself are unaffected.').waitFor();
  const body = { kind: 'loss', ttlSeconds: 20, percent: 20, node: 'n2', clients: true };
  t.deepEqual(agent.requests, [`POST /api/faults ${JSON.stringify(body)}`]);
  t.deepEqual(await page.locator('#active-faults strong').allTextContents(), [
    'n3 ↔ the others delayed by 40\u00a0ms',
    'n2 → its clients loses 20\u00a0%',
  ]);
  await page.screenshot({ path: `${artifactPath('lost-responses')}.png`, fullPage: true });
  await page.close();
});

test.serial('console: the form prompts for a target while no server is known', async (t) => {
  const page = await browser.newPage();
  await page.goto(await serveConsole(t, clusterView({ leader: null, nodes: [] })));
  await page.getByRole('button', { name: 'Select a target', disabled: true }).waitFor();
  await page.close();
  t.pass();
});

test.serial(
  'console: if the agent has too many open pages, the page says so and connects later',
  async (t) => {
    const page = await browser.newPage();
    await page.route('**/api/events*', (route) => route.fulfill({ status: 429, json: {} }), { times: 1 });
    await page.goto(await serveConsole(t, clusterView()));
    await page.getByText('Too many pages are open at this agent.').waitFor();
    await page.getByText('Live from the agent of n1').waitFor();
    await page.close();
    t.pass();
  },
);

test.serial('console: after the token was confirmed by Enter, the focus is on the button', async (t) => {
  const page = await browser.newPage();
  await page.goto(await serveConsole(t, clusterView()));
  const statuses = [401, 201];
  await page.route('**/api/faults', (route) => route.fulfill({ status: statuses.shift()!, json: {} }));
  await page.getByRole('button', { name: 'Cut n1 ↔ n2 for 20 s' }).click();
  await page.getByLabel('Token').fill('secret');
  await page.getByLabel('Token').press('Enter');
  await page.getByText('n1 cut off from n2, for 20 s.').waitFor();
  t.is(await page.locator(':focus').textContent(), 'Cut n1 ↔ n2 for 20 s');
  await page.close();
});

test.serial('console: the fault form takes any amount in the agent’s range', async (t) => {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  const agent = await startFakeAgent(t, { view: clusterView() });
  await page.goto(`${agent.address}#token=secret`);
  await page.locator('#composer').getByText('Packet loss').click();
  const amount = page.getByLabel('Other amount in %');
  for (const text of ['101', '30']) {
    await amount.clear();
    await amount.pressSequentially(text);
    await amount.press('Enter');
  }
  await page.getByText(/loses 30.%, for 20 s/).waitFor();
  t.deepEqual(
    agent.requests.map((request) => /"percent":(\d+)/.exec(request)?.[1]),
    ['30'],
  );
  await page.screenshot({ path: artifactPath('amount.png') });
  await page.close();
});

interface Box {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

/** Lines of text may overlap by their padding. */
const MARGIN = 4;

function touch(one: Box, other: Box): boolean {
  const apart = (from: number, size: number, otherFrom: number, otherSize: number): boolean =>
    from + size <= otherFrom + MARGIN || otherFrom + otherSize <= from + MARGIN;
  return !apart(one.x, one.width, other.x, other.width) && !apart(one.y, one.height, other.y, other.height);
}
