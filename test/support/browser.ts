// Launches the system's Chromium in headless mode for tests.

import { accessSync, constants, mkdirSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Browser, chromium, type Page } from 'playwright-core';
import { type Teardown, WAIT_TIMEOUT_MS } from './processes.ts';

const CHROMIUM = ['chromium', 'chromium-browser', 'google-chrome'];

/** The path of the first of these programs that is on the PATH. */
export function findBrowser(names: readonly string[]): string {
  for (const folder of (process.env.PATH ?? '').split(delimiter)) {
    for (const name of names) {
      const path = join(folder, name);
      try {
        accessSync(path, constants.X_OK);
        return path;
      } catch {
        // Try the next name.
      }
    }
  }
  throw new Error(`none of ${names.join(', ')} is on the PATH: apt-get install ${names[0]}`);
}

export async function openBrowser(t: Teardown, flags: readonly string[] = []): Promise<Browser> {
  // Chromium's sandbox refuses to work for root.
  const asRoot = process.getuid?.() === 0;
  const browser = await chromium.launch({
    executablePath: findBrowser(CHROMIUM),
    args: ['--disable-gpu', ...flags, ...(asRoot ? ['--no-sandbox'] : [])],
  });
  t.teardown(() => browser.close());
  return browser;
}

/** A page of Chromium or of Firefox. */
interface Evaluating {
  evaluate(expression: string): Promise<unknown>;
}

/**
 * Polls until an expression is true in the page. Playwright's waitForFunction uses eval when it polls, which the
 * console's Content Security Policy forbids.
 */
export async function holds(page: Evaluating, expression: string): Promise<void> {
  const deadline = performance.now() + WAIT_TIMEOUT_MS;
  while (!(await page.evaluate(expression))) {
    if (performance.now() > deadline) throw new Error(`timed out waiting in the page for: ${expression}`);
    await sleep(50);
  }
}

/**
 * Takes a screenshot as WebP, from the page's top left corner or another point. Playwright does not offer WebP, which
 * is half as large as its formats.
 */
export async function webpOf(
  page: Page,
  {
    scale = 1,
    ...size
  }: {
    readonly x?: number;
    readonly y?: number;
    readonly width: number;
    readonly height: number;
    readonly scale?: number;
  },
): Promise<Buffer> {
  const session = await page.context().newCDPSession(page);
  const { data } = await session.send('Page.captureScreenshot', {
    format: 'webp',
    quality: 60,
    captureBeyondViewport: true,
    clip: { x: 0, y: 0, ...size, scale },
  });
  return Buffer.from(data, 'base64');
}

/** The path for a screenshot, in a folder that git ignores. */
export function artifactPath(name: string): string {
  const folder = join(import.meta.dirname, '..', '..', '.artifacts', 'console');
  mkdirSync(folder, { recursive: true });
  return join(folder, name);
}
