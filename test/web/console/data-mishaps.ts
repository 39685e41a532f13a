// Failed requests, lost responses, double clicks and interrupted edits on the data pages, against a real lab.

import type { ExecutionContext, TestFn } from 'ava';
import type { Locator, Page } from 'playwright-core';
import { artifactPath, holds } from '../../support/browser.ts';
import { button, type DataLab, link, openPage, row, visit } from './data-lab.ts';

interface Mishap extends DataLab {
  readonly t: ExecutionContext;
  /** Signed in, and on the Cluster page. */
  readonly page: Page;
}

const KEY_ROUTE = '**/gateway/v1/kv/*';
const editor = (page: Page) => page.getByLabel('Value', { exact: true });
const notice = (page: Page) => page.getByText(/Cannot refresh\..* This is the state from \d+.(s|min) ago\./);
const offsets = (page: Page) => page.locator('.records li > span:first-child').allTextContents();
const picture = async (page: Page, name: string) =>
  process.env.BRAMBLE_TEST_PICTURES && page.screenshot({ path: artifactPath(`${name}.png`) });

async function oldData({ t, page, client }: Mishap): Promise<void> {
  await client.logs.create('aging');
  await client.consumers.seek('aging', 'reader', 0);
  await client.jobs.once('aging', { everyMs: 86_400_000 }, () => {});
  for (const [name, state] of [
    ['Services', 'ok'],
    ['Nodes', 'healthy'],
    ['Keys', 'watching'],
    ['Logs', 'following'],
    ['Locks', 'succeeded'],
  ] as const) {
    await openPage(page, name);
    if (name === 'Logs') await link(page, 'aging').click();
    const badge = page.locator('#page .badge').getByText(state, { exact: true }).first();
    await badge.waitFor();
    await page.route(/\/(api|gateway)\//, (route) => route.abort());
    await notice(page).first().waitFor();
    await badge.waitFor({ state: 'detached' });
    await holds(page, "document.querySelector('#page .badge.good') === null");
    await picture(page, `old-${name}`);
    await page.unrouteAll();
  }
  await notice(page).first().waitFor({ state: 'detached' });
  await t.notThrowsAsync(row(page, 'Periodic jobs', /aging.*succeeded/).waitFor());
}

async function logPages({ t, page, client, lab }: Mishap): Promise<void> {
  const append = (text: string, length: number) =>
    client.write(Array.from({ length }, (_, at) => ({ append: 'paged', data: `${text} ${at}.` })));
  await client.logs.create('paged');
  await append('first', 70);
  await openPage(page, 'Logs');
  await link(page, 'paged').click();
  await page.getByText('first 69.').waitFor();
  await button(page, 'Older').click();
  await page.getByText('first 0.').waitFor();
  t.like(await offsets(page), { length: 20, 0: '19' }, 'the oldest page repeats no record');
  await button(page, 'Follow').click();
  await page.getByText('first 69.').waitFor();
  t.is(await page.getByText('Skipped').count(), 0);

  // From here on, the list of logs lags behind: it shows neither the new records nor the deletion.
  const json = await (await fetch(`${lab.gateway.url}/v1/logs`)).json();
  await page.route(/\/v1\/logs\?/, (route) => route.fulfill({ json }));
  await append('burst', 120);
  await page.getByText('Skipped 70 records to keep up, beginning at offset 70.').waitFor();
  await picture(page, 'log-skipped');
  for (const offset of [100, 0]) {
    await page.getByLabel('Offset').fill(String(offset));
    await button(page, 'Go').press('Enter');
    await holds(
      page,
      `((row) => row?.firstChild.textContent === '${offset}' &&
        ((box) => box.top >= 0 && box.bottom <= innerHeight)(row.getBoundingClientRect())
      )(document.querySelector('.records [aria-current="true"]'))`,
    );
    await picture(page, `log-offset-${offset}`);
  }

  await client.logs.delete('paged');
  await client.logs.create('paged');
  await append('second', 70);
  await page.getByText('second 0.').waitFor();
  t.is(await page.getByText('first 0.').count(), 0);

  // A paused page may lie far beyond the end of the new log.
  await page.evaluate("location.hash = 'log=paged&from=5000'");
  await page.getByText('There are no records here yet.').waitFor();
  await button(page, 'Older').press('Enter');
  await page.getByText('second 69.').waitFor();
}

async function edit(page: Page, key: string, text: string): Promise<void> {
  await link(page, key).first().click();
  await page.getByRole('button', { name: 'Edit', exact: true, disabled: false }).click();
  await editor(page).fill(text);
}

async function lostResponses({ t, page, client }: Mishap): Promise<void> {
  await client.kv.put('lost', 'old');
  await openPage(page, 'Keys');
  await edit(page, 'lost', 'mine');
  const loseResponse = () =>
    page.route(KEY_ROUTE, (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await loseResponse();
  await button(page, 'Save').click();
  await page.locator('pre').getByText('mine').waitFor();

  // The page cannot check the write either, and the user changes the text before the retry.
  await edit(page, 'lost', 'second');
  await page.route(/\/v1\/keys\?/, (route) => route.abort());
  await loseResponse();
  await button(page, 'Save').click();
  await page.getByText('may or may not have taken effect').waitFor();
  await page.unrouteAll();
  await editor(page).fill('third');
  await button(page, 'Save').press('Enter');
  await page.locator('pre').getByText('third').waitFor();
  t.is((await client.kv.get('lost'))?.value, 'third');

  await loseResponse();
  await button(page, 'Delete').click();
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).press('Enter');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  t.is(await client.kv.get('lost'), null);
}

/** The second click lands on `second`, wherever the layout has put that. */
async function doubleClick(page: Page, first: Locator, second: Locator): Promise<void> {
  await first.click();
  await second.hover();
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
}

async function doubleClicks({ t, page, client }: Mishap): Promise<void> {
  const writes: string[] = [];
  page.on('request', (request) => request.method() === 'GET' || writes.push(request.method()));
  await client.kv.put('clicked', 'old');
  await using _lock = await client.lock('clicked', { ttlMs: 60_000 });
  await openPage(page, 'Keys');
  await edit(page, 'clicked', 'mine');
  await client.kv.put('clicked', 'theirs');
  await doubleClick(page, button(page, 'Save'), button(page, 'Overwrite'));
  await picture(page, 'conflict');
  await button(page, 'Cancel').click();
  await openPage(page, 'Locks');
  const confirmation = page.getByRole('dialog').getByRole('button', { name: 'Force-release' });
  await doubleClick(page, button(page, 'Force-release clicked'), confirmation);
  await page.getByRole('dialog').getByRole('button', { name: 'Cancel' }).click();
  t.deepEqual(writes, ['PUT']);
  t.is((await client.kv.get('clicked'))?.value, 'theirs');
}

async function drafts({ t, page, client }: Mishap): Promise<void> {
  await client.write(['draft-a', 'draft-b'].map((put) => ({ put, value: 'old' })));
  await openPage(page, 'Keys');
  await edit(page, 'draft-a', 'unsaved');
  await link(page, 'draft-b').click();
  const toDraft = page.getByRole('region', { name: 'Unsaved drafts' }).getByRole('link', { name: 'draft-a' });
  await toDraft.waitFor();
  await picture(page, 'drafts');
  await toDraft.click();
  await page.route('**/gateway/**', (route) => route.fulfill({ status: 401, json: { detail: 'Revoked' } }));
  await page.getByLabel('API token').waitFor();
  t.notRegex(await page.evaluate('JSON.stringify([sessionStorage, localStorage, location.href])'), /unsaved/);
  await page.unrouteAll();
  t.is(await editor(page).inputValue(), 'unsaved');

  const typeDuringSave = (text: string) =>
    page.route(
      KEY_ROUTE,
      (route) =>
        editor(page)
          .fill(text)
          .then(() => route.continue()),
      { times: 1 },
    );
  const saved = page.getByRole('button', { name: 'Save', disabled: false });
  await typeDuringSave('unsaved, and more');
  await saved.press('Enter');
  await row(page, 'Keys', 'draft-aunsaved').waitFor();
  await saved.press('Enter');
  await page.locator('pre').getByText('unsaved, and more').waitFor();

  await button(page, 'New key').click();
  await page.getByLabel('Key', { exact: true }).fill('windows');
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await page.evaluate(String.raw`navigator.clipboard.writeText('a=1\r\nb=2\r\n')`);
  await editor(page).press('Control+v');
  await page.getByText('Saving converts its line endings to LF.').waitFor();
  await picture(page, 'line-endings');
  await page.getByLabel('Line endings').selectOption('CRLF');
  await typeDuringSave('a=1\nb=2\nc=3\n');
  await button(page, 'Create').press('Enter');
  await saved.waitFor();
  t.is((await client.kv.get('windows'))?.value, 'a=1\r\nb=2\r\n');
  await saved.press('Enter');
  await page.locator('.facts').getByText('CRLF').waitFor();
  t.is((await client.kv.get('windows'))?.value, 'a=1\r\nb=2\r\nc=3\r\n');
}

const MISHAPS = {
  'every page shows the age of data that it cannot refresh, and no state with it': oldData,
  'a log marks skipped records and an offset, repeats no record, and shows none of a replaced log': logPages,
  'a write whose response is lost counts as the user’s own': lostResponses,
  'the second click of a double click presses no button that the first has revealed': doubleClicks,
  'a draft outlives another key, a refused token and a save, and has the chosen line endings': drafts,
};

export function testMishaps(test: TestFn, shared: () => DataLab): void {
  for (const [title, mishap] of Object.entries(MISHAPS)) {
    test.serial(`mishaps: ${title}`, async (t) => {
      const lab = shared();
      await mishap({ ...lab, t, page: await visit(t, lab, lab.lab.console, 'laptop') });
    });
  }
}
