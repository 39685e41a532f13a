// The playground in a real browser: runs match Node's, every scene can be completed, and seeking is repeatable.
// Screenshots of the completed scenes are saved in .artifacts/console.

import test from 'ava';
import type { Browser } from 'playwright-core';
import { Prng } from '#core/base/prng.ts';
import { runSeed } from '#sim/cli/run-seed.ts';
import type { Scene } from '../../../web/playground/scenes/scene.ts';
import { SCENES } from '../../../web/playground/scenes/scenes.ts';
import { artifactPath, holds, openBrowser } from '../../support/browser.ts';
import { type FirefoxPage, openFirefox, openInFirefox } from '../../support/firefox.ts';
import { Student } from '../../support/playground.ts';
import { makePlayground, Visitor } from '../../support/playground-page.ts';
import { Scope } from '../../support/processes.ts';
import { isSearch } from '../../support/scale.ts';
import { simulated } from '../../support/simulated.ts';

const forAll = new Scope();
let browser: Browser;
let address: string;

test.before(async () => {
  address = makePlayground();
  browser = await openBrowser(forAll);
});

test.after.always(forAll.close);

/** Firefox takes several seconds for each, so each is a test of its own. */
const SEEDS = Array.from({ length: isSearch ? 100 : 2 }, (_, at) => at + 1);

/** The trace and failure of a complete simulator run in the page. */
const RUN = 'JSON.stringify([playground.player.trace, playground.player.end.failure])';

/** One page in each browser serves all seeds: a new page costs more than a run. */
let pages: { readonly chromium: Visitor; readonly firefox: FirefoxPage } | undefined;

async function runIn(page: Parameters<typeof holds>[0], seed: number): Promise<unknown> {
  await page.evaluate(`location.hash = 'seed=${seed}'`);
  const isOpen = `document.querySelector('#story h2').textContent.startsWith('Seed ${seed} ')`;
  await holds(page, `${isOpen} && playground.player.isIdle`);
  return page.evaluate(RUN);
}

for (const seed of SEEDS) {
  test.serial(
    `playground: Chromium and Firefox run seed ${seed} of the simulator exactly as Node does`,
    async (t) => {
      pages ??= {
        chromium: await Visitor.open(browser, address),
        firefox: await openInFirefox(await openFirefox(forAll), address),
      };
      const { chromium, firefox } = pages;
      const [inChromium, inFirefox, { trace, failure }] = await Promise.all([
        runIn(chromium.page, seed),
        runIn(firefox.page, seed),
        runSeed(seed),
      ]);
      t.is(inChromium, JSON.stringify([trace, failure]), 'Chromium');
      t.is(inFirefox, JSON.stringify([trace, failure]), 'Firefox');
      t.deepEqual([...chromium.errors, ...firefox.errors], []);
      if (seed === SEEDS.at(-1)) await Promise.all([chromium.close(), firefox.page.close()]);
    },
  );
}

function traceInNode(scene: Scene): Promise<string> {
  return simulated(() => {
    const student = new Student(scene, new Prng(1));
    student.leapToEnd();
    student.player.close();
    return student.player.trace;
  });
}

for (const scene of SCENES) {
  const { name, title, mutation } = scene;
  test.serial(`playground: ${title}: is played to its end with the page's own buttons`, async (t) => {
    const visitor = await Visitor.open(browser, `${address}#scene=${name}`);
    await visitor.playScene(name);
    t.true(await visitor.page.locator('.end').isVisible());
    // This process runs the code without mutations.
    if (mutation === undefined)
      t.is(await visitor.page.evaluate('playground.player.trace'), await traceInNode(scene));
    t.deepEqual(visitor.errors, []);
    await visitor.page.screenshot({ path: artifactPath(`playground-${name}.png`) });
    await visitor.close();
  });
}

test.serial(
  'playground: Play runs the cluster, and stops where the next task must follow at once',
  async (t) => {
    const visitor = await Visitor.open(browser, `${address}#scene=no-fsync`);
    const { page } = visitor;
    await visitor.press(['Write x', 'A']);
    await page.locator('#speed').selectOption('real time');
    await page.locator('#play').click();
    await visitor.until('!playground.player.isPlaying');
    await visitor.waitUntilIdle();
    t.regex(await page.locator('#event-list li').first().innerText(), /^A: x is A1/);
    for (const press of [
      ['Cut all power', ''],
      ['Start all', ''],
      ['Read x', 'A'],
    ] as const)
      await visitor.press(press);
    await page.locator('#play').click();
    await page.locator('.end').waitFor();
    t.deepEqual(visitor.errors, []);
    await visitor.close();
  },
);

for (const finger of [false, true]) {
  test.serial(
    `playground: dragging a link far enough cuts it, by ${finger ? 'finger' : 'mouse'}`,
    async (t) => {
      const visitor = await Visitor.open(browser, `${address}#scene=election`, { hasTouch: finger });
      const isCut = "playground.state().cuts.has('n1>n2') && playground.state().cuts.has('n2>n1')";
      await visitor.pullLink('n1', 'n2', { by: 100, finger });
      await visitor.until(isCut);
      // A later command shows that the short drag sent none.
      await visitor.pullLink('n1', 'n2', { by: 10, finger });
      await visitor.page.evaluate("playground.player.act({ verb: 'kill', at: 'n3', to: '' })");
      await visitor.until("playground.state().servers.get('n3').state === 'down'");
      t.true(await visitor.page.evaluate(isCut));
      await visitor.pullLink('n1', 'n2', { by: 100, finger });
      await visitor.until('playground.state().cuts.size === 0');
      t.deepEqual(visitor.errors, []);
      await visitor.close();
    },
  );
}

for (const scene of ['election', 'majority']) {
  test.serial(`playground: ${scene}: all logs are visible at 1280×800`, async (t) => {
    const visitor = await Visitor.open(browser, `${address}#scene=${scene}`);
    const { page } = visitor;
    const bar = await page.locator('footer').boundingBox();
    const last = await page.locator('.strip').last().boundingBox();
    t.true((last?.y ?? 0) + (last?.height ?? 0) <= (bar?.y ?? 0), JSON.stringify({ last, bar }));
    await page.screenshot({ path: artifactPath(`playground-${scene}-begin.png`) });
    await visitor.close();
  });
}

/** Runs in the page: seeks to a fraction of the recording and returns the state there. */
const SEEK = `(share) => {
  const { player } = playground;
  player.seek(1000 + share * (Math.floor(player.knownMs) - 1000));
  const glance = playground.state();
  return JSON.stringify([player.timeMs, [...glance.servers], [...glance.clients], glance.locks, [...glance.cuts]]);
}`;

test.serial(
  'playground: a moment looks the same each time, also in a run that was replayed to it',
  async (t) => {
    const visitor = await Visitor.open(browser, `${address}#scene=late-holder`);
    await visitor.playScene('late-holder');
    const { page } = visitor;
    const prng = new Prng(1);
    const shares = Array.from({ length: 50 }, () => prng.fraction());
    const seen: string[] = [];
    for (const share of shares) seen.push(await page.evaluate(`(${SEEK})(${share})`));
    // Opening the same URL in a new page replays the run from its seed.
    await page.evaluate('playground.player.seek(playground.player.knownMs)');
    await page.locator('#share').click();
    const again = await Visitor.open(browser, page.url());
    t.true(await again.page.locator('.end').isVisible());
    for (const [at, share] of shares.entries())
      t.is(await again.page.evaluate(`(${SEEK})(${share})`), seen[at], `${share}`);
    await again.close();
    await visitor.close();
  },
);
