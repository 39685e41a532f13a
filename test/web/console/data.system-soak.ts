// The operator's tasks (data-tasks.ts) at the other sizes and in dark mode, and the pages with a lot of data.

import test from 'ava';
import { openPage, visit } from './data-lab.ts';
import { testDataTasks } from './data-tasks.ts';

const shared = testDataTasks(test, [
  ['phone', 'light'],
  ['phone', 'dark'],
  ['laptop', 'dark'],
  ['projector', 'light'],
]);

const range = (length: number): number[] => Array.from({ length }, (_, at) => at);

test.serial('100,000 keys: the page loads only what it shows, and finds the last key', async (t) => {
  const { client, lab } = shared();
  for (const batch of range(800))
    await client.write(
      range(125).map((at) => ({ put: `many/${100_000 + batch * 125 + at}`, value: `v${at}` })),
    );
  const page = await visit(t, shared(), lab.console, 'laptop');
  await openPage(page, 'Keys');
  await page.getByRole('link', { name: 'many/' }).click();
  await page.getByRole('link', { name: '100049' }).waitFor();
  t.is(await page.locator('tbody tr').count(), 50);
  await page.getByRole('button', { name: 'Next' }).click();
  await page.getByRole('link', { name: '100050' }).waitFor();
  const startedAt = performance.now();
  await page.getByLabel('Search keys and values').fill('199999');
  await page.getByRole('link', { name: '199999' }).waitFor();
  t.log(`the search took ${Math.round(performance.now() - startedAt)} ms`);
});

test.serial('9,900 logs and records of 1 MiB: the pages stay small', async (t) => {
  const { client, lab } = shared();
  for (const batch of range(99))
    await Promise.all(range(100).map((at) => client.logs.create(`many-${batch * 100 + at}`)));
  for (const _ of range(20)) await client.append('many-9899', new Uint8Array(1_048_576).fill(0xab));
  const page = await visit(t, shared(), lab.console, 'laptop');
  await openPage(page, 'Logs');
  await page.getByText(/^1–50 of 9,9\d\d$/).waitFor();
  await page.getByLabel('Search logs').fill('9899');
  await page.getByRole('link', { name: 'many-9899' }).click();
  await page.getByText('ab ab ab').waitFor();
  t.is(await page.locator('.records li').count(), 1);
});
