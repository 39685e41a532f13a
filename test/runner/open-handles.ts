// ava loads this before each test file. It names what keeps the process running after the last test and hook, because
// ava itself says only "Failed to exit".

import process from 'node:process';
import { registerCompletionHandler } from 'ava';

const GRACE_MS = 10_000;

registerCompletionHandler(() => {
  // The timer fires only if something else keeps the event loop running.
  setTimeout(() => {
    console.error(`The tests have ended, but these are open: ${process.getActiveResourcesInfo().join(', ')}`);
  }, GRACE_MS).unref();
});
