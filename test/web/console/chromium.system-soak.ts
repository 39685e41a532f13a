// Runs the console's user tasks (tasks.ts) in Chromium.

import test from 'ava';
import { openBrowser } from '../../support/browser.ts';
import { WAIT_TIMEOUT_MS } from '../../support/processes.ts';
import { testTasks } from './tasks.ts';

testTasks(test, 'chromium', async (t) => {
  const page = await (await openBrowser(t)).newPage();
  page.setDefaultTimeout(WAIT_TIMEOUT_MS);
  const errors: string[] = [];
  page.on('pageerror', (error) => errors.push(error.message));
  return {
    page,
    errors,
    resize: (width, height) => page.setViewportSize({ width, height }),
    wheel: (pixels) => page.mouse.wheel(0, pixels),
  };
});
