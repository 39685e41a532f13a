// With seven nodes and long texts, no page cuts a text or hides a fault. A fake agent supplies the states.

import test, { type ExecutionContext } from 'ava';
import type { Page } from 'playwright-core';
import { describeFault } from '../../../agent/faults/describe.ts';
import { artifactPath, openBrowser } from '../../support/browser.ts';
import { shared } from '../../support/processes.ts';
import { CLIPPED_TEXT } from './clipped-text.ts';
import { crowdedEvents, crowdedView, FAULTS, LONG_NAME, RESPONSES } from './crowded-cluster.ts';
import { type Device, link, openPage, visit } from './data-lab.ts';
import { startFakeAgent } from './fake-agent.ts';

const browser = shared(test, (scope) => openBrowser(scope));

async function open(t: ExecutionContext, device: Device, hash = '') {
  const options = {
    view: crowdedView(),
    happenings: crowdedEvents(),
    responses: RESPONSES,
    lab: 'bramble lab',
  };
  const agent = await startFakeAgent(t, options);
  const site = { browser: browser(), origin: new URL(agent.address).origin };
  const page = await visit(t, site, `${agent.address}#token=secret${hash}`, device);
  await page.locator('#event-list li').first().waitFor();
  return { agent, page };
}

async function assertLegible(t: ExecutionContext, page: Page, name: string): Promise<void> {
  await page.screenshot({ path: artifactPath(`legible-${name}.png`), fullPage: true });
  t.deepEqual(await page.evaluate(CLIPPED_TEXT), [], name);
}

for (const device of ['phone', 'laptop'] as const) {
  test.serial(`${device}: no page cuts a text`, async (t) => {
    const { page } = await open(t, device);
    await assertLegible(t, page, `${device}-Cluster`);
    for (const name of ['Services', 'Nodes', 'Keys', 'Logs', 'Locks']) {
      await openPage(page, name);
      const sample = { Services: '192.168.178.153', Nodes: 'under-voltage', Locks: 'exit 127' }[name];
      await page
        .locator('#page td')
        .getByText(sample ?? LONG_NAME)
        .first()
        .waitFor();
      await assertLegible(t, page, `${device}-${name}`);
    }
    await link(page, LONG_NAME).click();
    await page.getByRole('table', { name: 'Queue' }).getByText(LONG_NAME).waitFor();
    await assertLegible(t, page, `${device}-lock`);
  });
}

test.serial('the check finds text that is cut', async (t) => {
  const { page } = await open(t, 'phone');
  await page.evaluate(
    "Object.assign(document.querySelector('#scenario').style, { maxHeight: '3em', minHeight: 0, overflow: 'hidden' })",
  );
  t.regex((await page.evaluate<string[]>(CLIPPED_TEXT)).join(), /cut off: Passed/);
});

test.serial(
  'the lecture view shows every fault with its remaining time, and only whole events',
  async (t) => {
    const { agent, page } = await open(t, 'projector', '&lecture');
    for (const [width, height] of [
      [1920, 1080],
      [1024, 768],
      [390, 844],
      [1280, 720],
    ] as const) {
      await page.setViewportSize({ width, height });
      // The page draws when a view arrives.
      agent.show(crowdedView({ term: width }));
      await page
        .locator('#summary')
        .getByText(`term ${width.toLocaleString('en')}`)
        .waitFor();
      const shown = await page.locator('#active-faults li:visible').allInnerTexts();
      t.deepEqual(
        shown.map((text) => text.replace(/\s/g, ' ').replace(/ \d+ s$/, ' N s')),
        FAULTS.map((fault) => `${describeFault(fault)} N s`),
      );
      await assertLegible(t, page, `lecture-${width}`);
    }
    agent.show(crowdedView({ faults: [], problems: [] }));
    await page.locator('#faults').waitFor({ state: 'hidden' });
    t.true((await page.locator('#event-list li:visible').count()) > 1);
    await assertLegible(t, page, 'lecture-events');
  },
);

test.serial(
  'the diagram labels a delay and a loss among cut links, and a loss to clients with its time',
  async (t) => {
    const { page } = await open(t, 'laptop');
    const labels = (await page.locator('#ring .labels g').allTextContents()).join();
    for (const effect of [/\+10.ms/, /loses 20.%/, /cut/]) t.regex(labels, effect);
    t.regex(
      (await page.getByRole('button', { name: /^Server n4/ }).textContent())!,
      /clients: loses 50.%.*\d+.s/,
    );
  },
);
