// A simulated user in Chromium or Firefox, who finds elements by their text and uses real mouse and keyboard input.
// Playwright and Puppeteer have different locator APIs, so the lookup runs inside the page.

import { setTimeout as sleep } from 'node:timers/promises';
import { WAIT_TIMEOUT_MS } from '../../support/processes.ts';

/** What the pages of Playwright and Puppeteer have in common. */
export interface AnyPage {
  evaluate(expression: string): Promise<unknown>;
  goto(address: string): Promise<unknown>;
  screenshot(options: { path: `${string}.png` }): Promise<unknown>;
  readonly keyboard: { press(key: Key): Promise<void> };
  readonly mouse: {
    move(x: number, y: number, options?: { steps: number }): Promise<void>;
    click(x: number, y: number): Promise<void>;
    down(): Promise<void>;
    up(): Promise<void>;
  };
}

type Key = 'Tab' | 'Enter' | 'Space' | 'Escape' | 'ArrowDown' | 'ArrowLeft' | 'ArrowRight' | 'f' | 'l';

export interface Tab {
  readonly page: AnyPage;
  /** The errors that the page's scripts threw. */
  readonly errors: string[];
  resize(width: number, height: number): Promise<void>;
  wheel(pixels: number): Promise<void>;
}

/** The visible elements that match a selector and whose label or text contains `text`. */
export type Target = readonly [selector: string, words?: string | RegExp];

export interface Box {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

const WORDS = `(one) => (one.getAttribute('aria-label') ?? one.textContent).replace(/\\s+/g, ' ').trim()`;

/** An expression for the list of a target's elements. */
function all([selector, texts = '']: Target): string {
  const fits = typeof texts === 'string' ? `text.includes(${JSON.stringify(texts)})` : `${texts}.test(text)`;
  return `[...document.querySelectorAll(${JSON.stringify(selector)})]
    .filter((one) => one.checkVisibility({ visibilityProperty: true }) && one.getClientRects().length > 0)
    .filter((one) => ((text) => ${fits})((${WORDS})(one)))`;
}

const BOX = '(({ x, y, width, height }) => ({ x, y, width, height }))(one.getBoundingClientRect())';

/** The size of the smallest visible text, in pixels of the page. Text in an SVG counts at its scaled size. */
const SMALLEST = `Math.min(...[...(document.querySelector('dialog[open]') ?? document.body).querySelectorAll('*')]
  .filter((one) => [...one.childNodes].some((node) => node.nodeType === 3 && node.data.trim() !== '') || one.matches('select'))
  .filter((one) => one.checkVisibility() && one.getClientRects().length > 0 && !one.closest('.spoken, script, style, option'))
  .map((one) => Number.parseFloat(getComputedStyle(one).fontSize) * (one.getScreenCTM?.().a ?? 1)))`;

export class User {
  readonly tab: Tab;

  constructor(tab: Tab) {
    this.tab = tab;
  }

  read<Value>(expression: string): Promise<Value> {
    return this.tab.page.evaluate(expression) as Promise<Value>;
  }

  /** Polls until an expression is truthy, and resolves to its value. */
  async until<Value>(expression: string, what = expression): Promise<Value> {
    for (
      const deadline = performance.now() + WAIT_TIMEOUT_MS;
      performance.now() < deadline;
      await sleep(25)
    ) {
      const value = await this.read<Value>(expression);
      if (value) return value;
    }
    throw new Error(
      `timed out waiting until: ${what}\nThe page says:\n${await this.read('document.body.innerText')}`,
    );
  }

  async sees(target: Target): Promise<void> {
    await this.until(`${all(target)}.length > 0`, `${target.join(' with ')} is seen`);
  }

  async seesNo(target: Target): Promise<void> {
    await this.until(`${all(target)}.length === 0`, `${target.join(' with ')} is gone`);
  }

  texts(target: Target): Promise<string[]> {
    return this.read(`${all(target)}.map(${WORDS})`);
  }

  box(target: Target): Promise<Box> {
    return this.until(`${all(target)}.map((one) => ${BOX})[0]`, `${target.join(' with ')} is seen`);
  }

  /** Scrolls to an element, and resolves to its box once that is stable and its centre is uncovered. */
  reach(target: Target): Promise<Box> {
    const reached = `(async (one) => {
      if (one === undefined) return null;
      one.scrollIntoView({ block: 'nearest' });
      const before = JSON.stringify(${BOX});
      await new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)));
      const box = ${BOX};
      const top = document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2);
      if (one.contains(top)) return JSON.stringify(box) === before ? box : null;
      one.scrollIntoView({ block: 'center' });
      return null;
    })(${all(target)}[0])`;
    return this.until(reached, `${target.join(' with ')} can be reached`);
  }

  async click(target: Target): Promise<void> {
    const { x, y, width, height } = await this.reach(target);
    await this.tab.page.mouse.click(x + width / 2, y + height / 2);
  }

  /** Drags the mouse through points given as fractions of an element's width and height. */
  async drag(target: Target, ...points: readonly (readonly [number, number])[]): Promise<void> {
    const { x, y, width, height } = await this.reach(target);
    const { mouse } = this.tab.page;
    for (const [at, [across, down]] of points.entries()) {
      await mouse.move(Math.round(x + width * across), Math.round(y + height * down), {
        steps: at === 0 ? 1 : 3,
      });
      if (at === 0) await mouse.down();
    }
    await mouse.up();
  }

  async focus(target: Target): Promise<void> {
    await this.sees(target);
    await this.read(`${all(target)}[0].focus()`);
  }

  /** `target` is focused first. */
  async press(key: Key, target?: Target): Promise<void> {
    if (target !== undefined) await this.focus(target);
    await this.tab.page.keyboard.press(key);
  }

  focused(): Promise<string> {
    return this.read(`(${WORDS})(document.activeElement)`);
  }

  /** Whether an element lies completely within the window. */
  async isInViewport(target: Target): Promise<boolean> {
    const { x, y, width, height } = await this.box(target);
    return this.read(
      `${x} > -1 && ${y} > -1 && ${x + width} < innerWidth + 1 && ${y + height} < innerHeight + 1`,
    );
  }

  scrollsSideways(): Promise<boolean> {
    return this.read('document.documentElement.scrollWidth > innerWidth');
  }

  smallestFontSize(): Promise<number> {
    return this.read(SMALLEST);
  }
}
