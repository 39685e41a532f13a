// The plot of a log's values and the search by time, against a real lab.

import { readFileSync } from 'node:fs';
import type { ExecutionContext, TestFn } from 'ava';
import type { Page } from 'playwright-core';
import { artifactPath, holds } from '../../support/browser.ts';
import { button, type DataLab, type Device, usabilityProblems, visit } from './data-lab.ts';
import { hasGap, hasUprightLines } from './plot-ink.ts';

const MINUTE_MS = 60_000;
/** The browser and this process have the same time zone. */
const START_MS = new Date(2025, 5, 1).getTime();

const fact = (page: Page, name: string) =>
  page
    .getByRole('region', { name: 'Values' })
    .locator('.facts > div')
    .filter({ hasText: name })
    .locator('dd');

const openLog = (t: ExecutionContext, lab: DataLab, log: string, device: Device = 'laptop'): Promise<Page> =>
  visit(
    t,
    lab,
    lab.lab.console.replace('#', `logs#log=${log}&`),
    device,
    device === 'phone' ? 'dark' : 'light',
  );

async function plots(t: ExecutionContext, lab: DataLab): Promise<void> {
  const { client } = lab;
  const minutes = Array.from({ length: 10_000 }, (_, at) => at).toSpliced(4_000, 1_000);
  const records = minutes.map((minute) => ({
    time: START_MS + minute * MINUTE_MS,
    data: JSON.stringify({
      ts: minute,
      celsius: minute === 7_777 ? 99.5 : 20 + (minute % 1_440) / 500,
      hPa: 1_013,
    }),
  }));
  await client.logs.create('weather');
  // The later days arrive first.
  await client.appendAll('weather', [...records.slice(6_000), ...records.slice(0, 6_000)]);
  for (const device of ['phone', 'laptop'] as const) {
    const page = await openLog(t, lab, 'weather', device);
    await fact(page, 'Readings').getByText('9,000').waitFor();
    t.regex(await fact(page, 'Highest').innerText(), /^99\.5 2025-06-06 09:37:00$/);
    await holds(page, hasGap('.time-plot'));
    await page.screenshot({ path: artifactPath(`plot-${device}.png`), fullPage: device === 'phone' });
    t.deepEqual(await usabilityProblems(page), []);
    await page.close();
  }

  const page = await openLog(t, lab, 'weather');
  await page.getByLabel('Time', { exact: true }).fill('2025-06-02T12:00');
  await button(page, 'Go to time').click();
  await page.locator('.records [aria-current="true"]').getByText('2025-06-02 12:00:00').waitFor();
  await page.getByLabel('Time', { exact: true }).fill('2025-07-01T00:00');
  await button(page, 'Go to time').press('Enter');
  await page.getByText('The log has no record from 2025-07-01 00:00:00 or later.').waitFor();

  await page.locator('.u-over').dragTo(page.locator('.u-over'), {
    sourcePosition: { x: 50, y: 50 },
    targetPosition: { x: 200, y: 50 },
    steps: 4,
  });
  await page.getByLabel('From', { exact: true }).fill('2025-06-02T00:00');
  await page.getByLabel('To', { exact: true }).fill('2025-06-02T01:00');
  await button(page, 'Show').click();
  await fact(page, 'Readings').getByText('60', { exact: true }).waitFor();
  const late = { time: START_MS + 1_450.5 * MINUTE_MS };
  await client.append('weather', '{"celsius":-3.5}', late);
  await client.append('weather', '=1+1', late);
  await client.append('weather', '{"celsius":-40}');
  await page.getByText('The plot omits 1 record without a number').waitFor();
  t.regex(await fact(page, 'Lowest').innerText(), /^-3\.5 /);
  t.true((await page.locator('.time-plot').boundingBox())!.y > 0, 'the page stays at the plot');
  await page.screenshot({ path: artifactPath('plot-period.png') });
  const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Download CSV').click()]);
  const lines = readFileSync(await download.path(), 'utf8')
    .trim()
    .split('\n');
  t.deepEqual(
    [download.suggestedFilename(), lines[0], lines.length],
    ['weather.csv', 'time,offset,text', 63],
  );
  t.is(lines.at(-1), `${new Date(late.time).toISOString()},9001,'=1+1`);

  await page.getByLabel('Field').selectOption('hPa');
  await page.reload();
  await fact(page, 'Highest').getByText('1,013').waitFor();
  await page.getByLabel('Field').selectOption('celsius');
  await page.getByLabel('Period').selectOption('Last hour');
  await fact(page, 'Readings').getByText('1', { exact: true }).waitFor();
  await page.screenshot({ path: artifactPath('plot-one-reading.png') });
}

async function changingLogs(t: ExecutionContext, lab: DataLab): Promise<void> {
  const { client } = lab;
  const fill = (values: readonly number[]) =>
    client.appendAll(
      'level',
      values.map((value, at) => ({ data: `${value}\n`, time: Date.now() - (9 - at) * MINUTE_MS })),
    );
  await client.logs.create('level');
  await fill([1, 2, 3, 4]);
  await client.logs.trim('level', 1);
  const page = await openLog(t, lab, 'level');
  await page.getByLabel('Period').selectOption('Last hour');
  await page.getByText('The log may lack the start of this period').waitFor();
  await fact(page, 'Readings').getByText('3', { exact: true }).waitFor();

  await page.route('**/gateway/v1/logs/*', (route) => route.abort());
  await page.getByRole('region', { name: 'Values' }).getByText('interrupted').waitFor();
  await button(page, 'Download CSV').click();
  await page.getByText('Nothing was saved.').waitFor();
  await client.append('level', '5');
  await page.unrouteAll();
  await fact(page, 'Highest').getByText(/^5 /).waitFor();
  t.is(await fact(page, 'Readings').innerText(), '4', 'no record counts twice');

  await client.logs.delete('level');
  await client.logs.create('level');
  await fill([-1, -2]);
  await fact(page, 'Highest').getByText(/^-1 /).waitFor();

  await client.logs.create('prose');
  await client.appendAll('prose', ['started', '42', 'stopped']);
  const other = await openLog(t, lab, 'prose');
  await other.getByText('stopped').waitFor();
  t.is(await other.getByRole('region', { name: 'Values' }).count(), 0);
}

async function shortRuns(t: ExecutionContext, lab: DataLab): Promise<void> {
  const [weeks, minutes] = [40, 120];
  const records = Array.from({ length: weeks * minutes }, (_, at) => ({
    time: START_MS + (Math.floor(at / minutes) * 7 * 1_440 + (at % minutes)) * MINUTE_MS,
    data: String(at % minutes),
  }));
  await lab.client.logs.create('kiln');
  await lab.client.appendAll('kiln', records);
  const page = await openLog(t, lab, 'kiln');
  await holds(page, hasUprightLines('.time-plot', weeks));
  await page.screenshot({ path: artifactPath('plot-runs.png') });
  t.pass();
}

const TASKS = {
  'a log’s values keep their spike and their gap, and a chosen period is followed and saved as CSV': plots,
  'a plot says what was trimmed, resumes after an outage, and forgets a replaced log': changingLogs,
  'runs of readings that are narrower than a pixel keep their height and their gaps': shortRuns,
};

export function testPlots(test: TestFn, shared: () => DataLab): void {
  for (const [title, task] of Object.entries(TASKS)) test.serial(`plots: ${title}`, (t) => task(t, shared()));
}
