// The playground in a browser: its address keeps the user's actions, and every link can be selected.

import test from 'ava';
import type { Browser } from 'playwright-core';
import { artifactPath, openBrowser } from '../../support/browser.ts';
import { makePlayground, Visitor } from '../../support/playground-page.ts';
import { Scope } from '../../support/processes.ts';
import { CLIPPED_TEXT } from '../console/clipped-text.ts';

const forAll = new Scope();
let browser: Browser;
let address: string;

test.before(async () => {
  address = makePlayground();
  browser = await openBrowser(forAll);
});

test.after.always(forAll.close);

/** Runs in the page before its script: a worker gets no command until the test releases it. */
const HOLD_WORKERS = `{
  const { postMessage } = Worker.prototype;
  const released = new Promise((resolve) => { globalThis.release = resolve; });
  Worker.prototype.postMessage = function (command) { released.then(() => postMessage.call(this, command)); };
}`;

test.serial(
  'playground: the address keeps the actions through a reload, a replay and a change of scene',
  async (t) => {
    const visitor = await Visitor.open(browser, `${address}#scene=election`);
    const { page } = visitor;
    const isKilled = "globalThis.playground?.state()?.servers.get('n2')?.state === 'down'";
    await visitor.press(['Kill', 'n2']);
    await visitor.until("location.hash.includes('~kill~n2')");
    const link = page.url();
    await page.reload();
    await visitor.until(isKilled);

    await page.locator('#scenes').selectOption('majority');
    await visitor.waitUntilIdle();
    const before = await page.evaluate('playground.player.timeMs');
    await page.locator('#scenes').press('ArrowRight');
    await visitor.until(`playground.player.timeMs > ${before}`);
    t.is(await page.locator('#scenes').inputValue(), 'majority');
    await page.goBack();
    await visitor.until(isKilled);

    await page.goto(link.slice(0, link.indexOf('&v=')));
    await page.getByText('This link is cut off').waitFor();
    await page.goto(`${address}#scene=major`);
    await page.getByText('There is no scene “major”').waitFor();

    await page.goto(link);
    await page.addInitScript(HOLD_WORKERS);
    await page.reload();
    await page.locator('#share').click();
    t.is(page.url(), link);
    await page.evaluate('release()');
    await visitor.until(isKilled);
    t.true(await page.locator('#notice').isHidden());
    t.deepEqual(visitor.errors, []);
    await visitor.close();
  },
);

test.serial('playground: a link that is copied during a replay has the action that began it', async (t) => {
  const visitor = await Visitor.open(browser, `${address}#scene=stale-read`);
  const { page } = visitor;
  await visitor.playScene('stale-read', 2);
  await page.getByText(/Its link to the leader, n\d, is cut/).waitFor();
  await page.screenshot({ path: artifactPath('playground-waiting.png') });
  await page.evaluate('navigator.clipboard.writeText = async (text) => { globalThis.copied = text; }; 0');
  await page.evaluate(HOLD_WORKERS);
  await page.evaluate('playground.seek(playground.player.timeMs - 100)');
  await page.getByRole('button', { name: /^n3:/ }).press('Enter');
  await page.locator('#chosen').getByRole('button', { name: 'Kill', exact: true }).click();
  await page.locator('#share').click();
  await page.evaluate('release()');
  await visitor.until('globalThis.copied !== undefined');
  t.regex(await page.evaluate('copied'), /~kill~n3/);
  t.deepEqual(visitor.errors, []);
  await visitor.close();
});

test.serial('playground: a phone cuts no text', async (t) => {
  const visitor = await Visitor.open(browser, `${address}#scene=stale-read`, { width: 390, height: 844 });
  await visitor.playScene('stale-read', 2);
  await visitor.page.screenshot({ path: artifactPath('playground-phone.png'), fullPage: true });
  t.deepEqual(await visitor.page.evaluate(CLIPPED_TEXT), []);
  await visitor.close();
});

/** Runs in the page: the links that a click on less than a quarter of their length selects, or that Tab skips. */
const HIDDEN_LINKS = `[...document.querySelectorAll('#picture .link')].filter((link) => {
  const wire = link.querySelector('.wire');
  const hits = Array.from({ length: 40 }, (_, at) => {
    const { x, y } = wire.getPointAtLength((wire.getTotalLength() * at) / 40).matrixTransform(wire.getScreenCTM());
    return document.elementFromPoint(x, y)?.closest('.link') === link;
  });
  return hits.filter(Boolean).length < 10 || link.tabIndex !== 0;
}).map((link) => link.ariaLabel)`;

test.serial(
  'playground: with five servers, no link is hidden, and a pre-vote is not shown as a vote',
  async (t) => {
    const visitor = await Visitor.open(browser, `${address}#scene=majority`);
    const { page } = visitor;
    t.deepEqual(await page.evaluate(HIDDEN_LINKS), []);
    for (const name of ['n1', 'n2', 'n3']) await visitor.press(['Kill', name]);
    await visitor.press(['Cut link', 'n4 A']);
    await page.locator('#speed').selectOption('real time');
    await page.locator('#play').click();
    await visitor.until(
      "playground.state().servers.get('n5').role === 'pre-candidate' && playground.player.timeMs > 2500",
    );
    await page.locator('#play').click();
    await page.getByRole('button', { name: /^n4:/ }).click();
    await page.getByText('Why does it grant n5’s pre-vote?').waitFor();
    t.is(await page.getByText('votes for').count(), 0);
    await page.screenshot({ path: artifactPath('playground-pre-vote.png') });
    t.deepEqual(visitor.errors, []);
    await visitor.close();
  },
);
