// A lab with sample data and API tokens, and a browser, for the tests of the Keys, Logs, Locks and Nodes pages.

import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { TestFn } from 'ava';
import { type Client, connect } from 'bramble';
import type { Browser, Page } from 'playwright-core';
import type { LabDescription } from '../../../lab/local/cluster.ts';
import { openBrowser } from '../../support/browser.ts';
import {
  eventually,
  Scope,
  startBramble,
  type Teardown,
  temporaryFolder,
  WAIT_TIMEOUT_MS,
} from '../../support/processes.ts';
import { CLIPPED_TEXT } from './clipped-text.ts';

export const SIZES = { projector: [1920, 1080], laptop: [1280, 800], phone: [390, 844] } as const;
export type Device = keyof typeof SIZES;

/** Reads and writes the names that begin with `home`. */
export const HOME_TOKEN = 'a-token-for-one-prefix';

export interface DataLab {
  readonly lab: LabDescription;
  readonly origin: string;
  readonly client: Client;
  readonly browser: Browser;
}

export async function startDataLab(
  t: Teardown,
  flags: readonly string[] = ['--nodes', '1', '--no-workload'],
): Promise<DataLab> {
  const folder = temporaryFolder(t);
  const running = startBramble(t, ['lab', '--json', '--dir', 'lab', ...flags], { folder });
  t.teardown(async () => {
    running.kill('SIGINT');
    await running.ended;
  });
  const browser = await openBrowser(t);
  const lab: LabDescription = JSON.parse(await running.line(/^\{"servers"/));
  const file = join(folder, 'lab', 'tokens.json');
  const home = { token: HOME_TOKEN, prefixes: ['home/', 'home-'] };
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), home }));
  const headers = { authorization: `Bearer ${HOME_TOKEN}` };
  await eventually(
    async () => (await fetch(`${lab.gateway.url}/v1/token`, { headers })).ok,
    'the token is known',
  );
  const client = await connect({
    servers: lab.servers.map(({ address }) => address),
    keyFile: lab.keyFile,
    timeoutMs: WAIT_TIMEOUT_MS,
  });
  t.teardown(() => client.close());
  return { lab, origin: new URL(lab.console).origin, client, browser };
}

/** Starts one lab for all tests of a file. */
export function shareDataLab(test: TestFn): () => DataLab {
  const scope = new Scope();
  let lab: DataLab;
  test.before(async () => {
    lab = await startDataLab(scope);
  });
  test.after.always(scope.close);
  return () => lab;
}

/** Opens a URL in a new tab. Teardown fails if the page threw, broke its policy, or sent a request elsewhere. */
export async function visit(
  t: Teardown,
  { browser, origin }: Pick<DataLab, 'browser' | 'origin'>,
  url: string,
  device: Device,
  colorScheme: 'light' | 'dark' = 'light',
): Promise<Page> {
  const [width, height] = SIZES[device];
  const page = await browser.newPage({ viewport: { width, height }, colorScheme, reducedMotion: 'reduce' });
  page.setDefaultTimeout(WAIT_TIMEOUT_MS);
  const errors: string[] = [];
  page.on('pageerror', (error) => errors.push(error.message));
  page.on(
    'console',
    (message) => /Content Security Policy/.test(message.text()) && errors.push(message.text()),
  );
  page.on('request', (request) => {
    const sent = request.url().split('#')[0] as string;
    const isOwn = sent.startsWith(`${origin}/`) || /^(blob|data):/.test(sent);
    // A watch's cursor ends with the cluster's id, which looks like one of the lab's tokens.
    const hasToken = sent.includes(HOME_TOKEN) || /[0-9a-f]{32}/.test(sent.replace(/since=\d+%40\w{32}/, ''));
    if (!isOwn || hasToken) errors.push(`a request to ${sent}`);
  });
  t.teardown(async () => {
    await page.close();
    if (errors.length > 0) throw new Error(`the page has errors: ${errors.join('; ')}`);
  });
  await page.goto(url);
  return page;
}

export const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });
export const link = (page: Page, name: string) => page.getByRole('link', { name, exact: true });
export const row = (page: Page, table: string, hasText: string | RegExp) =>
  page.getByRole('table', { name: table, exact: true }).getByRole('row').filter({ hasText });

export const openPage = (page: Page, name: string): Promise<void> =>
  page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name }).click();

const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

/** Axe's serious and critical violations, clipped text, and horizontal overflow. */
export async function usabilityProblems(page: Page): Promise<string[]> {
  if (await page.evaluate('window.axe === undefined')) await page.evaluate(AXE);
  return page.evaluate(`axe.run({ resultTypes: ['violations'], preload: false }).then(({ violations }) => [
    ...violations
      .filter(({ impact }) => impact === 'serious' || impact === 'critical')
      .flatMap(({ id, nodes }) => nodes.slice(0, 3).map(({ target, failureSummary }) => id + ' ' + target + ' ' + failureSummary)),
    ...${CLIPPED_TEXT},
    ...(document.documentElement.scrollWidth > innerWidth ? ['the page scrolls sideways'] : []),
  ])`);
}
