// Generates the console's screenshots: `node test/web/console/pictures.ts` starts a lab, drops the leader's inbound
// traffic, and writes web/console/screenshots/{light,dark}.webp after the verdict. It then replays the election, pauses
// a lock holder, and visits the other pages. Look at the pictures before you commit them.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from 'bramble';
import type { Page } from 'playwright-core';
import type { FaultRequest } from '../../../agent/api.ts';
import { holds, webpOf } from '../../support/browser.ts';
import { Scope } from '../../support/processes.ts';
import { openPage, startDataLab, visit } from './data-lab.ts';

const FOLDER = join(import.meta.dirname, '..', '..', '..', 'web', 'console', 'screenshots');
/** Gives the timeline some data from before the fault. */
const CALM_MS = 15_000;
const FAULT_SECONDS = 10;
const MARGIN_PIXELS = 10;

const forAll = new Scope();

/** Takes a picture of the window, or of its top part. */
async function take(page: Page, name: string, heightMax = Number.POSITIVE_INFINITY): Promise<void> {
  const { width, height } = page.viewportSize()!;
  await page.mouse.move(0, 0);
  const clip = { width, height: Math.min(height, heightMax), scale: width > 1_280 ? 0.6 : 1 };
  writeFileSync(join(FOLDER, `${name}.webp`), await webpOf(page, clip));
}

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

/** Pauses a lock holder, and takes screenshots while its fenced write is displayed. */
async function takeLockStory(page: Page): Promise<void> {
  await page.getByRole('button', { name: 'Pause the holder' }).first().click();
  const refused = page.locator('#lock-list > ul > li').filter({ hasText: 'was rejected' }).first();
  await refused.waitFor();
  await take(page, 'lecture');
  await page.keyboard.press('l');
  const box = (await refused.boundingBox())!;
  const clip = { ...box, x: box.x - MARGIN_PIXELS, width: box.width + 2 * MARGIN_PIXELS, scale: 1.5 };
  // The lock changes hands several times per second, so the picture is of a copy that no longer updates.
  await holds(
    page,
    `((row) => row?.querySelector('.waiter') && !row.parentNode.replaceWith(row.parentNode.cloneNode(true)))(
      document.querySelector('#lock-list > ul > li:has(.holder):has(p:not(:empty))'))`,
  );
  writeFileSync(join(FOLDER, 'lock.webp'), await webpOf(page, clip));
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
  await take(page, 'election');
  await page.keyboard.press('Escape');
}

async function addSampleData(client: Client): Promise<void> {
  const keys = {
    'config/heating': '{\n  "day": 21,\n  "night": 17\n}',
    'config/mqtt/host': 'pi1.local',
    'config/timezone': 'Europe/Berlin',
  };
  await client.write(Object.entries(keys).map(([put, value]) => ({ put, value })));
  await client.logs.create('doors', { keep: { bytes: 5_000_000 } });
  for (let at = 0; at < 40; at++)
    await client.append('doors', `{"door":"kitchen","state":"${at % 2 ? 'closed' : 'open'}"}`);
  await client.append('doors', Uint8Array.of(0x02, 0x8a, 0x00, 0xff, 0x10));
  await client.consumers.seek('doors', 'archiver', 29);
  const lock = await client.lock('backup', { holder: 'pi1', ttlMs: 60_000 });
  await client.kv.put('config/maintenance', 'backup in progress', { lock, bound: true });
  for (const holder of ['pi2', 'pi3']) client.lock('backup', { holder }).catch(() => {});
  await client.elections.campaign('scheduler', 'pi3', { ttlMs: 60_000, holder: 'n3' });
  client.lock('scheduler', { holder: 'n1' }).catch(() => {});
  await client.lock('vip-192.168.1.53', { holder: 'n2', ttlMs: 60_000 });
  await client.services.register('mqtt', '192.168.1.11:1883', { ttlMs: 60_000 });
  await client.jobs.once('nightly-report', { everyMs: 86_400_000, node: 'pi2' }, async () => {});
}

async function takeDataPages(page: Page, client: Client): Promise<void> {
  const follow = (name: string) => page.getByRole('link', { name, exact: true }).click();
  await openPage(page, 'Services');
  await page.getByText('nightly-report', { exact: true }).waitFor();
  await take(page, 'services', 440);
  await openPage(page, 'Nodes');
  await page.locator('.periods li').nth(1).waitFor();
  await page.getByRole('progressbar').first().waitFor();
  await take(page, 'nodes');
  await openPage(page, 'Keys');
  await follow('config/');
  await follow('heating');
  await page.getByText('watching').waitFor();
  await client.kv.put('config/mqtt/port', '1883');
  await page.locator('.changes li').waitFor();
  await take(page, 'keys', 520);
  await openPage(page, 'Logs');
  await follow('doors');
  await page.getByText('02 8a').waitFor();
  await page.getByRole('cell', { name: 'archiver' }).waitFor();
  await take(page, 'logs', 720);
  await openPage(page, 'Logs');
  await follow('demo-greenhouse');
  await page.getByRole('region', { name: 'Values' }).getByText('following').waitFor();
  await take(page, 'plot');
  await openPage(page, 'Locks');
  await follow('backup');
  await page.getByRole('table', { name: 'Queue' }).getByText('pi3').waitFor();
  await page.getByText('nightly-report', { exact: true }).waitFor();
  await take(page, 'locks', 650);
}

async function takeAll(): Promise<void> {
  const dataLab = await startDataLab(forAll, []);
  const { lab, client } = dataLab;
  const page = await visit(forAll, dataLab, lab.console, 'laptop');
  await page.getByRole('button', { name: 'Pause the holder' }).first().waitFor();
  await sleep(CALM_MS);
  await dropLeaderInbound(lab.console, readFileSync(lab.tokenFile, 'utf8').trim());
  await page.locator('#scenario.passed').waitFor();
  for (const colorScheme of ['dark', 'light'] as const) {
    await page.emulateMedia({ colorScheme, reducedMotion: 'no-preference' });
    await page.locator('#lock-list .holder').first().waitFor();
    await take(page, colorScheme);
  }
  await page.setViewportSize({ width: 1_920, height: 1_080 });
  await page.keyboard.press('l');
  await takeElection(page);
  await takeLockStory(page);
  await page.setViewportSize({ width: 1_280, height: 800 });
  await addSampleData(client);
  await takeDataPages(page, client);
}

try {
  await takeAll();
} finally {
  await forAll.close();
}
