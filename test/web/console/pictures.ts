// Generates the console's screenshots: `node test/web/console/pictures.ts` starts a lab, drops the leader's inbound
// traffic, and writes web/console/screenshots/phone.webp during the fault and {light,dark}.webp after the verdict. It
// then replays the election for election.webp, and pauses a lock holder for lock.webp and lecture.webp.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Page } from 'playwright-core';
import type { FaultRequest } from '../../../agent/api.ts';
import { openBrowser, webpOf } from '../../support/browser.ts';
import { startBramble, temporaryFolder, WAIT_TIMEOUT_MS } from '../../support/processes.ts';

const FOLDER = join(import.meta.dirname, '..', '..', '..', 'web', 'console', 'screenshots');
/** Gives the timeline some data from before the fault. */
const CALM_MS = 25_000;
const FAULT_SECONDS = 20;
const MARGIN_PIXELS = 10;

const undos: (() => Promise<void> | void)[] = [];
const forAll = { teardown: (undo: () => Promise<void> | void) => void undos.push(undo) };

/** Takes a picture of the page down to the end of a section. */
async function take(page: Page, name: string, lastSection: string): Promise<void> {
  const end = await page.locator(lastSection).boundingBox();
  const picture = await webpOf(page, {
    width: page.viewportSize()!.width,
    height: Math.round(end!.y + end!.height) + MARGIN_PIXELS,
  });
  writeFileSync(join(FOLDER, `${name}.webp`), picture);
}

const leader = (page: Page) => page.locator('.headline').filter({ hasText: 'is leader' }).textContent();

async function dropLeaderInbound(address: string, token: string): Promise<void> {
  const api = new URL('/api/', address);
  const { leader: node } = (await (await fetch(new URL('status', api))).json()) as { leader: string };
  const deaf: FaultRequest = {
    kind: 'partition',
    node,
    direction: 'in',
    ttlSeconds: FAULT_SECONDS,
  };
  const headers = { authorization: `Bearer ${token}` };
  const answer = await fetch(new URL('faults', api), { method: 'POST', headers, body: JSON.stringify(deaf) });
  if (!answer.ok) throw new Error(`Cannot partition ${node}: ${await answer.text()}`);
}

/** Pauses a lock holder in the lecture view, and takes screenshots while its fenced write is displayed. */
async function takeLockStory(lecture: Page, plain: Page): Promise<void> {
  await lecture.getByRole('button', { name: 'Pause the holder' }).first().click();
  const refused = plain.locator('#lock-list > ul > li').filter({ hasText: 'was rejected' }).first();
  await refused.waitFor();
  const { width, height } = lecture.viewportSize()!;
  writeFileSync(join(FOLDER, 'lecture.webp'), await webpOf(lecture, { width, height, scale: 0.6 }));
  await refused.scrollIntoViewIfNeeded();
  const box = (await refused.boundingBox())!;
  const scrolled = (await plain.evaluate('scrollY')) as number;
  const clip = {
    ...box,
    x: box.x - MARGIN_PIXELS,
    y: box.y + scrolled,
    width: box.width + 2 * MARGIN_PIXELS,
  };
  writeFileSync(join(FOLDER, 'lock.webp'), await webpOf(plain, { ...clip, scale: 1.5 }));
}

/** Opens the replay and steps through the latest election until a vote is in flight. */
async function takeElection(page: Page): Promise<void> {
  await page.keyboard.press('f');
  await page.getByRole('button', { name: 'Play', exact: true }).waitFor();
  const vote = page.locator('#picture .labels text').filter({ hasText: /^vote granted/ });
  for (let steps = 0; (await vote.count()) === 0; steps++) {
    if (steps === 200) throw new Error('the election has no vote that can be seen');
    await page.keyboard.press('ArrowRight');
  }
  const { width, height } = page.viewportSize()!;
  writeFileSync(join(FOLDER, 'election.webp'), await webpOf(page, { width, height, scale: 0.6 }));
  await page.keyboard.press('Escape');
}

async function takeAll(): Promise<void> {
  const browser = await openBrowser(forAll);
  const lab = startBramble(forAll, ['lab', '--json', '--dir', 'lab'], { folder: temporaryFolder(forAll) });
  const { console: address, tokenFile } = JSON.parse(await lab.line(/^\{"servers"/));
  const open = async (width: number, colorScheme: 'light' | 'dark'): Promise<Page> => {
    const page = await browser.newPage({ viewport: { width, height: 900 }, colorScheme });
    page.setDefaultTimeout(WAIT_TIMEOUT_MS);
    await page.goto(address);
    return page;
  };
  const phone = await open(390, 'light');
  const light = await open(1_280, 'light');
  const dark = await open(1_280, 'dark');
  await lab.line(/"event":"workload"/);
  await sleep(CALM_MS);

  await dropLeaderInbound(address, readFileSync(tokenFile, 'utf8').trim());
  await phone.getByRole('list', { name: 'Active faults' }).getByRole('listitem').waitFor();
  await sleep((FAULT_SECONDS / 4) * 1_000);
  const successor = await leader(phone);
  await take(phone, 'phone', '#faults');

  await lab.line(/"event":"verdict"/);
  for (const [name, page] of Object.entries({ light, dark })) {
    await page.locator('#scenario.passed').waitFor();
    await page.locator('#lock-list').filter({ hasText: 'token' }).waitFor();
    await take(page, name, '#time');
  }
  const isCalm = (await leader(light)) === successor;
  const lecture = await open(1_920, 'light');
  await lecture.setViewportSize({ width: 1_920, height: 1_080 });
  await lecture.keyboard.press('l');
  await takeElection(lecture);
  await takeLockStory(lecture, light);
  lab.kill('SIGINT');
  await lab.ended;
  if (isCalm) return;
  const advice = 'take the pictures again when the machine is less busy';
  throw new Error(`the leader changed once more, without a fault: ${advice}`);
}

try {
  await takeAll();
} finally {
  for (const undo of undos.reverse()) await undo();
}
