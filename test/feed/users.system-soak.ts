// The site of examples/feed in real browsers.

import process from 'node:process';
import test from 'ava';
import type { Browser, Page } from 'playwright-core';
import { openBrowser } from '../support/browser.ts';
import { startFeed } from '../support/feed.ts';
import { eventually, isAlive, temporaryFolder, WAIT_TIMEOUT_MS } from '../support/processes.ts';

async function visit(browser: Browser, url: string): Promise<Page> {
  const page = await (await browser.newContext()).newPage();
  page.setDefaultTimeout(WAIT_TIMEOUT_MS);
  await page.goto(url);
  return page;
}

async function register(page: Page, name: string): Promise<void> {
  await page.getByLabel('Name', { exact: true }).fill(name);
  await page.getByLabel('Password').fill(`${name} has a long password`);
  await page.getByRole('button', { name: 'Open an account' }).click();
  await page.getByRole('link', { name: `@${name}` }).waitFor();
}

test.serial('feed: two users register, follow, post, see it arrive, unfollow and log out', async (t) => {
  const site = await startFeed(t, { FEED_DATA: temporaryFolder(t) });
  const browser = await openBrowser(t);
  const [ann, bob] = [await visit(browser, site.url), await visit(browser, site.url)];
  await register(ann, 'ann');
  await register(bob, 'bob');

  await ann.getByPlaceholder('Find a name').fill('bob');
  await ann.getByRole('button', { name: 'Go' }).click();
  await ann.getByRole('button', { name: 'Follow', exact: true }).click();
  await ann.getByRole('button', { name: 'Unfollow' }).waitFor();
  await ann.getByRole('link', { name: 'feed', exact: true }).click();
  await ann.getByText('Here you read the people you follow').waitFor();

  const text = `<b>Hello</b> & 'welcome'`;
  await bob.getByLabel('What is new').fill(text);
  await bob.getByRole('button', { name: 'Post' }).dblclick();
  await ann.locator('article.new').getByText(text).waitFor();
  t.is(await ann.locator('article').count(), 1);
  await ann.reload();
  t.is(await ann.locator('article').count(), 1, 'a double click posts once');

  const openTab = await ann.context().newPage();
  await openTab.goto(site.url);
  await ann.locator('article').getByRole('link', { name: 'bob' }).click();
  await ann.getByRole('button', { name: 'Unfollow' }).click();
  await ann.getByRole('button', { name: 'Follow', exact: true }).waitFor();
  await ann.goto(site.url);
  t.is(await ann.locator('article').count(), 0);

  // Bob's session ends while he writes, and the lab dies too.
  await bob.getByLabel('What is new').fill('after the unfollow');
  await bob.context().clearCookies({ name: 'session' });
  await bob.getByRole('button', { name: 'Post' }).click();
  await bob.getByText('Your session has ended').waitFor();
  const lab = site.pid('lab');
  process.kill(lab, 'SIGKILL');
  await eventually(() => site.pid('lab') !== lab, 'the lab runs again');
  await eventually(async () => (await fetch(`${site.url}/@bob]`)).status === 404, 'the site serves');
  await bob.getByLabel('Name', { exact: true }).fill('bob');
  await bob.getByLabel('Password').fill('bob has a long password');
  await bob.getByRole('button', { name: 'Log in' }).click();
  await bob.getByRole('button', { name: 'Post' }).click();
  await bob.locator('.own').getByText('after the unfollow').waitFor();

  const cid = await visit(browser, site.url);
  await register(cid, 'cid');
  await ann.goto(`${site.url}/@cid`);
  await ann.getByRole('button', { name: 'Follow', exact: true }).click();
  await ann.getByRole('button', { name: 'Unfollow' }).waitFor();
  await cid.getByLabel('What is new').fill('from cid');
  await cid.getByRole('button', { name: 'Post' }).click();
  await openTab.getByText('from cid').waitFor();
  t.is(await openTab.getByText('after the unfollow').count(), 0);

  await ann.getByRole('button', { name: 'Log out' }).click();
  await ann.getByRole('button', { name: 'Log in' }).waitFor();

  const parts = ['accounts', 'posts', 'web'].flatMap((part) => [
    site.pid(`${part} 1`),
    site.pid(`${part} 2`),
  ]);
  site.running.kill('SIGINT');
  t.is((await site.running.ended).code, 0);
  t.deepEqual([...parts, site.pid('haproxy'), site.pid('lab')].filter(isAlive), []);
});
