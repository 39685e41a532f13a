// Runs the console's user tasks (tasks.ts) in Debian's Firefox, at the largest and the smallest size.

import test from 'ava';
import { openFirefox, openInFirefox } from '../../support/firefox.ts';
import type { Teardown } from '../../support/processes.ts';
import { testTasks } from './tasks.ts';
import type { Tab } from './user.ts';

async function openTab(t: Teardown): Promise<Tab> {
  const { page, errors } = await openInFirefox(await openFirefox(t), 'about:blank');
  return {
    page,
    errors: errors as string[],
    resize: (width, height) => page.setViewport({ width, height }),
    wheel: (pixels) => page.mouse.wheel({ deltaY: pixels }),
  };
}

testTasks(test, 'firefox', openTab, ['projector', 'phone']);
