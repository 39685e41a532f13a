// Shows the pages of page.ts in a browser tab. `@grafana/ui` is too large for `npm ci`, so the first call installs it into
// the build's cache.

import { extname, join } from 'node:path';
import { build } from 'esbuild';
import type { Page } from 'playwright-core';
import { holds } from '../support/browser.ts';
import { npmTools } from '../support/npm-tools.ts';
import { PAGE_WIDTH, SCREEN, STYLE } from './page.ts';

const PACKAGES = ['@grafana/ui@13.2.3', '@fontsource/inter@6.0.3', 'react@19.3.1', 'react-dom@19.3.1'];
/** The tab's requests never leave the browser. */
const ORIGIN = 'http://localhost/';
const TYPES: Readonly<Record<string, string>> = { '.js': 'javascript', '.css': 'css' };

const DOCUMENT = `<!doctype html><meta charset="utf-8"><link rel="stylesheet" href="/bundle.css"><style>
@font-face { font-family: Inter; font-weight: 400; src: url(/Inter-Regular.woff2); }
@font-face { font-family: Inter; font-weight: 500; src: url(/Inter-Medium.woff2); }
${STYLE}</style><script src="/bundle.js"></script><body><div id="pages"></div>`;

/** The tables measure their texts once, so the font must be there before them. */
const ENTRY = `
import * as react from 'react';
import { flushSync } from 'react-dom';
import { createRoot } from 'react-dom/client';
import * as grafana from '@grafana/data';
import * as ui from '@grafana/ui';
import * as unstable from '@grafana/ui/unstable';
import * as rxjs from 'rxjs';
import { grafanaFrames } from ${JSON.stringify(join(import.meta.dirname, 'grafana-frames.ts'))};
import { panelsElement } from ${JSON.stringify(join(import.meta.dirname, 'grafana-panels.ts'))};

const libraries = { react, grafana, ui, unstable, frames: grafanaFrames(grafana, rxjs) };
const roots = [];
window.draw = async (html) => {
  await Promise.all([400, 500].map((weight) => document.fonts.load(weight + ' 14px Inter')));
  for (const root of roots.splice(0)) root.unmount();
  pages.innerHTML = html;
  for (const place of pages.querySelectorAll('[data-panels]')) {
    const all = await panelsElement(libraries, JSON.parse(place.dataset.panels));
    roots.push(createRoot(place));
    flushSync(() => roots.at(-1).render(all));
  }
  return pages.offsetHeight;
};`;

/** The icon beside a title loads last, and takes some of the title's space. */
const IS_DRAWN = `document.fonts.status === 'loaded' &&
  [...document.querySelectorAll('[data-testid=title-items-container]')].every((icon) => icon.querySelector('path'))`;

async function open(tab: Page): Promise<void> {
  const folder = await npmTools(PACKAGES);
  const { outputFiles } = await build({
    stdin: { contents: ENTRY, resolveDir: folder },
    bundle: true,
    minify: true,
    write: false,
    outfile: '/bundle.js',
    define: { 'process.env.NODE_ENV': '"production"', global: 'window' },
    // The library loads its code editor only on demand.
    external: ['monaco-editor'],
    logLevel: 'error',
  });
  await tab.route('**', (route) => {
    const { pathname } = new URL(route.request().url());
    const body = pathname === '/' ? DOCUMENT : outputFiles.find(({ path }) => path === pathname)?.text;
    if (body !== undefined)
      return route.fulfill({ body, contentType: `text/${TYPES[extname(pathname)] ?? 'html'}` });
    const icon = /img\/icons\/.+/.exec(pathname);
    const font = `@fontsource/inter/files/inter-latin-${pathname.includes('Medium') ? 500 : 400}-normal.woff2`;
    return route.fulfill({
      path: join(folder, 'node_modules', icon ? `@grafana/ui/dist/public/${icon}` : font),
    });
  });
  await tab.goto(ORIGIN, { timeout: 0 });
}

/** Draws one or more pages, and returns their size. The window takes their height, since a table draws only visible rows. */
export async function show(tab: Page, html: string): Promise<{ width: number; height: number }> {
  if (tab.url() !== ORIGIN) await open(tab);
  const height = await tab.evaluate<number>(`draw(${JSON.stringify(html)})`);
  await tab.setViewportSize({ width: SCREEN.width, height });
  await holds(tab, IS_DRAWN);
  await tab.evaluate('new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))');
  return { width: PAGE_WIDTH, height };
}
