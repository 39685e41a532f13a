// The pages' pictures of the console: `node test/web/console/pictures.ts` starts a lab, makes its leader deaf, and
// writes web/console/screenshots/{phone,light,dark}.webp, the first while that lasts, the others when the lab has
// judged it. Then it replays that election for election.webp, pauses a lock's holder, and writes lock.webp and
// lecture.webp.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Page } from 'playwright-core';
import type { FaultRequest } from '../../../agent/api.ts';
import { openBrowser, webpOf } from '../../support/browser.ts';
import { PATIENCE_MS, startBramble, temporaryFolder } from '../../support/processes.ts';

const FOLDER = join(import.meta.dirname, '..', '..', '..', 'web', 'console', 'screenshots');
/** So that the time line has something to show from before the fault. */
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

const leader = (page: Page) => page.locator('.headline').filter({ hasText: 'leads' }).textContent();

async function makeLeaderDeaf(address: string, token: string): Promise<void> {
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
  if (!answer.ok) throw new Error(`${node} is not made deaf: ${await answer.text()}`);
}

/** Pauses a lock's holder in the lecture view, and takes its story while the refusal of its late write is new. */
async function takeLockStory(lecture: Page, plain: Page): Promise<void> {
  await lecture.getByRole('button', { name: 'Pause the holder' }).first().click();
  const refused = plain.locator('#lock-list > ul > li').filter({ hasText: 'was refused' }).first();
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

/** Freezes the page, and steps through the newest election until a vote is on its way. */
async function takeElection(page: Page): Promise<void> {
  await page.keyboard.press('f');
  await page.getByRole('button', { name: 'Play', exact: true }).waitFor();
  const vote = page.locator('#picture .labels text').filter({ hasText: 'my vote' });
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
    page.setDefaultTimeout(PATIENCE_MS);
    await page.goto(address);
    return page;
  };
  const phone = await open(390, 'light');
  const light = await open(1_280, 'light');
  const dark = await open(1_280, 'dark');
  await lab.line(/"event":"workload"/);
  await sleep(CALM_MS);

  await makeLeaderDeaf(address, readFileSync(tokenFile, 'utf8').trim());
  await phone.getByRole('list', { name: 'In force' }).getByRole('listitem').waitFor();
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
