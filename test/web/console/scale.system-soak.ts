// The Services, Keys and Logs pages at the cluster's limits. They stay responsive because what they render and download
// does not grow with the data. Durations are logged, not asserted. A release uses a tenth of the jobs and a small log,
// and `npm run bench:console` the full sizes.

import test, { type ExecutionContext } from 'ava';
import type { Page } from 'playwright-core';
import { KEYS_MAX, LOGS_MAX, RECORD_BYTES_MAX } from '#core/base/limits.ts';
import { artifactPath } from '../../support/browser.ts';
import { eventually } from '../../support/processes.ts';
import { isSearch } from '../../support/scale.ts';
import { openPage, shareDataLab, visit } from './data-lab.ts';

const shared = shareDataLab(test);
const BATCH = 125;
const JOBS = isSearch ? 10_000 : 1_000;
const READINGS = isSearch ? 525_600 : 52_560;
const LOG_BYTES = isSearch ? 1e9 : 2e7;

/** Splits [0, count) into batches. */
const batches = (count: number, size: number): number[][] =>
  Array.from({ length: Math.ceil(count / size) }, (_, batch) =>
    Array.from({ length: Math.min(size, count - batch * size) }, (_, at) => batch * size + at),
  );

/** Runs an action, and waits for the text that it reveals. */
async function step(
  t: ExecutionContext,
  page: Page,
  action: Promise<void>,
  text: string | RegExp,
): Promise<void> {
  const startedAt = performance.now();
  await action;
  await page.getByText(text, { exact: true }).first().waitFor();
  t.log(`${text}: ${Math.round(performance.now() - startedAt)} ms`);
  t.true((await page.locator('#page *').count()) < 1_000);
}

const click = (page: Page, role: 'link' | 'button', name: string): Promise<void> =>
  page.getByRole(role, { name, exact: true }).click();

/** The size of the largest response to a gateway path since the page was loaded. */
const largestResponse = (page: Page, path: string): Promise<number> =>
  page.evaluate(`Math.max(0, ...performance.getEntriesByType('resource')
    .filter(({ name }) => name.includes('/gateway/v1/${path}')).map(({ decodedBodySize }) => decodedBodySize))`);

test.serial('many periodic jobs are paged and searched, and the overdue one comes first', async (t) => {
  const { client, lab } = shared();
  await client.jobs.once('z-late', { everyMs: 86_400_000 }, () => {});
  const key = (name: string | number): string => `_bramble/jobs/${name}`;
  const { value } = (await client.kv.get(key('z-late')))!;
  await client.kv.put(key('z-late'), JSON.stringify({ ...JSON.parse(value), lastSuccessAt: 0 }));
  const names = batches(JOBS - 1, BATCH / 5);
  for (const batch of names) await client.write(batch.map((at) => ({ put: key(`job-${at}`), value })));
  const page = await visit(t, shared(), lab.console, 'laptop');
  await step(t, page, openPage(page, 'Services'), `1–50 of ${JOBS.toLocaleString('en')}`);
  t.regex((await page.locator('tbody tr').first().textContent())!, /^overduez-late/);
  await step(t, page, page.getByLabel('Search services').fill(`job-${JOBS - 2}`), '1–1 of 1');
  for (const batch of names) await client.write(batch.map((at) => ({ delete: key(`job-${at}`) })));
});

test.serial('100,000 keys are paged and searched', async (t) => {
  const { client, lab } = shared();
  // The next test stores a consumer's position.
  const count = KEYS_MAX - (await client.kv.snapshot()).entries.length - 10;
  for (const batch of batches(count, BATCH))
    await client.write(batch.map((at) => ({ put: `many/${100_000 + at}`, value: `v${at}` })));
  const page = await visit(t, shared(), lab.console, 'laptop');
  await step(t, page, openPage(page, 'Keys'), 'many/');
  await step(t, page, click(page, 'link', 'many/'), '100049');
  await step(t, page, click(page, 'button', 'Next'), '100099');
  await step(t, page, page.getByLabel('Prefix', { exact: true }).fill('many/1777'), '177749');
  await step(t, page, page.getByLabel('Prefix', { exact: true }).fill('many/'), '100049');
  await step(t, page, page.getByLabel('Search keys and values').fill('v99900'), '199900');
  const bytes = await largestResponse(page, 'keys');
  t.true(bytes > 0 && bytes < 10_000, `${bytes} bytes`);
});

test.serial('a year of readings is plotted with progress, and its one spike survives', async (t) => {
  const { client, lab } = shared();
  const startMs = Date.now() - READINGS * 60_000;
  await client.logs.create('year');
  await client.appendAll(
    'year',
    Array.from({ length: READINGS }, (_, at) => ({
      time: startMs + at * 60_000,
      data: `{"celsius":${at === 12_345 ? 99 : (10 + 9 * Math.sin(at / 83_650) + 4 * Math.sin(at / 229)).toFixed(1)},"hPa":1013}`,
    })),
  );
  const page = await visit(t, shared(), lab.console, 'laptop');
  await openPage(page, 'Logs');
  const progress = page.getByRole('progressbar', { name: 'Progress' }).waitFor();
  const values = page.getByRole('region', { name: 'Values' });
  const plotted = values.getByText(READINGS.toLocaleString('en'), { exact: true });
  await step(
    t,
    page,
    click(page, 'link', 'year').then(() => plotted.waitFor()),
    'Highest',
  );
  await progress;
  t.regex(await values.innerText(), /Highest\s+99 /);
  await page.screenshot({ path: artifactPath('plot-year.png') });
  await client.logs.delete('year');
});

test.serial('10,000 logs are paged and searched, and a large one is read at both ends', async (t) => {
  const { client, lab, origin } = shared();
  await client.logs.create('large');
  const record = new Uint8Array(RECORD_BYTES_MAX).fill(0xab);
  for (const batch of batches(Math.ceil(LOG_BYTES / record.length), 2))
    await Promise.all(batch.map(() => client.append('large', record)));
  for (const batch of batches(LOGS_MAX - (await client.logs.list()).length, BATCH))
    await Promise.all(batch.map((at) => client.logs.create(`many-${at}`)));
  const page = await visit(t, shared(), lab.console, 'laptop');
  await step(t, page, openPage(page, 'Logs'), '1–1 of 1');
  await step(t, page, click(page, 'link', 'Show 9,999 empty logs'), '1–50 of 10,000');
  await step(t, page, click(page, 'button', 'Next'), '51–100 of 10,000');
  await step(t, page, page.getByLabel('Search logs').fill('large'), '1–1 of 1');
  await page.getByText(isSearch ? /^1\.0.GB$/ : /^2\d(\.\d)?.MB$/).waitFor();
  await step(t, page, click(page, 'link', 'large'), /^ab ab ab/);
  await page.mouse.move(0, 0);
  await client.append('large', 'the tail');
  await step(t, page, Promise.resolve(), 'the tail');
  await click(page, 'button', 'Oldest');
  await page
    .locator('.records li')
    .filter({ hasText: /^0ab ab/ })
    .waitFor();
  const bytes = await largestResponse(page, 'logs/large');
  t.true(bytes > 0 && bytes < 4 * RECORD_BYTES_MAX, `${bytes} bytes`);

  await client.consumers.seek('many-700', 'mailer', 'start');
  const metrics = async (): Promise<string> => (await fetch(`${origin}/metrics`)).text();
  await eventually(
    async () => /^bramble_consumer_lag_records\{.*"many-700".* 0$/m.test(await metrics()),
    'the agent finds the consumer',
  );
});
