// The playground in a real browser: opens its page, and plays a scene with the page's own buttons.

import { execFileSync } from 'node:child_process';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import type { Browser, Page } from 'playwright-core';
import type { ServerView } from '../../web/playground/world/view.ts';
import { MOVES, type Press, resolvePress } from './playground-moves.ts';
import { WAIT_TIMEOUT_MS } from './processes.ts';

const MAIN = fileURLToPath(new URL('../../web/playground/main.ts', import.meta.url));
/** More events than any task needs. */
const LEAPS_MAX = 30;

/** Builds the page and returns its URL. */
export function makePlayground(): string {
  return execFileSync(process.execPath, [MAIN, '--no-open'], { encoding: 'utf8' }).trim();
}

export class Visitor {
  readonly page: Page;
  readonly errors: string[] = [];

  private constructor(page: Page) {
    this.page = page;
    page.setDefaultTimeout(WAIT_TIMEOUT_MS);
    page.on('pageerror', (error) => this.errors.push(error.message));
    page.on('console', (message) => {
      if (message.type() === 'error') this.errors.push(message.text());
    });
  }

  static async open(
    browser: Browser,
    address: string,
    look: {
      readonly width?: number;
      readonly height?: number;
      readonly colorScheme?: 'light' | 'dark';
      readonly hasTouch?: boolean;
    } = {},
  ): Promise<Visitor> {
    const { width = 1280, height = 800, colorScheme = 'light', hasTouch = false } = look;
    const context = await browser.newContext({ viewport: { width, height }, colorScheme, hasTouch });
    const visitor = new Visitor(await context.newPage());
    await visitor.page.goto(address);
    await visitor.waitUntilIdle();
    return visitor;
  }

  close(): Promise<void> {
    return this.page.context().close();
  }

  /** Polls until an expression is true in the page, whose Content Security Policy forbids eval. */
  async until(expression: string): Promise<void> {
    const deadline = performance.now() + WAIT_TIMEOUT_MS;
    while (!(await this.page.evaluate(expression))) {
      if (performance.now() > deadline) throw new Error(`timed out waiting in the page for: ${expression}`);
      await this.page.waitForTimeout(20);
    }
  }

  /** Waits until the worker has executed all commands and the page has drawn the results. */
  async waitUntilIdle(): Promise<void> {
    await this.until('globalThis.playground?.player?.isIdle === true');
    await this.page.evaluate('new Promise((drawn) => requestAnimationFrame(() => drawn()))');
  }

  async #choose(name: string, other: string | undefined): Promise<void> {
    const resolvePress = (pattern: string) =>
      this.page.getByRole('button', { name: new RegExp(pattern) }).first();
    if (other !== undefined) return resolvePress(`^Link between ${name} and ${other}`).press('Enter');
    if (name !== '') return resolvePress(`^(Client )?${name}(:|$)`).press('Enter');
    const whole = this.page.getByRole('button', { name: 'Whole cluster' });
    if (await whole.isVisible()) await whole.click();
  }

  async press(press: Press): Promise<void> {
    const servers = await this.page.evaluate<[string, ServerView][]>('[...playground.state().servers]');
    const [text, on] = resolvePress(press, { servers: new Map(servers) }, (nodes) => nodes[0]);
    const [name, other] = on.split(' ');
    await this.#choose(name as string, other);
    // The panel shows the previous selection's buttons until the next frame.
    await this.waitUntilIdle();
    await this.page.locator('#chosen').getByRole('button', { name: text, exact: true }).click();
    await this.waitUntilIdle();
  }

  /**
   * Completes the first `tasks` tasks of a scene. The run stays paused and advances only by “Next event”, so each press
   * happens at the same simulated time on every machine.
   */
  async playScene(scene: string, tasks = Number.POSITIVE_INFINITY): Promise<void> {
    const { page } = this;
    for (const [task, presses] of (MOVES[scene] ?? []).slice(0, tasks).entries()) {
      for (const press of presses) await this.press(press);
      for (let leaps = 0; (await page.locator('.tasks .done').count()) <= task; leaps++) {
        if (leaps === LEAPS_MAX) throw new Error(`${scene}: task ${task + 1} is not done: ${page.url()}`);
        await page.locator('#skip').press('Enter');
        await this.waitUntilIdle();
      }
    }
  }

  /** Drags a link's midpoint sideways by `by` pixels and releases it. */
  async pullLink(from: string, to: string, { by, finger }: { by: number; finger: boolean }): Promise<void> {
    const link = this.page.getByRole('button', { name: new RegExp(`^Link between ${from} and ${to}`) });
    const box = await link.locator('.wire').boundingBox();
    if (box === null) throw new Error(`the link between ${from} and ${to} is not in the picture`);
    const [x, y] = [box.x + box.width / 2, box.y + box.height / 2];
    const way = [0, by / 2, by].map((aside) => ({ x, y: y - aside }));
    if (!finger) {
      const { mouse } = this.page;
      await mouse.move(x, y);
      await mouse.down();
      for (const point of way) await mouse.move(point.x, point.y);
      return mouse.up();
    }
    const session = await this.page.context().newCDPSession(this.page);
    const touch = (type: 'touchStart' | 'touchMove' | 'touchEnd', touchPoints: { x: number; y: number }[]) =>
      session.send('Input.dispatchTouchEvent', { type, touchPoints });
    await touch('touchStart', [{ x, y }]);
    for (const point of way) await touch('touchMove', [point]);
    await touch('touchEnd', []);
  }
}
