// A real browser for tests: the Chromium that the machine has, without a window.

import { accessSync, constants, mkdirSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Browser, chromium, type Page } from 'playwright-core';
import { PATIENCE_MS, type Teardown } from './processes.ts';

const CHROMIUM = ['chromium', 'chromium-browser', 'google-chrome'];

/** The path of the first of these programs that the machine has. */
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

export async function openBrowser(t: Teardown): Promise<Browser> {
  // Chromium's sandbox refuses to work for root.
  const asRoot = process.getuid?.() === 0;
  const browser = await chromium.launch({
    executablePath: findBrowser(CHROMIUM),
    args: ['--disable-gpu', ...(asRoot ? ['--no-sandbox'] : [])],
  });
  t.teardown(() => browser.close());
  return browser;
}

/** A page of Chromium or of Firefox. */
interface Evaluating {
  evaluate(expression: string): Promise<unknown>;
}

/**
 * Waits until an expression holds in the page. Playwright's own waitForFunction evaluates text inside the page when it
 * has to ask twice, which the console's policy forbids.
 */
export async function holds(page: Evaluating, expression: string): Promise<void> {
  const deadline = performance.now() + PATIENCE_MS;
  while (!(await page.evaluate(expression))) {
    if (performance.now() > deadline) throw new Error(`it never came true in the page: ${expression}`);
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

/** Where a picture for people to look at goes; the folder is ignored by git. */
export function artifactPath(name: string): string {
  const folder = join(import.meta.dirname, '..', '..', '.artifacts', 'console');
  mkdirSync(folder, { recursive: true });
  return join(folder, name);
}
