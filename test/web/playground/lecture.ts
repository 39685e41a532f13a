// Measures a lecture's worth of the playground in Chromium: `node test/web/playground/lecture.ts [MINUTES]` plays
// five servers at 1/20 of real time for 20 minutes, with 30 interventions, and prints frames and memory. Linux only.
// Not a test: nothing fails for being slow.

import { readFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { openBrowser } from '../../support/browser.ts';
import type { Press } from '../../support/playground-moves.ts';
import { makePlayground, Visitor } from '../../support/playground-page.ts';
import { Scope } from '../../support/processes.ts';

const INTERVENTIONS = 30;
const ROUND: readonly Press[] = [
  ['Write x', 'A'],
  ['Kill', 'up'],
  ['Read x', 'A'],
  ['Start all', ''],
  ['Isolate', 'up'],
  ['Heal all links', ''],
];
const COUNT_FRAMES = `globalThis.framesDrawn = 0;
  requestAnimationFrame(function count() { framesDrawn++; requestAnimationFrame(count); })`;

const minutes = Number(process.argv[2] ?? 20);
const scope = new Scope();
const browser = await openBrowser(scope);
const visitor = await Visitor.open(browser, `${makePlayground()}#scene=majority`);
const { page } = visitor;
const ofBrowser = await browser.newBrowserCDPSession();
const ofPage = await page.context().newCDPSession(page);

/** Chromium draws its own window's controls in a renderer, too. That one is there without any page. */
const drawsControls = (id: number): boolean =>
  readFileSync(`/proc/${id}/cmdline`, 'utf8').includes('--top-chrome-webui');

/** The memory of all renderers, or of those for pages. Memory that processes share counts in proportion. */
async function megabytesOf(renderers: 'all' | 'pages'): Promise<number> {
  const { processInfo } = await ofBrowser.send('SystemInfo.getProcessInfo');
  const sizes = processInfo
    .filter(({ type, id }) => type === 'renderer' && (renderers === 'all' || !drawsControls(id)))
    .map(({ id }) => Number(/^Pss:\s+(\d+)/m.exec(readFileSync(`/proc/${id}/smaps_rollup`, 'utf8'))?.[1]));
  return sizes.reduce((sum, size) => sum + size, 0) / 1_000;
}

await ofPage.send('Performance.enable', { timeDomain: 'threadTicks' });
await page.evaluate(COUNT_FRAMES);
await page.locator('#play').click();
const startedAt = performance.now();
let megabytes = 0;
let allMegabytes = 0;
let load = 0;
for (let count = 1; count <= INTERVENTIONS; count++) {
  await visitor.press(ROUND[(count - 1) % ROUND.length] as Press);
  await sleep(Math.max(0, startedAt + (count * minutes * 60_000) / INTERVENTIONS - performance.now()));
  megabytes = Math.max(megabytes, await megabytesOf('pages'));
  allMegabytes = Math.max(allMegabytes, await megabytesOf('all'));
  load += (loadavg()[0] as number) / INTERVENTIONS;
}
const seconds = (performance.now() - startedAt) / 1_000;
const frames = await page.evaluate<number>('framesDrawn');
const { metrics } = await ofPage.send('Performance.getMetrics');
const busyMs = 1_000 * (metrics.find(({ name }) => name === 'TaskDuration')?.value ?? Number.NaN);
const clusterMs = await page.evaluate<number>('playground.player.timeMs');
process.stdout.write(
  `${seconds.toFixed(0)} s, ${INTERVENTIONS} interventions, the cluster's clock at ${(clusterMs / 1_000).toFixed(1)} s\n` +
    `${(frames / seconds).toFixed(1)} frames per second, at a load average of ${load.toFixed(1)}\n` +
    `${(busyMs / frames).toFixed(1)} ms of the page's thread for each frame\n` +
    `${megabytes.toFixed(0)} MB at most for the page and its worker, ${allMegabytes.toFixed(0)} MB with Chromium's own controls\n` +
    `errors in the page: ${visitor.errors.join('; ') || 'none'}\n`,
);
await scope.close();
