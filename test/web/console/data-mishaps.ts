// Failed requests, lost responses, double clicks and interrupted edits on the data pages, against a real lab.

import type { ExecutionContext, TestFn } from 'ava';
import type { Locator, Page } from 'playwright-core';
import { artifactPath, holds } from '../../support/browser.ts';
import { button, type DataLab, HOME_TOKEN, link, openPage, row, visit } from './data-lab.ts';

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

  // The automatic retry is lost too. The user's own retry is recognized, although the key has changed again.
  const failToSave = async (text: string): Promise<void> => {
    await edit(page, 'lost', text);
    await page.route(KEY_ROUTE, (route) => route.fetch().then(() => route.abort()));
    await button(page, 'Save').press('Enter');
    await page.getByText('may or may not have taken effect').waitFor();
    await page.unrouteAll();
  };
  await failToSave('second');
  await client.kv.put('lost', 'theirs');
  await button(page, 'Save').press('Enter');
  await page.locator('pre').getByText('theirs').waitFor();
  await button(page, 'Edit').waitFor();

  // A changed text is another request.
  await failToSave('third');
  await editor(page).fill('fourth');
  await button(page, 'Save').press('Enter');
  await page.getByText('by your earlier attempt or by another client').waitFor();
  await button(page, 'Overwrite').press('Enter');
  await page.locator('pre').getByText('fourth').waitFor();
  t.is((await client.kv.get('lost'))?.value, 'fourth');

  await loseResponse();
  await button(page, 'Delete').click();
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).press('Enter');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  t.is(await client.kv.get('lost'), null);
}

async function equalValues({ t, page, client }: Mishap): Promise<void> {
  await client.kv.put('counter', '5');
  await openPage(page, 'Keys');
  await edit(page, 'counter', '6');
  await client.kv.add('counter', 1);
  await button(page, 'Save').click();
  await page.getByText('Not saved: another client has changed this key.').waitFor();
  await button(page, 'Cancel').click();
  await button(page, 'Delete').press('Enter');
  await client.kv.delete('counter');
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).press('Enter');
  await t.notThrowsAsync(page.getByText('Not deleted: this key no longer exists.').waitFor());
}

async function ttls({ t, page, client }: Mishap): Promise<void> {
  await using lock = await client.lock('lease', { ttlMs: 60_000 });
  await client.kv.put('lease', 'old', { lock, bound: true });
  const save = async (action = 'Save'): Promise<void> => {
    await button(page, action).press('Enter');
    await button(page, 'Edit').waitFor();
  };
  await openPage(page, 'Keys');
  await edit(page, 'lease', 'a');
  await page.getByLabel('TTL').selectOption('Set a TTL');
  await page.getByLabel('Expires after').fill('90');
  await button(page, 'Save').press('Enter');
  await page.getByText('Enter the TTL as a number with its unit').waitFor();
  await page.getByLabel('Expires after').fill('10 min');
  await save();
  t.true((await client.kv.ttl('lease'))! > 300_000);
  await edit(page, 'lease', 'b');
  await page
    .locator('.facts')
    .getByText(/^(9|10).min/)
    .waitFor();
  await page.getByLabel('TTL').selectOption('Remove the TTL');
  await save();
  t.is(await client.kv.ttl('lease'), null);
  t.like((await client.kv.page('lease', '', 1)).entries[0], { value: 'b', owner: { lock: 'lease' } });

  await client.kv.put('brief', 'old', { ttlMs: 600_000 });
  await edit(page, 'brief', 'mine');
  await client.kv.touch('brief', 1);
  await page.getByText('This key does not exist.').waitFor();
  await button(page, 'Save').press('Enter');
  await page.getByText('Not saved: this key has expired').waitFor();
  await picture(page, 'expired');
  await save('Create again');
  t.true((await client.kv.ttl('brief'))! > 300_000, 'the key is not permanent');
}

async function otherUsers({ t, page, client, lab }: Mishap): Promise<void> {
  await client.kv.put('home/door', 'stored');
  await openPage(page, 'Keys');
  const token = await page.evaluate<string>("sessionStorage.getItem('bramble-api-token')");
  const signIn = async (text: string): Promise<void> => {
    await page.getByLabel('API token').fill(text);
    await page.keyboard.press('Enter');
    await button(page, 'Sign out').waitFor();
  };
  const revoke = async (): Promise<void> => {
    await page.route('**/gateway/**', (route) => route.fulfill({ status: 401, json: { detail: 'Revoked' } }));
    await page.getByLabel('API token').fill('unknown');
    await page.keyboard.press('Enter');
    await page.unrouteAll();
  };
  const assertNoDrafts = async (): Promise<void> => {
    await page.goto(new URL('/keys#prefix=home/&key=home/door', lab.console).href);
    await page.locator('pre').getByText('stored').waitFor();
    await button(page, 'New key').press('Enter');
    t.is(await editor(page).inputValue(), '');
    t.is(await page.getByText('Unsaved drafts').count(), 0);
  };
  await link(page, 'home/').click();
  await edit(page, 'door', 'unsaved');
  await button(page, 'New key').click();
  await page.getByLabel('Key', { exact: true }).fill('secret/root');
  await editor(page).fill('hunter2');
  await revoke();
  await signIn(HOME_TOKEN);
  await assertNoDrafts();
  await revoke();
  await signIn(token);
  t.is(await editor(page).inputValue(), 'hunter2');

  await button(page, 'Sign out').click();
  await page.getByText('This discards 2 unsaved drafts.').waitFor();
  await picture(page, 'sign-out');
  await button(page, 'Discard and sign out').press('Enter');
  await signIn(token);
  t.is(new URL(page.url()).hash, '');
  await assertNoDrafts();
}

async function keyPages({ t, page, client }: Mishap): Promise<void> {
  const keys = Array.from({ length: 120 }, (_, at) => `many/${100 + at}`);
  await client.write(keys.map((put) => ({ put, value: 'a\0b\x1bc\x7fd\re\x85' })));
  await openPage(page, 'Keys');
  await link(page, 'many/').click();
  for (const first of ['100', '150']) {
    await link(page, first).waitFor();
    await button(page, 'Next').press('Enter');
  }
  await link(page, '200').click();
  await page.reload();
  t.is(await page.locator('pre').textContent(), 'a␀b␛c␡d␍e<U+0085>');
  await button(page, 'Previous').click();
  await row(page, 'Keys', '150a␀b␛c').waitFor();
  await picture(page, 'control-characters');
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
  'another client’s equal write or deletion is a conflict': equalValues,
  'the editor shows, sets and removes a TTL, and does not make an expired key permanent': ttls,
  'only a token of the same name gets drafts back, and none after Sign out': otherUsers,
  'Previous turns back one page after a reload, and a value shows its control characters': keyPages,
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
