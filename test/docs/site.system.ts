// Builds the site once, checks its links, and searches it in a browser.

import { existsSync, globSync, readFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import test from 'ava';
import { ROOT, readText } from '../../docs/tools/files.ts';
import { buildSite, serveSite } from '../../docs/tools/site/site.ts';
import { SCENES } from '../../web/playground/scenes/scenes.ts';
import { artifactPath, openBrowser } from '../support/browser.ts';
import { temporaryFolder } from '../support/processes.ts';

/** Checks links to pages, anchors and playground scenes, and pictures. */
function deadLinks(folder: string): string[] {
  const read = (path: string): string => readFileSync(join(folder, path), 'utf8');
  const pages = new Map(globSync('**/*.html', { cwd: folder }).map((path) => [`/${path}`, read(path)]));
  return [...pages].flatMap(([path, html]) =>
    [...html.matchAll(/<(?:a|img)\b[^>]* (?:href|src)="([^"]+)"/g)].flatMap(([, link]) => {
      const { protocol, pathname, hash } = new URL(link!, `file://${path}`);
      const target = pathname.replace(/\/$/, '/index.html');
      const anchor = ` id="${decodeURIComponent(hash.slice(1))}"`;
      const exists = hash === '' ? existsSync(join(folder, target)) : pages.get(target)?.includes(anchor);
      const isScene = target === '/playground.html' && SCENES.some(({ name }) => hash === `#scene=${name}`);
      return protocol !== 'file:' || exists || (isScene && pages.has(target)) ? [] : [`${path}: ${link}`];
    }),
  );
}

test('the site has no dead link, needs no other host, draws its diagrams, and its search finds a reason and answers a question', async (t) => {
  const folder = temporaryFolder(t);
  await buildSite(folder);

  const server = await serveSite(folder, 0);
  t.teardown(() => server.close());
  const { address, port } = server.address() as AddressInfo;
  t.is(address, '127.0.0.1');
  const browser = await openBrowser(t);
  const page = await browser.newPage();
  const hosts = new Set<string>();
  page.on('request', (request) => hosts.add(new URL(request.url()).hostname));
  await page.goto(`http://${address}:${port}/docs/`, { waitUntil: 'networkidle' });
  await page.getByRole('button', { name: 'Search' }).click();
  for (const [question, path] of [
    ['how to replace a dead node', 'operations/replace-node'],
    ['How can I upgrade?', 'operations/upgrade'],
    ['how do I replace a dead node?', 'operations/replace-node'],
  ] as const) {
    await page.getByRole('searchbox').fill(question);
    await page.locator(`.results li:first-child a.result[href*="${path}.html"]`).waitFor();
  }
  await page.getByRole('searchbox').fill('disk full');
  await page.locator('a.result[href*="runbook.html#bramblestoragenearlyfull"]').waitFor();
  const links: string[] = await page.evaluate(
    "[...document.querySelectorAll('a.result')].map(({ href }) => href)",
  );
  t.regex(
    links.find((link) => /runbook|internals/.test(link))!,
    /runbook/,
    'a task comes before the internals',
  );
  await page.screenshot({ path: artifactPath('manual-search.png') });
  await page.getByRole('searchbox').fill('waiter-not-heard');
  await page.locator('.results li:first-child a.result[href*="waiter-not-heard"]').waitFor();
  await page.locator('a.result').first().click();
  await page.waitForURL('**/reference/errors.html#waiter-not-heard');
  for (const path of globSync('docs/**/*.md', { cwd: ROOT })) {
    const diagrams = readText(path).match(/^```mermaid$/gm);
    if (diagrams === null) continue;
    await page.goto(`http://${address}:${port}/${path.replace(/md$/, 'html')}`);
    await page
      .locator('.diagram > svg')
      .nth(diagrams.length - 1)
      .waitFor();
  }
  t.deepEqual([...hosts], ['127.0.0.1']);
  t.deepEqual(deadLinks(folder), []);
});
