// The documentation's pictures of the playground: `node test/web/playground/pictures.ts` writes
// web/playground/screenshots. Look at them before you commit them.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import type { Browser } from 'playwright-core';
import { openBrowser, webpOf } from '../../support/browser.ts';
import { makePlayground, Visitor } from '../../support/playground-page.ts';
import { Scope } from '../../support/processes.ts';

const FOLDER = join(import.meta.dirname, '..', '..', '..', 'web', 'playground', 'screenshots');
const SIZE = { width: 1_280, height: 800 };

interface Picture {
  readonly name: string;
  readonly scene: string;
  /** How many tasks are done before the picture, if not all. */
  readonly tasks?: number;
  /** The instant to show: this long after the latest event that contains this text. */
  readonly after?: readonly [text: string, ms: number];
  /** An entry to choose in the logs. */
  readonly entry?: string;
}

const PICTURES: readonly Picture[] = [
  { name: 'light', scene: 'election', tasks: 2, after: ['requests votes', 14] },
  {
    name: 'no-fsync',
    scene: 'no-fsync',
    tasks: 1,
    after: ['x is A1', 0.1],
    entry: 'write x = A1',
  },
];

async function take(browser: Browser, address: string, picture: Picture): Promise<void> {
  const { name, scene, tasks, after, entry } = picture;
  const visitor = await Visitor.open(browser, `${address}#scene=${scene}`, SIZE);
  const { page } = visitor;
  await visitor.playScene(scene, tasks);
  if (after !== undefined) {
    const text = JSON.stringify(after[0]);
    const highlight = `playground.player.recording.highlights.findLast(({ text }) => text.includes(${text}))`;
    await page.evaluate(`playground.seek(${highlight}.at + ${after[1]})`);
  }
  if (entry !== undefined) await page.getByRole('button', { name: entry }).first().click();
  await page.locator('#speed').selectOption('1/20');
  await page.waitForTimeout(200);
  writeFileSync(join(FOLDER, `${name}.webp`), await webpOf(page, SIZE));
  await visitor.close();
}

const scope = new Scope();
mkdirSync(FOLDER, { recursive: true });
const browser = await openBrowser(scope);
const address = makePlayground();
const wanted = process.argv.slice(2);
for (const picture of PICTURES)
  if (wanted.length === 0 || wanted.includes(picture.name)) await take(browser, address, picture);
await scope.close();
