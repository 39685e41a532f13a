// Launches Debian's Firefox in headless mode. Playwright drives only its own Firefox build, so this uses Puppeteer,
// whose page API is similar.

import { type Browser, launch, type Page } from 'puppeteer-core';
import { findBrowser } from './browser.ts';
import { type Teardown, WAIT_TIMEOUT_MS } from './processes.ts';

export async function openFirefox(t: Teardown): Promise<Browser> {
  const browser = await launch({
    browser: 'firefox',
    executablePath: findBrowser(['firefox-esr', 'firefox']),
    timeout: WAIT_TIMEOUT_MS,
    protocolTimeout: 3 * WAIT_TIMEOUT_MS,
  });
  t.teardown(() => browser.close());
  return browser;
}

export interface FirefoxPage {
  readonly page: Page;
  /** The errors that the page's scripts threw. */
  readonly errors: readonly string[];
}

/** Opens a URL in a new page. */
export async function openInFirefox(
  browser: Browser,
  address: string,
  { width = 1280, height = 800 }: { readonly width?: number; readonly height?: number } = {},
): Promise<FirefoxPage> {
  const page = await browser.newPage();
  const errors: string[] = [];
  page.on('pageerror', (error) => errors.push(String(error)));
  page.setDefaultTimeout(WAIT_TIMEOUT_MS);
  await page.setViewport({ width, height });
  await page.goto(address);
  return { page, errors };
}
