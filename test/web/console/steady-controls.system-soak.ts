// The Cluster page through a paused lock holder and an outage, at three sizes. A fake agent supplies each state.

import test from 'ava';
import type { Page } from 'playwright-core';
import type { ClusterView } from '../../../agent/api.ts';
import { artifactPath, openBrowser } from '../../support/browser.ts';
import { faultView } from '../../support/cluster-view.ts';
import { eventually } from '../../support/processes.ts';
import { type Device, SIZES, usabilityProblems, visit } from './data-lab.ts';
import { startFakeAgent } from './fake-agent.ts';
import { FILES, fiveServers, refusal } from './fixtures.ts';

const SCENARIO = { ...fiveServers().scenario!, pausable: ['files'] };
const PAUSED = { ...FILES, holders: [{ ...FILES.holders[0]!, paused: true as const }] };
const KILLS = ['n1', 'n2', 'n3'].map((node) => faultView({ id: node, kind: 'kill', node, peer: null }));

/** Each state, and a text that appears with it. */
const STATES: readonly (readonly [Partial<ClusterView>, RegExp])[] = [
  [{ locks: [] }, /^Not held$/],
  [{ locks: [PAUSED], scenario: { ...SCENARIO, pausable: [] } }, /^Holder paused$/],
  [
    { leader: null, locks: [], faults: KILLS, scenario: { ...SCENARIO, stalledForMs: 12_000 } },
    /^Writes are stalled, for 12.s so far/,
  ],
];

/** Waits while the page is disconnected, as it briefly is on a busy machine: its headline is then longer. */
async function controlPositions(page: Page): Promise<string[]> {
  const controls = 'header :is(a, button), #cluster button, #lock-list button, #composer button, #heal-all';
  let positions: string[] = [];
  await eventually(async () => {
    positions = await page.evaluate(`[...document.querySelectorAll('body:not(.stale) :is(${controls})')]
      .map((control) => control.getBoundingClientRect())
      .map(({ x, y }) => Math.round(x) + ',' + Math.round(y))`);
    return positions.length > 0;
  }, 'the page is connected');
  return positions;
}

for (const device of Object.keys(SIZES) as Device[]) {
  test.serial(`${device}: no control moves, and the page reports the outage in progress`, async (t) => {
    const agent = await startFakeAgent(t, {
      view: fiveServers({ scenario: SCENARIO }),
      history: [-20_000, -19_000].map((clockMs) => ({
        clockMs,
        leader: 'n4',
        committedPerSecond: 40,
        requestMs: 2,
        commitIndex: 1,
      })),
    });
    const site = { browser: await openBrowser(t), origin: new URL(agent.address).origin };
    const page = await visit(t, site, agent.address, device);
    await page.getByRole('button', { name: 'Pause the holder' }).waitFor();
    // The timeline begins before the page was loaded.
    await page.locator('.leaders li[title="n4"]').waitFor();
    t.is(await page.locator('#ring [aria-pressed="true"]').count(), 0, 'no link is preselected');
    if (device !== 'phone') {
      const [width, height] = SIZES[device];
      t.true((await page.locator('#main').boundingBox())!.width > 0.95 * width);
      for (const part of ['#timeline .plot', '#timeline .leaders', '#which']) {
        const box = (await page.locator(part).boundingBox())!;
        t.true(box.y + box.height <= height, `${part} is above the fold`);
      }
    }
    const positions = await controlPositions(page);
    agent.emit(refusal(0, 2_466));
    for (const [changes, text] of STATES) {
      agent.show(fiveServers({ scenario: SCENARIO, ...changes }));
      await page.getByText(text).waitFor();
      t.deepEqual(await controlPositions(page), positions, String(text));
    }
    t.is(await page.getByRole('button', { name: /^Server n\d: down/ }).count(), KILLS.length);
    t.deepEqual(await usabilityProblems(page), []);
    await page.screenshot({ path: artifactPath(`outage-${device}.png`), fullPage: device === 'phone' });
  });
}
