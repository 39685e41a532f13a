// Runs the console's user tasks (tasks.ts) in Debian's Firefox.

import test from 'ava';
import { openFirefox, openInFirefox } from '../../support/firefox.ts';
import { testTasks } from './tasks.ts';

testTasks(test, 'firefox', async (t) => {
  const { page, errors } = await openInFirefox(await openFirefox(t), 'about:blank');
  return {
    page,
    errors: errors as string[],
    resize: (width, height) => page.setViewport({ width, height }),
    wheel: (pixels) => page.mouse.wheel({ deltaY: pixels }),
  };
});
